import { ifValid, SwarmError } from "../../base/errors.ts";
import type { Labels } from "../api/service-spec.ts";
import { FORMER_ID_LABEL } from "../state/old-swarm.ts";
import type { Node } from "../state/rows.ts";
import { networkContains, parseCidr, parseHostIp, parseIp } from "../text/ip.ts";

/** One placement constraint: `key == value` or `key != value`. */
export interface Constraint {
  readonly key: string;
  readonly operator: "==" | "!=";
  readonly value: string;
}

const OPERATORS = ["==", "!="] as const;
const KEY_PATTERN = /^[a-z_][a-z0-9\-_.]+$/i;
/**
 * The characters that swarm mode accepts in a value. Others, such as `>` and `~`, are reserved for
 * operators.
 */
const VALUE_PATTERN = /^[a-z0-9:\-_ \t\n\f\r.*()?+[\]\\^$|/]+$/i;
const NODE_LABEL_PREFIX = "node.labels.";
const ENGINE_LABEL_PREFIX = "engine.labels.";

/**
 * Reads placement constraints (Docker's `Placement.Constraints`). Ignores spaces around key and
 * value. Throws invalid_argument with swarm mode's text for the first invalid one.
 */
export function parseConstraints(expressions: readonly string[]): Constraint[] {
  return expressions.map(parseConstraint);
}

function parseConstraint(expression: string): Constraint {
  const operator = OPERATORS.find(candidate => expression.includes(candidate));
  if (operator === undefined) {
    throw invalid(`constraint expected one operator from ${OPERATORS.join(", ")}`);
  }
  const at = expression.indexOf(operator);
  const key = expression.slice(0, at).trim();
  const value = expression.slice(at + operator.length).trim();
  if (!KEY_PATTERN.test(key)) {
    throw invalid(`key '${key}' is invalid`);
  }
  if (!VALUE_PATTERN.test(value)) {
    throw invalid(`value '${value}' is invalid`);
  }
  return { key, operator, value };
}

/**
 * Swarm mode answers an invalid constraint with gRPC code Unknown, which becomes HTTP status 500.
 */
function invalid(message: string): SwarmError {
  return new SwarmError("invalid_argument", message, { rpc: "Unknown" });
}

export type NodeTest = (node: Node) => boolean;

/**
 * With at least this many constraints, a test caches its result for each version of a node. Planners
 * test a node for each task, and long lists would multiply that work.
 */
const CACHED_FROM = 50;

/**
 * Returns a test of whether a node satisfies all constraints. Values are compared ignoring case, but the
 * keys of labels are not. A missing label or description counts as the empty value. No node satisfies a
 * constraint with an unknown key, whatever its operator.
 */
export function compileConstraints(constraints: readonly Constraint[]): NodeTest {
  const tests = constraints.map(compileConstraint);
  const test: NodeTest = node => tests.every(meets => meets(node));
  if (tests.length < CACHED_FROM) return test;
  const results = new WeakMap<Node, boolean>();
  return node => results.getOrInsertComputed(node, () => test(node));
}

/** The test for stored constraints. If one cannot be parsed, no node satisfies them. */
export function testOf(constraints: readonly Constraint[] | null): NodeTest {
  return constraints === null ? () => false : compileConstraints(constraints);
}

/** The constraints of a stored spec; null if one cannot be parsed. */
export function readConstraints(expressions: readonly string[]): readonly Constraint[] | null {
  return ifValid(() => parseConstraints(expressions));
}

/** Turns a constraint into a test, which is fast enough to run on many nodes. */
export function compileConstraint(constraint: Constraint): NodeTest {
  const wantEqual = constraint.operator === "==";
  if (constraint.key.toLowerCase() === "node.ip")
    return compileAddress(constraint.value, wantEqual);
  const wanted = constraint.value.toLowerCase();
  // After a migration from Docker's swarm mode, a constraint may still name the id that the node had there.
  if (constraint.key.toLowerCase() === "node.id")
    return ({ id, spec }) => [id, spec.Labels?.[FORMER_ID_LABEL]].includes(wanted) === wantEqual;
  const read = readerOf(constraint.key);
  if (read === null) return () => false;
  return node => (read(node).toLowerCase() === wanted) === wantEqual;
}

/** The keys that are not labels, each with a function that reads its value from a node. */
const FIXED_KEYS: ReadonlyMap<string, (node: Node) => string> = new Map([
  ["node.hostname", node => node.description?.hostname ?? ""],
  ["node.role", node => node.certRole],
  ["node.platform.os", node => node.description?.os ?? ""],
  ["node.platform.arch", node => node.description?.architecture ?? ""],
]);

/**
 * Returns a function that reads the key's value from a node. Null for a key that swarm mode does
 * not know.
 */
function readerOf(key: string): ((node: Node) => string) | null {
  const lowerKey = key.toLowerCase();
  const fixed = FIXED_KEYS.get(lowerKey);
  if (fixed !== undefined) return fixed;
  return labelReader(key);
}

/** Like `readerOf`, but only for `node.labels.X` and `engine.labels.X`. Null for other keys. */
export function labelReader(key: string): ((node: Node) => string) | null {
  const lowerKey = key.toLowerCase();
  if (isLabelKey(lowerKey, NODE_LABEL_PREFIX)) {
    const label = key.slice(NODE_LABEL_PREFIX.length);
    return node => labelOf(node.spec.Labels, label);
  }
  if (isLabelKey(lowerKey, ENGINE_LABEL_PREFIX)) {
    const label = key.slice(ENGINE_LABEL_PREFIX.length);
    return node => labelOf(node.description?.engineLabels, label);
  }
  return null;
}

function isLabelKey(lowerKey: string, prefix: string): boolean {
  return lowerKey.startsWith(prefix) && lowerKey.length > prefix.length;
}

/** The value of a label. Empty if there is none. */
function labelOf(labels: Labels | undefined, label: string): string {
  if (labels === undefined || !Object.hasOwn(labels, label)) return "";
  return labels[label] ?? "";
}

/** Compares `node.ip` with an address or a CIDR. If the value is neither, no node matches. */
function compileAddress(value: string, wantEqual: boolean): NodeTest {
  const address = parseIp(value);
  if (address !== null) return node => (parseHostIp(node.status.addr) === address) === wantEqual;
  const network = parseCidr(value);
  if (network === null) return () => false;
  return node => {
    const actual = parseHostIp(node.status.addr);
    return (actual !== null && networkContains(network, actual)) === wantEqual;
  };
}
