import { SwarmError } from "../../base/errors.ts";
import { powersIn } from "../../control/access/powers.ts";
import { againIfStale, type OperationContext } from "../../control/context.ts";
import { refusePlainly } from "../../control/core/errors.ts";
import { objectNamed, revise } from "../../control/core/services/versions.ts";
import type { ForkPlan, ForkRequest } from "../../model/answers/fork-views.ts";
import { parseDestination } from "../../model/forks/allowed.ts";
import { existingFork, FORK_LEASE_MS, SITE_USERS } from "../../model/forks/fork.ts";
import { hostName } from "../../model/service/options/host-names.ts";
import type { Change } from "../../model/state/change.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import type { Provenance } from "../../model/state/release-rows.ts";
import { releasesOf } from "../../model/state/releases.ts";
import { STACK_LABEL, scoped } from "../../model/state/stack-names.ts";
import type { StateView } from "../../model/state/view.ts";
import { provenanceFields } from "../releases/ops/provenance.ts";
import { planCopy } from "./copy-plan.ts";
import { sourceOf } from "./core/source.ts";
import { forkView } from "./core/views.ts";
import {
  checkHostIsFree,
  checkName,
  checkProduction,
  checkRefresh,
  checkRights,
  checkServices,
} from "./refusals.ts";

/** The operation behind `swarmd compose fork`. It only writes the row, and duty.ts does the work. */

/** How long a request waits for the end of a release of production. */
const RELEASE_WAIT_MS = 45_000;
const SITE_USER = "team";

export interface ForkArgs extends Pick<Provenance, "user"> {
  readonly name: string;
  /** Random. A repeated request is recognized by it. */
  readonly id: string;
  readonly request: ForkRequest;
  /** Only checks, and returns what would happen. */
  readonly isPlan?: boolean;
  /** Random. The site gets it, if it needs a new password. */
  readonly password?: string;
  /** The fork proves a backup: it takes its data from the bucket alone, and is temporary. */
  readonly isCheck?: boolean;
}

type NewFork = Omit<Fork, "version" | "createdAtMs" | "updatedAtMs">;

/** Begins to make a fork, or to refresh one. It checks no role in the two projects, which its caller does. */
export async function startFork(ctx: OperationContext, args: ForkArgs): Promise<ForkPlan> {
  const { view } = ctx;
  const { name, request, isCheck = false } = args;
  const { Of: of = "", AtMs: atMs = null } = request;
  const isOfBackup = isCheck || atMs !== null;
  const made = existingFork(view, name);
  // The first try has lost its answer.
  if (made?.requestId === args.id) return planOf(ctx, args, made, []);
  checkName(view, name, of);
  const settings = settingsOf(args, view.table("forks").get(name));
  const isSettled = (): boolean => releasesOf(view, of).at(-1)?.state !== "deploying";
  if (!isOfBackup && !isSettled()) await ctx.waitFor(["releases"], isSettled, RELEASE_WAIT_MS);
  checkProduction(view, of, isOfBackup);
  if (made !== undefined) checkRefresh(view, made);
  const node = request.Node ?? view.table("nodes").get(made?.nodeId ?? "")?.id ?? "";
  const use = { isFromBucket: isCheck, isRehearsal: settings.purpose === "rehearsal" };
  const { notes, ...copy } = await planCopy(ctx, { of, name, atMs, node, ...use });
  const attempt = async (): Promise<ForkPlan> => {
    checkName(view, name, of);
    if (settings.host !== "") checkHostIsFree(view, name, settings.host);
    const earlier = existingFork(view, name);
    const specs = sourceOf(view, { ...copy, of, isOfBackup }).services.map(({ spec }) => spec);
    const isTemporary = settings.purpose !== "staging";
    const row: NewFork = {
      ...copy,
      ...settings,
      id: name,
      of,
      by: provenanceFields(ctx, args).by,
      requestId: args.id,
      isOfBackup,
      state: earlier ? "clearing" : "copying",
      message: "",
      expiresAtMs: isTemporary ? ctx.nowMs + FORK_LEASE_MS : 0,
      // The admin who names a lasting fork chooses who may use it.
      isPrivileged: isTemporary && specs.some(spec => powersIn(view, spec).length > 0),
    };
    checkRights(ctx, row, specs);
    checkServices(of, specs, Boolean(request.Host));
    const keepsPassword =
      row.host !== "" &&
      row.host === earlier?.host &&
      objectNamed(view, "secrets", scoped(name, SITE_USERS)) !== undefined;
    if (!args.isPlan) {
      if (earlier !== undefined && !request.Refreshes)
        refusePlainly(`the fork ${name} exists, and a refresh would discard its data`);
      const writes: readonly Change[] = earlier
        ? [{ op: "update", table: "forks", row, ifVersion: earlier.version }]
        : [...freeingOf(view, name), { op: "create", table: "forks", row }];
      const login = row.host === "" || keepsPassword ? [] : newLogin(ctx, args);
      await ctx.submit([...writes, ...login]);
    }
    const plan = planOf(
      ctx,
      args,
      { ...row, createdAtMs: earlier?.createdAtMs ?? ctx.nowMs },
      notes,
    );
    return { ...plan, isRefresh: earlier !== undefined, keepsPassword };
  };
  return ctx.exclusive([`stack/${name}`, "host names"], () => againIfStale(attempt));
}

