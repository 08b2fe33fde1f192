import { isSwarmError, SwarmError } from "../../base/errors.ts";
import type { Person, Role } from "../../model/access/person.ts";
import { isAtLeast, isLimited, roleAnywhere, roleOn } from "../../model/access/projects.ts";
import type { LogRequest } from "../../model/node/assignment.ts";
import type { OperationContext } from "../context.ts";
import { type Asked, roleWith } from "./powers.ts";
import { needsAdmin, needsRole, outside, unknown } from "./refusals.ts";
import { shownText } from "./sight.ts";
import { type AccessRule, ofService, ofTask, type Subject } from "./subjects.ts";

/** Applies the `AccessRule` of an operation (subjects.ts). `ControlService` calls this around each run. */

/** The input of access checks. Null if the caller may do everything. */
function limitedCaller({ view, nowMs, person }: OperationContext): Asked | null {
  return isLimited(person) ? { view, nowMs, person } : null;
}

/**
 * Returns the arguments with which the operation runs for the person who asks. Throws permission_denied
 * if the person may not run it, and not_found for objects of others.
 */
export function checkOperation<Args, Result>(
  ctx: OperationContext,
  rule: AccessRule<Args, Result>,
  args: Args,
): Args {
  const limited = limitedCaller(ctx);
  if (limited === null) return args;
  const role = typeof rule.role === "string" ? rule.role : rule.role(args);
  const subjects = rule.on(limited, args);
  for (const subject of subjects) checkSubject(limited.person, role, subject);
  if (subjects.length === 0) checkAnywhere(limited.person, role);
  return rule.check?.(limited, args) ?? args;
}

/** Returns the part of a result that the person who asked may see. */
export function showResult<Args, Result>(
  ctx: OperationContext,
  rule: AccessRule<Args, Result>,
  result: Result,
): Result {
  const limited = limitedCaller(ctx);
  if (limited === null) return result;
  return rule.show?.(limited, result) ?? result;
}

/**
 * Removes the names of services that the person may not see from an error. Names that the person has sent
 * stay, because hiding them would reveal that those services exist.
 */
export function showError(ctx: OperationContext, error: unknown, args: unknown): unknown {
  const limited = limitedCaller(ctx);
  if (limited === null || !isSwarmError(error)) return error;
  const text = shownText(limited, error.message, new Set(JSON.stringify(args).match(/[\w-]+/g)));
  return text === error.message ? error : new SwarmError(error.code, text, error.details, error);
}

/** Refuses logs of tasks that the person who asks may not see. */
export function checkLogs(ctx: OperationContext, { serviceIds, taskIds }: LogRequest): void {
  for (const ref of serviceIds) checkOperation(ctx, { role: "view", on: ofService }, { ref });
  for (const ref of taskIds) checkOperation(ctx, { role: "view", on: ofTask }, { ref });
}

function checkSubject(person: Person, role: Role, subject: Subject): void {
  const { noun, ref, name, powers = [], isKnown = false } = subject;
  const heldRole = roleOn(person, name);
  // On an object with powers over its host, such as a privileged service, the role is at most `operate`.
  if (isAtLeast(roleWith(powers, heldRole), role)) return;
  if (isAtLeast(heldRole, role)) throw needsAdmin(`${noun} ${name} has`, powers);
  // Name the missing role only to a person who may know that the object exists.
  if (heldRole !== null || isKnown) throw needsRole(person, role, name);
  // An object that is being created has no `ref`.
  throw ref === null ? outside(person, `${noun} ${name}`) : unknown(noun, ref);
}

function checkAnywhere(person: Person, role: Role): void {
  if (isAtLeast(roleAnywhere(person), role)) return;
  throw needsRole(person, role, person.rights[0]?.project ?? "");
}
