import type { ServiceSpec } from "../api/service-spec.ts";
import type { Service } from "../state/rows.ts";
import { stackOf, unscoped } from "../state/stack-names.ts";
import { givenName } from "./options/cluster-image.ts";
import { FILES_TAG } from "./options/project-files.ts";
import { type SpecChange, specChanges } from "./spec-changes.ts";
import { serviceSpecDto } from "./spec-json.ts";
import { apiSpecOf, showsStop, started } from "./stopped-spec.ts";
import { asReleased, previousIntent } from "./stopping.ts";

/** Summarizes the change of a service in the words of compose files, for plans and release histories. */

const WORDS_MAX = 8;

/** Maps the path of a spec's field to its word. The first match wins, and an empty word hides the change. */
const WORDS: readonly (readonly [RegExp, string])[] = [
  [/^Env (.*)/s, "variable $1"],
  [/^(?:Placement\.Platforms|Labels\.swarmd\.compose\.volumes).*/s, ""],
  [/^Labels\.swarmd\.compose\.expose$/, "exposed ports"],
  [/^Labels\.swarmd\.after$/, "dependencies"],
  [/^Labels\.(.*)/s, "label $1"],
  [/^(?:Command|Args).*/s, "command"],
  [/^Mode.*/s, "replicas"],
  [/^EndpointSpec.*/s, "ports"],
  [/^Mounts.*/s, "volumes"],
  [/^ForceUpdate$/, "restart"],
  [/^(?:Update|Rollback)Config.*/s, "update settings"],
];

function wordOf({ what, before, after }: SpecChange): string {
  if (what === "Image") {
    // Names the image only if more than its digest has changed.
    const name = givenName(after ?? "");
    return name === givenName(before ?? "") ? "image" : `image ${name}`;
  }
  // A project's files are mounted from an image with this tag.
  const isFiles = [before, after].some(value => value?.includes(`:${FILES_TAG}@`));
  if (what.startsWith("Mounts") && isFiles) return "files";
  const [pattern, word] = WORDS.find(([candidate]) => candidate.test(what)) ?? [];
  if (pattern !== undefined && word !== undefined) return what.replace(pattern, word);
  // Other fields get their top-level name in lower case: `StopGracePeriod` becomes "stop grace period".
  return what
    .replace(/[.[ ].*/s, "")
    .replace(/\B[A-Z](?=[a-z])/g, " $&")
    .toLowerCase();
}

/**
 * Summarizes a change, such as `web: image, variable PORT`. It has no values, because viewers can read
 * it. The specs have the form of the API.
 */
export function changeLine(stack: string, before?: ServiceSpec, after?: ServiceSpec): string {
  const name = unscoped(stack, (after ?? before)?.Name ?? "");
  if (before === undefined) return `${name}: new`;
  if (after === undefined) return `${name}: removed`;
  const changes = specChanges(compared(before), compared(after));
  const start = showsStop(before) && !showsStop(after) ? ["start"] : [];
  const jobWord = idleJobWord(before, after);
  const named = changes.map(change =>
    jobWord !== null && change.what.startsWith("Mode") ? jobWord : wordOf(change),
  );
  const words = [...new Set([...start, ...named])].filter(word => word !== "");
  const more = words.length > WORDS_MAX ? [`${words.length - WORDS_MAX} more`] : [];
  const summary = [...words.slice(0, WORDS_MAX), ...more].join(", ");
  return `${name}: ${summary || "runs again"}`;
}

/** Summarizes the last update of the service. Null if it has no previous spec. */
export function lastChangeLine(service: Service): string | null {
  const previous = previousIntent(service);
  const stack = stackOf(service.spec.Labels);
  return previous && changeLine(stack, apiSpecOf(previous), apiSpecOf(service));
}

/** The word for a changed mode if the job is idle before or after the change. Else null. */
function idleJobWord(before: ServiceSpec, after: ServiceSpec): string | null {
  if (isIdleJob(after)) return "does not run now";
  return isIdleJob(before) ? "runs again" : null;
}

/** Whether the job has zero completions, as after a rollback that must not run it again. */
function isIdleJob(spec: ServiceSpec): boolean {
  return !showsStop(spec) && spec.Mode?.ReplicatedJob?.TotalCompletions === 0;
}

/** The spec in Docker's form, plus the full image name: that form hides the digest of a cluster image. */
function compared(apiSpec: ServiceSpec): object {
  const spec = asReleased(started(apiSpec));
  return { ...serviceSpecDto(spec), Image: spec.TaskTemplate?.ContainerSpec?.Image };
}
