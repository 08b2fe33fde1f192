import type { ServiceSpec } from "../api/service-spec.ts";
import { stackOf } from "../state/stack-names.ts";
import type { Claim, ClaimKind } from "./claim.ts";
import { hostPowers } from "./host-power.ts";
import { imagesOf } from "./images.ts";
import { claimsOfOptions } from "./options/all-options.ts";
import { isClusterImage } from "./options/cluster-image.ts";
import { readService } from "./read-service.ts";

/**
 * The resources and privileges that a service uses outside its containers, for access control. Networks
 * are left out, because only the state knows to whom they belong.
 */
export function claimsOf(spec: ServiceSpec): readonly Claim[] {
  const service = readService(spec);
  const { name: own, labels, mounts, secrets, configs } = service;
  const volumes = mounts.filter(({ Type = "volume" }) => Type === "volume");
  return [
    ...claims("power", hostPowers(service)),
    ...claims("image", imagesOf(service).filter(isClusterImage)),
    ...claims(
      "secret",
      secrets.map(({ SecretName = "" }) => SecretName),
    ),
    ...claims(
      "config",
      configs.map(({ ConfigName = "" }) => ConfigName),
    ),
    // A volume without a name belongs to one container.
    ...claims(
      "volume",
      volumes.flatMap(({ Source }) => (Source ? withServiceName(Source, own) : [])),
    ),
    ...claims(
      "stack",
      [stackOf(labels)].filter(stack => stack !== ""),
    ),
    ...claimsOfOptions(service, labels),
  ];
}

/** Expands a leading `{{.Service.Name}}` in a volume's name. Other placeholders are not known yet. */
function withServiceName(template: string, service: string): string {
  return template.replace(/^\{\{\s*\.Service\.Name\s*\}\}/, () => service);
}

function claims(kind: ClaimKind, names: readonly string[]): readonly Claim[] {
  return names.map(name => ({ kind, name }));
}

/** The service's privileges on its hosts, as users write them: "privileged", "port 22". */
export function powersOf(spec: ServiceSpec): readonly string[] {
  return claimsOf(spec)
    .filter(({ kind }) => kind === "power")
    .map(({ name }) => name);
}
