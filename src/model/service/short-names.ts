import type { ServiceSpec } from "../api/service-spec.ts";
import { scoped, stackOf } from "../state/stack-names.ts";
import { affinityLabel } from "./options/affinity.ts";
import { USERS_LABEL } from "./options/host-guard.ts";
import { AFTER_LABEL } from "./options/start-order.ts";

/** The labels that may name a service or secret by its short name: `db` for `shop_db` in stack `shop`. */
const LABELS = [AFTER_LABEL, affinityLabel("near"), affinityLabel("apart"), USERS_LABEL];

/** Matches the name at the start of each comma-separated entry: `db` and `cache` in `db:healthy,cache`. */
const NAME = /(?=[\w.-])(?<=(?:^|,)\s*)[\w.-]+/g;

/**
 * Prefixes names in these labels with the stack's name, so that they can only mean objects of the
 * stack.
 *
 * @param present - the spec that is deployed now.
 * @param isChosen - whether to prefix a name. `had` lists the names that `present` has in the same
 * label.
 */
export function withFullNames<S extends ServiceSpec>(
  spec: S,
  present: ServiceSpec,
  isChosen: (name: string, had: readonly string[]) => boolean,
): S {
  const stack = stackOf(spec.Labels);
  if (stack === "") return spec;
  return withNamesInLabels(spec, (name, key) =>
    isChosen(name, present.Labels?.[key]?.match(NAME) ?? []) ? scoped(stack, name) : name,
  );
}

/** Replaces each name in these labels. */
export function withNamesInLabels<S extends ServiceSpec>(
  spec: S,
  rename: (name: string, key: string) => string,
): S {
  const Labels = { ...spec.Labels };
  for (const key of LABELS) {
    const text = Labels[key];
    if (text !== undefined) Labels[key] = text.replace(NAME, name => rename(name, key));
  }
  return { ...spec, Labels };
}

/**
 * Prefixes the names that the deployed spec `present` has with a prefix, so that the same file means the
 * same whoever deploys it.
 */
export function withFullNamesOf<S extends ServiceSpec>(spec: S, present: ServiceSpec = {}): S {
  const stack = stackOf(spec.Labels);
  return withFullNames(
    spec,
    present,
    (name, had) => !had.includes(name) && had.includes(scoped(stack, name)),
  );
}
