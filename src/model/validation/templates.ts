import { deepEqual } from "../../base/deep-equal.ts";
import { errorMessage } from "../../base/errors.ts";
import { goQuote } from "../../base/go-text.ts";
import { CONTAINER_SPEC } from "../api/api-shapes.ts";
import type { Mount, ServiceSpec } from "../api/service-spec.ts";
import { refusal } from "../api/validate-errors.ts";
import { readService } from "../service/read-service.ts";
import { sameSpec } from "../service/spec-equality.ts";
import { TemplateBudget } from "../text/go-template/budget.ts";
import type { GoStruct } from "../text/go-template/values.ts";
import { expandName, expandTemplate, placeholderContext } from "../text/template.ts";

/**
 * Limits the work for all templates of one service together. They are evaluated on the leader's event loop,
 * so even the whole budget must take less time than a Raft election timeout.
 */
export function serviceBudget(): TemplateBudget {
  const scope = " together with the service's other templates";
  return new TemplateBudget({ steps: 100_000, characters: 8_000_000, scope });
}

/** Whether an update leaves everything unchanged that the service's templates read. */
export function sameTemplates(spec: ServiceSpec, present: ServiceSpec): boolean {
  const [container, before] = [spec, present].map(version => version.TaskTemplate?.ContainerSpec);
  return sameSpec(CONTAINER_SPEC, container, before) && deepEqual(spec.Labels, present.Labels);
}

/**
 * Evaluates the placeholders of a spec as a node does. So a faulty placeholder is refused with the
 * error that the task would have (SwarmKit template.ExpandContainerSpec). An update that does not
 * change them is not checked. Throws invalid_argument.
 */
export function validateTemplates(spec: ServiceSpec, present?: ServiceSpec): void {
  if (present !== undefined && sameTemplates(spec, present)) return;
  const container = spec.TaskTemplate?.ContainerSpec ?? {};
  const context = samplePlaceholders(spec);
  const budget = serviceBudget();
  const expand = (text: string): string => expandTemplate(text, context, { budget });
  const { Hostname: hostname = "", Env: env = [], Mounts: mounts = [] } = container;
  withErrorPrefix("expanding hostname failed", () => expandName(hostname, context));
  withErrorPrefix("expanding env failed", () => {
    // The variables of a compose service are not templates.
    if (!readService(spec).expandsTemplates) return;
    for (const entry of env)
      withErrorPrefix(`expanding env ${goQuote(entry)}`, () => expand(entry));
  });
  withErrorPrefix("expanding mounts failed", () => {
    for (const mount of mounts) checkMount(mount, context, expand);
  });
}

type Expand = (text: string) => string;

const MAX_HOSTNAME_CHARS = 63;

/**
 * Sample values for placeholders, because there is no task yet. Ids have their real length and the host
 * name its greatest, so that a template such as `slice .Node.ID 0 8` does not fail.
 */
export function samplePlaceholders({ Name = "", Labels = {} }: ServiceSpec): GoStruct {
  const id = "0123456789abcdefghijklmno";
  const hostname = "h".repeat(MAX_HOSTNAME_CHARS);
  return placeholderContext({
    service: { id, name: Name, labels: Labels },
    node: { id, hostname, os: "linux", architecture: "x86_64" },
    task: { id, name: `${Name}.1.${id}`, slot: "1" },
  });
}

function checkMount(mount: Mount, context: GoStruct, expand: Expand): void {
  const { Source: source = "", Target: target = "", VolumeOptions: volume } = mount;
  withErrorPrefix(`expanding mount target ${goQuote(target)}`, () => expand(target));
  withErrorPrefix(`expanding mount source ${goQuote(source)}`, () => {
    expand(source);
    // A source is also expanded as a volume's name, which has lower limits.
    expandName(source, context);
  });
  for (const [key, value] of Object.entries(volume?.Labels ?? {})) {
    withErrorPrefix(`expanding volume label ${goQuote(key)}`, () => expand(value));
  }
  for (const [key, value] of Object.entries(volume?.DriverConfig?.Options ?? {})) {
    withErrorPrefix(`expanding volume driver option ${goQuote(key)}`, () => expand(value));
  }
}

function withErrorPrefix(what: string, work: () => unknown): void {
  try {
    work();
  } catch (error) {
    throw refusal(`${what}: ${errorMessage(error)}`);
  }
}
