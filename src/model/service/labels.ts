import type { Labels, ServiceSpec } from "../api/service-spec.ts";
import { refusal } from "../api/validate-errors.ts";
import { readDockerSettings } from "./docker-settings.ts";
import { ALL_OPTIONS, readOptions } from "./options/all-options.ts";
import type { LabelRow } from "./options/option.ts";

/**
 * Validates the `swarmd.*` labels of a service. Their rules come from the options in
 * options/all-options.ts. A *rule* covers one label. A *family* covers labels with a part that the user
 * chooses, such as `swarmd.network.NETWORK.ipv4`.
 */

/** The prefix of all labels that swarmd reads. */
const SWARMD_LABEL_PREFIX = "swarmd.";

/**
 * Limits for one object: the number of labels, and the characters of all keys and values together.
 */
const LABELS_MAX = 1_000;
const LABELS_LENGTH_MAX = 256 * 1024;

const RULES = ALL_OPTIONS.flatMap(({ labels }) => labels);
const FAMILIES = ALL_OPTIONS.flatMap(({ family }) => family ?? []);

/** The labels for options of services, for the reference (`npm run docs`). */
export const LABEL_ROWS: readonly LabelRow[] = [...RULES, ...FAMILIES.flatMap(({ rows }) => rows)];
/** The labels to suggest instead of an unknown one. */
export const LABEL_KEYS = [...RULES.map(({ key }) => key), ...FAMILIES.flatMap(({ keys }) => keys)];

/** Refuses unknown labels with swarmd's prefix, and invalid values. */
export function validateServiceLabels(labels: Labels | undefined): void {
  validateLabelCount(labels);
  for (const [key, value] of swarmdLabels(labels)) {
    const family = FAMILIES.find(({ has }) => has(key));
    if (family !== undefined) {
      family.check(key, value, labels ?? {});
      continue;
    }
    const rule = RULES.find(candidate => candidate.key === key);
    if (rule === undefined) throw refusal(`unknown label ${key}: ${suggestion(key)}`);
    if (!rule.accepts(value)) {
      throw refusal(`invalid value '${value}' of label ${key}: it must be ${rule.allowed}`);
    }
  }
}

/**
 * Refuses options that do not fit the rest of the service. They are checked in reverse order, so that
 * `swarmd.with`, which is late in the list and excludes most other options, gives its error first.
 */
export function validateOptions(spec: ServiceSpec): void {
  const docker = readDockerSettings(spec);
  const service = { ...docker, ...readOptions(docker) };
  for (const { refuse } of [...ALL_OPTIONS].reverse()) refuse?.(service);
}

/** Refuses swarmd's labels on a container, because they would have no effect there. */
export function validateContainerLabels(labels: Labels | undefined): void {
  validateLabelCount(labels);
  for (const [key] of swarmdLabels(labels)) {
    throw refusal(
      `label ${key} is set on the container, where it has no effect: ` +
        "set it on the service (--label, or deploy.labels in a compose file)",
    );
  }
}

/** Refuses more labels than an object may have. */
export function validateLabelCount(labels: Labels | undefined): void {
  const entries = Object.entries(labels ?? {});
  if (entries.length > LABELS_MAX) {
    throw refusal(`too many labels: ${entries.length}, at most ${LABELS_MAX} are allowed`);
  }
  const length = entries.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
  if (length > LABELS_LENGTH_MAX) {
    throw refusal(
      `labels too large: ${length} characters, at most ${LABELS_LENGTH_MAX} are allowed`,
    );
  }
}

function swarmdLabels(labels: Labels | undefined): readonly (readonly [string, string])[] {
  return Object.entries(labels ?? {}).filter(([key]) =>
    key.toLowerCase().startsWith(SWARMD_LABEL_PREFIX),
  );
}

/** Limit of edits between a misspelled label and the suggested one. */
const MISSPELLING_EDITS_MAX = 6;

function suggestion(key: string): string {
  const ranked = LABEL_KEYS.map(known => ({
    known,
    edits: editDistance(key.toLowerCase(), known),
  })).sort((a, b) => a.edits - b.edits);
  const [nearest] = ranked;
  return nearest !== undefined && nearest.edits <= MISSPELLING_EDITS_MAX
    ? `did you mean ${nearest.known}?`
    : `swarmd's labels are ${LABEL_KEYS.join(", ")}`;
}

/** Longer texts are not compared, because the work grows with their length. */
const COMPARED_LENGTH_MAX = 64;

/** Levenshtein distance. */
function editDistance(a: string, b: string): number {
  if (a.length > COMPARED_LENGTH_MAX) return a.length;
  let row = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const replaced = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(replaced, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}
