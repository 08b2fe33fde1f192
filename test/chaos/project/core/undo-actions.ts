import { mayHaveChanged } from "./check-commands.ts";
import { type Command, type Facts, type Restore, STORES } from "./history.ts";
import type { UndoAction } from "./plan.ts";

/** What a user does to take a whole project back, in the lab and in the simulator. */

export interface Undoer {
  /** `swarmd compose …`. */
  compose(words: string, effect?: Command["effect"]): Promise<Command>;
  /** Deploys a good release, whose migration changes the database. */
  deploy(): Promise<Command>;
  /** `version`, and in the lab also `schema`: the last migration that the database has seen. */
  versions(): Promise<Facts>;
  /** Resolves when no running host is silent. The commands ask the user to make sure that a silent one is off. */
  healed(): Promise<void>;
  /** On the test's clock. */
  trueTime(atMs: number): number;
  readonly restores: Restore[];
}

const OF_RELEASE = ["version", "served", "token", "database", "mount", "replicas"];
const HOMES = Object.fromEntries(STORES.map(store => [`home of ${store}`, null]));
const ANYTHING = { ...HOMES, ...Object.fromEntries(OF_RELEASE.map(name => [name, null])) };

function namedTime(user: Undoer, { output }: Command): number | undefined {
  const [, day, time] = /returns to .*the data of (\S+) (\S+)/.exec(output) ?? [];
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
  const plannedMs = namedTime(user, await user.compose(`${words} --dry-run`));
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

interface Undo {
  readonly restore: Restore;
  /** The number and the versions of the user's own release. */
  readonly deployed: string | undefined;
  readonly undone: Facts;
}

/** No undo returns to a broken release, which the other user may be deploying at this moment. */
async function goodVersions(user: Undoer): Promise<Facts> {
  const facts = await user.versions();
  return facts["version"]?.startsWith("broken") ? {} : facts;
}

async function undo(user: Undoer): Promise<Undo | null> {
  const before = await goodVersions(user);
  const { code, output } = await user.deploy();
  if (code !== 0 || !output.includes("Saved the data")) return null;
  const undone = await goodVersions(user);
  const back = await goBack(user, "rollback --data", { ...ANYTHING, ...before });
  const deployed = /Deploying release (\d+)/.exec(output)?.[1];
  return back && { restore: back.restore, deployed, undone };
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
  "restore-project": async user => {
    await user.compose("backup");
    await goBack(user, "restore", HOMES);
  },
};
