import type { Mount, ResourceLimits, ServiceSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import type { ServicePort } from "../../src/model/service/service-port.ts";
import { specChanges } from "../../src/model/service/spec-changes.ts";
import { policyText } from "./rollout.ts";
import { bytes, portText, rounded } from "./text.ts";

/** A setting of a service, for people. */
export interface Setting {
  readonly name: string;
  /** Never empty. */
  readonly values: readonly string[];
}

const NANO = 1e9;

/** Settings that have a text of their own, or that another part of the page shows. */
const TOLD = new RegExp(
  `^(?:${[
    ...["Name", "Mode", "Image", "Command", "Args", "Env", "Networks", "Mounts", "Secrets"],
    ...["Configs", "UpdateConfig", "Labels", "ForceUpdate", "Runtime", "Isolation"],
    ...["EndpointSpec\\.Ports", "Placement\\.Constraints"],
    "Resources\\.\\w+\\.(?:NanoCPUs|MemoryBytes)",
  ].join("|")})\\b`,
);
/** Docker's API has these in nanoseconds. */
const TIMES = /(Period|Interval|Timeout|Delay|Window|Monitor)$/;

/**
 * Lists everything that a service sets. Rare settings keep the names of Docker's API.
 *
 * @param networkName - returns the name of a network. A spec can have its id.
 */
export function settingsOf(spec: ServiceSpec, networkName: (ref: string) => string): Setting[] {
  const service = readService(spec);
  const { container, resources } = service;
  const settings: Readonly<Record<string, readonly string[]>> = {
    Image: container.Image === undefined ? [] : [container.Image],
    Entrypoint: wordsText(container.Command),
    Command: wordsText(container.Args),
    Variables: service.env,
    Ports: service.ports.map(publishedText),
    Networks: service.networks.map(({ Target }) => networkName(Target)),
    Mounts: service.mounts.map(mountText),
    Secrets: service.secrets.map(({ SecretName, File }) => fileText(SecretName, File)),
    Configs: service.configs.map(({ ConfigName, File }) => fileText(ConfigName, File)),
    Limits: amountTexts(resources.Limits),
    Reserved: amountTexts(resources.Reservations),
    Constraints: service.placement.constraintTexts,
    Updates: [policyText(service.update)],
    Labels: labelTexts(spec.Labels),
    "Container labels": labelTexts(container.Labels),
  };
  const others = specChanges({}, spec).filter(({ what }) => !TOLD.test(what));
  return [
    ...Object.entries(settings).map(([name, values]) => ({ name, values })),
    ...others.map(({ what, after }) => ({
      name: what,
      values: [TIMES.test(what) ? `${Number(after) / NANO} s` : (after ?? "")],
    })),
  ].filter(({ values }) => values.length > 0);
}

/** Quotes the words that a shell would split. */
function wordsText(words: readonly string[] | undefined): string[] {
  if (!words?.length) return [];
  return [words.map(word => (/^[^\s'"]+$/.test(word) ? word : JSON.stringify(word))).join(" ")];
}

function publishedText(port: ServicePort): string {
  return portText({
    published: port.PublishedPort,
    target: port.TargetPort,
    protocol: port.Protocol,
    mode: port.PublishMode,
  });
}

function mountText({ Type = "volume", Source = "", Target = "", ReadOnly }: Mount): string {
  const source = Source === "" ? Type : `${Type} ${Source}`;
  return `${source} → ${Target}${ReadOnly === true ? " (read-only)" : ""}`;
}

function fileText(name = "", file: { readonly Name?: string } | undefined): string {
  return file?.Name === undefined || file.Name === name ? name : `${name} → ${file.Name}`;
}

function amountTexts({ NanoCPUs = 0, MemoryBytes = 0 }: ResourceLimits = {}): string[] {
  return [
    ...(NanoCPUs > 0 ? [`${rounded(NanoCPUs / NANO)} CPU`] : []),
    ...(MemoryBytes > 0 ? [bytes(MemoryBytes)] : []),
  ];
}

function labelTexts(labels: Readonly<Record<string, string>> = {}): string[] {
  return Object.entries(labels).map(([name, value]) => `${name}=${value}`);
}
