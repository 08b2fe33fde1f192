import { SwarmError } from "../../base/errors.ts";
import { ofAnyProject, only } from "../../control/access/subjects.ts";
import { againIfStale, askerOf, type OperationContext } from "../../control/context.ts";
import { refusePlainly } from "../../control/core/errors.ts";
import { operation } from "../../control/operation.ts";
import type { None } from "../../control/views.ts";
import type { ForkView } from "../../model/answers/fork-views.ts";
import { existingFork, existingForks, FORK_LEASE_MS } from "../../model/forks/fork.ts";
import { patchOf } from "../../model/state/change.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { ofStack } from "../releases/ops/stacks.ts";
import { forkView } from "./core/views.ts";
import { freeingOf, startFork } from "./create.ts";
import { refusedLookups } from "./refused-lookups.ts";

/** A plan may wait for a release, read the bucket and measure volumes. */
const PLAN_TIMEOUT_MS = 180_000;

interface Named {
  readonly name: string;
}

function findFork(view: StateView, name: string): Fork {
  const fork = existingFork(view, name);
  if (fork === undefined) throw new SwarmError("not_found", `there is no fork ${name}`);
  return fork;
}

/** Keeps a temporary fork for another `FORK_LEASE_MS`. */
export async function renewFork(ctx: OperationContext, { name }: Named): Promise<None> {
  await againIfStale(async () => {
    const fork = findFork(ctx.view, name);
    if (fork.state === "removing") refusePlainly(`the fork ${name} is being removed`);
    if (fork.expiresAtMs > 0)
      await ctx.submit([patchOf("forks", fork, { expiresAtMs: ctx.nowMs + FORK_LEASE_MS })]);
  });
  return {};
}

/** Has the leader remove the fork with all that it has. Does nothing if there is none. */
async function removeFork(ctx: OperationContext, { name }: Named): Promise<None> {
  await againIfStale(async () => {
    const fork = existingFork(ctx.view, name);
    if (fork !== undefined && fork.state !== "removing")
      await ctx.submit([patchOf("forks", fork, { state: "removing", message: "" })]);
  });
  return {};
}

/** Lets an ordinary project have the name of a removed fork. */
function freeName(ctx: OperationContext, { name }: Named): Promise<{ readonly isFreed: boolean }> {
  return againIfStale(async () => {
    const changes = freeingOf(ctx.view, name);
    if (changes.length > 0) await ctx.submit(changes);
    return { isFreed: changes.length > 0 };
  });
}

export const FORK_OPERATIONS = {
  /** The user also needs the rights to what production's services use. */
  "fork.create": operation({
    kind: "write",
    repeatable: true,
    timeoutMs: PLAN_TIMEOUT_MS,
    access: {
      role: "deploy",
      on: (asked, { name, request }) =>
        [request.Of ?? "", name].flatMap(project => ofStack(asked, { name: project })),
    },
    run: startFork,
  }),
  "fork.list": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject, show: only((fork: ForkView) => fork.name) },
    run: ({ view }: OperationContext): readonly ForkView[] =>
      existingForks(view).map(fork => forkView(view, fork)),
  }),
  "fork.lookups": operation({
    kind: "leader",
    access: { role: "view", on: ofStack },
    run: (ctx: OperationContext, { name }: Named) =>
      refusedLookups(askerOf(ctx), ctx.view, findFork(ctx.view, name), ctx.signal),
  }),
  "fork.renew": operation({
    kind: "write",
    repeatable: true,
    access: { role: "deploy", on: ofStack },
    run: renewFork,
  }),
  "fork.remove": operation({
    kind: "write",
    repeatable: true,
    access: { role: "deploy", on: ofStack },
    run: removeFork,
  }),
  "fork.freeName": operation({
    kind: "write",
    repeatable: true,
    access: { role: "deploy", on: ofStack },
    run: freeName,
  }),
};

export type ForkOperations = typeof FORK_OPERATIONS;
