import { WITH_LABEL } from "../../../src/model/service/options/companion.ts";
import { type Dict, dictOf } from "./dict.ts";
import { composeError, quoted } from "./errors.ts";
import type { ComposeFile, ComposeService } from "./model.ts";

/**
 * `network_mode: service:NAME` makes a service a companion of another one in the file
 * (src/model/service/options/companion.ts). Other values have no effect in a stack.
 */
const SHARED_NETWORK = /^service:(.*)$/;

/** The main service of this companion. Null for other services. */
export function mainServiceOf(service: Dict): string | null {
  return SHARED_NETWORK.exec(String(service["network_mode"] ?? ""))?.[1] ?? null;
}

/** A companion cannot have these keys, because it uses the main service's. */
const SHARED_KEYS: readonly (keyof ComposeService)[] = [
  "networks",
  "ports",
  "hostname",
  "extra_hosts",
  "dns",
  "dns_search",
];

/**
 * The label of a companion. Other services get none. Throws if the service cannot be a companion.
 */
export function companionLabel(
  name: string,
  service: ComposeService,
  file: ComposeFile,
): Readonly<Record<string, string>> {
  const main = mainServiceOf(service);
  if (main === null) return {};
  const mode = `network_mode ${quoted(`service:${main}`)}`;
  const other = Object.hasOwn(file.services, main) ? file.services[main] : undefined;
  if (other === undefined) throw composeError(`${mode}: the file has no service ${quoted(main)}`);
  const next = mainServiceOf(other);
  if (main === name) throw composeError(`${mode}: a service cannot share its own network`);
  if (next !== null) {
    throw composeError(
      `${mode}: ${main} itself shares the network of ${next}: use service:${next}`,
    );
  }
  const shared = SHARED_KEYS.find(key => isSaid(service[key]));
  if (shared !== undefined) {
    throw composeError(`${mode} conflicts with ${shared}: set ${shared} on service ${main} only`);
  }
  const replicas = service.deploy?.replicas;
  if (replicas !== undefined && replicas !== (dictOf(other["deploy"])["replicas"] ?? 1)) {
    throw composeError(
      `${mode} conflicts with deploy.replicas: there is one task for each task of ${main}`,
    );
  }
  return { [WITH_LABEL]: main };
}

function isSaid(value: unknown): boolean {
  return typeof value === "object" && value !== null
    ? Object.keys(value).length > 0
    : Boolean(value);
}
