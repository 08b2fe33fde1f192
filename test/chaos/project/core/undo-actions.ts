import { mayHaveChanged } from "./check-commands.ts";
import { type Command, type Facts, type Restore, STORES } from "./history.ts";
import type { UndoAction } from "./plan.ts";

/** What a user does to take a whole project back, in the lab and in the simulator. */

/** The fact `cache` is the type of a mount, so that one word adds and removes a volume. */
export function cacheMount(type: string): string {
  return `{ type: ${type}, target: /cache${type === "volume" ? ", source: cache" : ""} }`;
}

export interface Undoer {
  /** `swarmd compose …`. */
  compose(words: string, effect?: Command["effect"]): Promise<Command>;
  /** Deploys a release whose migration changes the database. Without a kind, it is a good one. */
  deploy(kind?: string): Promise<Command>;
  /** Gives the checkout a further volume or takes it away, for the next deployment. */
  setCache(type: "volume" | "tmpfs"): void;
  /** Starts a run of the scheduled job. */
  runCron(): Promise<Command>;
  /** Repeats the step until it succeeds. */
  insist(step: () => Promise<Command>): Promise<unknown>;
  /** `version` and `cache`, and in the lab also `schema`: the last migration that the database has seen. */
  versions(): Promise<Facts>;
  /** Resolves when no host is cut off. The cluster cannot tell such a host from one that is off. */
  healed(): Promise<void>;
  /** On the test's clock. */
  trueTime(atMs: number): number;
  readonly restores: Restore[];
}

const OF_RELEASE = ["version", "served", "token", "database", "mount", "cache", "replicas"];
const HOMES = Object.fromEntries(STORES.map(store => [`home of ${store}`, null]));
const ANYTHING = { ...HOMES, ...Object.fromEntries(OF_RELEASE.map(name => [name, null])) };

function namedTime(user: Undoer, { output }: Command): number | undefined {
  const [, day, time] = /discards all writes since (\S+) (\S+)/.exec(output) ?? [];
  return day === undefined ? undefined : user.trueTime(Date.parse(`${day}T${time}Z`));
}

interface WayBack {
  readonly restore: Restore;
  /** The number of the release to which the project has returned. */
  readonly release: string | undefined;
}

/** Returns null unless the restore has succeeded. */
async function goBack(
  user: Undoer,
  words: string,
  effect: Command["effect"],
): Promise<WayBack | null> {
  await user.healed();
  // The command may be cut off before it names a time.
  const plan = await user.compose(`${words} --dry-run`);
  const [, offered] =
    /Choose one:\n.*\n.* (rollback --data .*|restore --at .*)/.exec(plan.output) ?? [];
  if (offered !== undefined) return goBack(user, offered, ANYTHING);
  const plannedMs = namedTime(user, plan);
  if (plannedMs === undefined) return null;
  const command = await user.compose(`${words} --yes`, effect);
  const namedMs = namedTime(user, command);
  if (namedMs === undefined && !mayHaveChanged(command)) return null;
  const isDone = command.code === 0;
  const restore = {
    stores: STORES,
    toMs: namedMs ?? plannedMs,
    startMs: command.startMs,
    endMs: isDone ? command.endMs : Number.POSITIVE_INFINITY,
    isOneMoment: isDone && !/not from one moment|keeps its present data/.test(command.output),
  };
  user.restores.push(restore);
  return isDone ? { restore, release: /is back at release (\d+)/.exec(command.output)?.[1] } : null;
}

interface Undo extends WayBack {
  /** The number and the versions of the user's own release. */
  readonly deployed: string | undefined;
  readonly undone: Facts;
}

/** No undo returns to a broken release, which the other user may be deploying at this moment. */
async function goodVersions(user: Undoer): Promise<Facts> {
  const facts = await user.versions();
  return facts["version"]?.startsWith("broken") ? {} : facts;
}

async function undo(user: Undoer, meanwhile?: () => Promise<unknown>): Promise<Undo | null> {
  const before = await goodVersions(user);
  const { code, output } = await user.deploy();
  if (code !== 0 || !output.includes("Saved the data")) return null;
  const undone = await goodVersions(user);
  await meanwhile?.();
  const back = await goBack(user, "rollback --data", { ...ANYTHING, ...before });
  const deployed = /Deploying release (\d+)/.exec(output)?.[1];
  return back && { ...back, deployed, undone };
}

export const UNDOING: Readonly<Record<UndoAction, (user: Undoer) => Promise<unknown>>> = {
  undo,
  "undo-twice": async user => {
    const first = await undo(user);
    if (first === null) return;
    const back = await goBack(user, "rollback --data", { ...ANYTHING, ...first.undone });
    // If the other user has deployed between the two, the second has undone that instead.
    if (back === null || back.release !== first.deployed) return;
    const second = back.restore;
    // Only what was written between the two is lost now.
    const isReturn = second.toMs >= first.restore.startMs - 1_000;
    if (!isReturn || second.toMs > first.restore.endMs) return;
    const both = {
      ...second,
      toMs: first.restore.startMs,
      startMs: first.restore.startMs,
      isOneMoment: false,
    };
    const others = user.restores.filter(one => one !== first.restore && one !== second);
    // A backup between the two has the data of the first.
    const between = { ...first.restore, undoneAtMs: second.endMs };
    user.restores.splice(0, user.restores.length, ...others, between, both);
  },
  "undo-again": async user => {
    const first = await undo(user);
    if (first === null) return;
    // No restore is recorded, so any write that this discards counts as lost.
    const words = `rollback --data ${first.release}`;
    const plan = await user.compose(`${words} --dry-run`);
    if (plan.code === 0) await user.compose(`${words} --yes`);
  },
  "undo-failures": async user => {
    await user.deploy("broken-exit-1");
    const { output } = await user.deploy("broken-exit-1");
    const [, advice] = /take that back too: .* ((?:rollback --data|restore) .*)/.exec(output) ?? [];
    if (advice !== undefined) await goBack(user, advice, ANYTHING);
  },
  "undo-beside-jobs": user =>
    undo(user, () => Promise.all([user.runCron(), user.compose("run -d notes sleep 5")])),
  "undo-added-volume": async user => {
    user.setCache("volume");
    await undo(user);
    user.setCache("tmpfs");
  },
  "undo-removed-volume": async user => {
    user.setCache("volume");
    await user.deploy();
    user.setCache("tmpfs");
    await undo(user);
    // The other actions know only the stores, and could not restore this volume after the loss of a host.
    await user.deploy();
  },
  "restore-stopped": async user => {
    await user.compose("stop", { replicas: null, served: null });
    await UNDOING["restore-project"](user);
    await user.insist(() => user.compose("start", { replicas: null, served: null }));
  },
  "restore-project": async user => {
    await user.compose("backup");
    await goBack(user, "restore", HOMES);
  },
};
