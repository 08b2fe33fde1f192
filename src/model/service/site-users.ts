import type { ServiceSpec } from "../api/service-spec.ts";
import type { Secret } from "../state/rows.ts";
import { scoped, stackOf } from "../state/stack-names.ts";
import type { StateView } from "../state/view.ts";
import { readService } from "./read-service.ts";

/** Reads the logins of a password-protected site from the secret that the label `swarmd.host.users` names. */

const USERS_MAX = 1_000;
/** Matches the hashes of `htpasswd`. Used as a password, a hash would admit whoever has seen it. */
const HASHED = /^(\$(apr1|1|2[abxy]?|5|6|y)\$|\{SHA\})/;

/**
 * Finds the secret with a site's users. In a stack, the name may omit the stack's prefix. Secrets of
 * other stacks are not found.
 */
export function findUsersSecret(
  view: StateView,
  spec: ServiceSpec,
  name: string,
): Secret | undefined {
  const named = (full: string): Secret | undefined =>
    view
      .table("secrets")
      .unordered()
      .find(secret => secret.spec.Name === full);
  const stack = stackOf(spec.Labels);
  if (stack === "") return named(name);
  const found = named(scoped(stack, name)) ?? named(name);
  const owner = stackOf(found?.spec.Labels);
  const isOfOtherStack = owner !== "" && owner !== stack;
  return isOfOtherStack ? undefined : found;
}

export interface SiteUsers {
  /** Each as `user:password`. None if there is a problem. */
  readonly logins: readonly string[];
  /** Why the secret cannot be used, or null. The message never quotes the secret's content. */
  readonly problem: string | null;
}

export function readUsers({ spec }: Secret): SiteUsers {
  const text = new TextDecoder().decode(Uint8Array.fromBase64(spec.Data ?? ""));
  const lines = text.split(/\r?\n/);
  const isLogin = (line: string): boolean => line.trim() !== "" && !line.startsWith("#");
  const refused = (problem: string): SiteUsers => ({ logins: [], problem });
  for (const [i, line] of lines.entries()) {
    const problem = isLogin(line) ? lineProblem(line) : null;
    if (problem !== null) return refused(`line ${i + 1} of secret ${spec.Name} ${problem}`);
  }
  const logins = lines.filter(isLogin);
  if (logins.length === 0) return refused(`secret ${spec.Name} has no line user:password`);
  if (logins.length > USERS_MAX)
    return refused(`secret ${spec.Name} has more than ${USERS_MAX} users`);
  return { logins, problem: null };
}

/** Why nobody can log in with the secret of this name. Null if it is valid. */
export function usersProblem(view: StateView, spec: ServiceSpec, name: string): string | null {
  const secret = findUsersSecret(view, spec, name);
  return secret === undefined
    ? `secret ${name} does not exist: create it with a line user:password for each user`
    : readUsers(secret).problem;
}

export function usersWarnings(view: StateView, spec: ServiceSpec): readonly string[] {
  const { name, hostGuard } = readService(spec);
  const problem = hostGuard.users === undefined ? null : usersProblem(view, spec, hostGuard.users);
  return problem === null
    ? []
    : [`the host names of service ${name} are closed, because ${problem}`];
}

function lineProblem(line: string): string | null {
  const [, password] = /^[^:]+:(.+)$/.exec(line) ?? [];
  if (password === undefined) return "is not user:password";
  return HASHED.test(password) ? "has a hash: write the password itself" : null;
}
