import { deepEqual } from "../../base/deep-equal.ts";
import type { Role } from "../../model/access/person.ts";
import { isAtLeast, roleOn } from "../../model/access/projects.ts";
import type { Labels } from "../../model/api/service-spec.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { findConfig, findNetwork, findSecret, findService, findTask } from "../core/lookup.ts";
import { findTaskContainer } from "../core/tasks/task-containers.ts";
import type { Ref } from "../views.ts";
import { isShared } from "./networks.ts";
import { type Asked, powersIn, powersOfTask } from "./powers.ts";
import { needsRole, unknown } from "./refusals.ts";
import { sees, seesNetwork } from "./sight.ts";

/**
 * The parts from which operations build their `AccessRule`. For example, `{ role: "deploy", on: ofService }`
 * requires the role `deploy` for the service that the request names.
 */

/** An object for which the person needs the role. */
export interface Subject {
  readonly noun: string;
  /** The name or id that the person used; null for a new object. */
  readonly ref: string | null;
  readonly name: string;
  /** The object's host privileges. Only admins may change such an object. */
  readonly powers?: readonly string[];
  /** Whether everybody may know that it exists. Otherwise users without a role get "not found". */
  readonly isKnown?: boolean;
}

/** Who may run an operation. Admins of the cluster and users of the socket may run all. */
export interface AccessRule<Args, Result> {
  /** The lowest role that is enough. */
  readonly role: Role | ((args: Args) => Role);
  /** Returns the objects for which the person needs the role. If there are none, any project will do. */
  readonly on: (asked: Asked, args: Args) => Subjects;
  /** Checks the arguments, and returns the arguments with which the operation runs. */
  readonly check?: (asked: Asked, args: Args) => Args;
  /** Returns the part of the result that the person may see. */
  readonly show?: (asked: Asked, result: Result) => Result;
}

type Subjects = readonly Subject[];

/** The cluster itself. Only a right for the whole cluster matches its empty name. */
export const CLUSTER: Subject = { noun: "cluster", ref: "", name: "", isKnown: true };

export const ofCluster = (): Subjects => [CLUSTER];
/** A role in any project is enough. The rule's `show` must hide what belongs to other projects. */
export const ofAnyProject = (): Subjects => [];

export const ADMINS = { role: "admin", on: ofCluster } as const;
export const VIEWERS = { role: "view", on: ofCluster } as const;

export const ofService = ({ view }: Asked, { ref }: Ref): Subjects => {
  const { spec } = findService(view, ref);
  return [{ noun: "service", ref, name: spec.Name, powers: powersIn(view, spec) }];
};

export const ofTask = ({ view }: Asked, { ref }: Ref): Subjects => [
  { noun: "task", ref, name: findTask(view, ref).serviceName },
];

/** The subject of a container. Another project's container is treated as if it did not exist. */
export const ofContainer = (asked: Asked, { ref }: Ref): Subjects => {
  const { view } = asked;
  const found = findTaskContainer(view, ref, ({ serviceName }) => sees(asked, serviceName));
  if (found === null) return [];
  return [{ noun: "container", ref, name: found.serviceName, powers: powersOfTask(view, found) }];
};

export const ofSecret = ({ view }: Asked, { ref }: Ref): Subjects => [
  { noun: "secret", ref, name: findSecret(view, ref).spec.Name },
];

export const ofConfig = ({ view }: Asked, { ref }: Ref): Subjects => [
  { noun: "config", ref, name: findConfig(view, ref).spec.Name },
];

export const ofNetwork = ({ view }: Asked, { ref }: Ref): Subjects => {
  const row = findNetwork(view, ref);
  return [{ noun: "network", ref, name: row.spec.Name, isKnown: isShared(row) }];
};

/** The subjects of a new object: its own name, and the stack that its label names, if any. */
export function created(
  noun: string,
  spec: { readonly Name: string; readonly Labels?: Labels },
): Subjects {
  const stack = stackOf(spec.Labels);
  const own = { noun, ref: null, name: spec.Name };
  return stack === "" ? [own] : [own, { noun: "stack", ref: null, name: stack }];
}

/** Makes a `show` function that keeps only the items that the person may see. */
export const only =
  <T>(nameOf: (item: T) => string) =>
  (asked: Asked, items: readonly T[]): readonly T[] =>
    items.filter(item => sees(asked, nameOf(item)));

/** Requires `deploy` for a change of labels. Unchanged labels pass: `docker stack deploy` resends them. */
export function checkLabels(
  { person }: Asked,
  name: string,
  old: Labels = {},
  next: Labels = {},
): void {
  if (deepEqual(old, next) || isAtLeast(roleOn(person, name), "deploy")) return;
  throw needsRole(person, "deploy", name);
}

/** Answers "not found" for a network that the user may not see. */
export function checkSeen(asked: Asked, args: Ref): Ref {
  if (seesNetwork(asked, findNetwork(asked.view, args.ref))) return args;
  throw unknown("network", args.ref);
}
