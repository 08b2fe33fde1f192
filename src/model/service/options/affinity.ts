import type { Labels } from "../../api/service-spec.ts";
import { refusal } from "../../api/validate-errors.ts";
import { type CheckedService, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

const KINDS = ["near", "apart"] as const;
export type AffinityKind = (typeof KINDS)[number];

/** One entry of the label `swarmd.near` or `swarmd.apart`. */
export interface AffinityRule {
  readonly kind: AffinityKind;
  /** The name in the label. In a stack, it lacks the name of the stack. */
  readonly name: string;
  /** Nodes with the same value of this label count as one place. Empty: each node is a place. */
  readonly unit: string;
  /** Whether the rule is only a preference. */
  readonly isSoft: boolean;
}

const RULES_MAX = 20;
const RULE = /^([a-zA-Z0-9][\w.-]*)(?:@([a-zA-Z0-9][\w./-]*))?(:soft)?$/;
const NO_RULES: readonly AffinityRule[] = [];

export function affinityLabel(kind: AffinityKind): string {
  return `swarmd.${kind}`;
}

/** Reads `db,db@zone:soft`. Null if the string is invalid. */
function parseRules(kind: AffinityKind, text: string): readonly AffinityRule[] | null {
  const words = text.split(",", RULES_MAX + 1);
  if (words.length > RULES_MAX) return null;
  const rules: AffinityRule[] = [];
  for (const word of words) {
    const [, name, unit = "", soft] = RULE.exec(word.trim()) ?? [];
    if (name === undefined) return null;
    rules.push({ kind, name, unit, isSoft: soft !== undefined });
  }
  return rules;
}

export function affinityRulesOf(labels: Labels): readonly AffinityRule[] {
  const { "swarmd.near": near, "swarmd.apart": apart } = labels;
  if (near === undefined && apart === undefined) return NO_RULES;
  return [...(parseRules("near", near ?? "") ?? []), ...(parseRules("apart", apart ?? "") ?? [])];
}

function refuse({ labels, isGlobal, main }: CheckedService): void {
  const [rule] = affinityRulesOf(labels);
  if (rule === undefined) return;
  const label = `label ${affinityLabel(rule.kind)}`;
  if (isGlobal) throw refusal(`${label}: a global service runs on every node: use --constraint`);
  if (main !== null) throw refusal(`${label}: a companion runs with service ${main}: set it there`);
}

const EFFECTS: Readonly<Record<AffinityKind, string>> = {
  near: "Tasks run only on nodes that have a task of each of these services.",
  apart: "Tasks never share a node with a task of these services. The service may name itself.",
};

export const AFFINITY: ServiceOption<readonly AffinityRule[]> = {
  ...OPTION_DEFAULTS,
  claims: rules => rules.map(({ name }) => ({ kind: "dependency", name })),
  conflicts: rules => (rules.length > 0 ? ["affinity"] : []),
  labels: KINDS.map(kind => ({
    key: affinityLabel(kind),
    allowed: `up to ${RULES_MAX} comma-separated services, each as NAME[@NODE_LABEL][:soft]`,
    effect:
      `${EFFECTS[kind]} With @NODE_LABEL, all nodes with the same value count as one. ` +
      ":soft makes it a preference.",
    accepts: value => parseRules(kind, value) !== null,
  })),
  read: affinityRulesOf,
  refuse,
};