/** Deletes the row of a fork of which only the name is left. Empty for any other name. */
export function freeingOf(view: StateView, id: string): readonly Change[] {
  const fork = view.table("forks").get(id);
  if (fork?.state !== "removed") return [];
  return [{ op: "delete", table: "forks", id, ifVersion: fork.version }];
}

/** The settings of the request. A refresh keeps those that it does not name. */
function settingsOf(
  { name, request, isCheck }: ForkArgs,
  earlier: Fork | undefined,
): Pick<Fork, "purpose" | "host" | "allowed"> {
  const purpose = isCheck ? "check" : request.IsRehearsal ? "rehearsal" : "staging";
  // A temporary fork would take somebody's lasting one with it.
  if (earlier !== undefined && earlier.purpose !== purpose)
    refusePlainly(`${name} is in use as a fork for ${earlier.purpose}: choose another name`);
  const kept = purpose === "staging" && earlier?.state !== "removing" ? earlier : undefined;
  const { Host = kept?.host ?? "", Allow = kept?.allowed ?? [] } = request;
  const host = Host === "" ? "" : hostName(Host);
  if (host === null) throw new SwarmError("invalid_argument", `'${Host}' is not a host name`);
  for (const destination of Allow) parseDestination(destination);
  return { purpose, host, allowed: [...new Set(Allow)] };
}

function loginData({ password }: ForkArgs): string {
  return new TextEncoder().encode(`${SITE_USER}:${password}\n`).toBase64();
}

function newLogin({ view }: OperationContext, args: ForkArgs): readonly Change[] {
  if (!args.password) throw new SwarmError("invalid_argument", "a site needs a password");
  const Labels = { [STACK_LABEL]: args.name };
  const spec = { Name: scoped(args.name, SITE_USERS), Labels, Data: loginData(args) };
  return revise(view, "secrets", { spec }, args.id).changes;
}

function planOf(
  { view }: OperationContext,
  args: ForkArgs,
  fork: Omit<Fork, "version" | "updatedAtMs">,
  notes: readonly string[],
): ForkPlan {
  const users = objectNamed(view, "secrets", scoped(fork.id, SITE_USERS));
  const hasNewLogin = users?.spec.Data === loginData(args);
  return {
    fork: forkView(view, fork),
    isRefresh: args.request.Refreshes === true,
    leftOut: sourceOf(view, fork).leftOut,
    notes,
    keepsPassword: fork.host !== "" && !hasNewLogin,
    ...(hasNewLogin && { login: `${SITE_USER}:${args.password}` }),
  };
}
