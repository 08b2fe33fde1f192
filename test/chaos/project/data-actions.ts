import { CLUSTER_PORT } from "../../lab/plan.ts";
import { eventually } from "../../support/eventually.ts";
import { trueTime } from "./clock.ts";
import { mayHaveChanged } from "./core/check-commands.ts";
import { type Command, FOREIGN_RECORD, STORES, type Store } from "./core/history.ts";
import { factsOf, problemsOf } from "./observe.ts";
import { askSite, readSite } from "./site.ts";
import { insist, PATIENCE_MS, swarmd, type User } from "./user.ts";
import { DISK_MB, storeOf, type World } from "./world.ts";

/** The stores that move and are backed up together. */
export const GROUPS = [["postgres"], ["sqlite", "uploads"]] as const;
const PATIENT = { timeoutMs: PATIENCE_MS, everyMs: 2_000 };

function homes(stores: readonly Store[], host: string | null): Command["effect"] {
  return Object.fromEntries(stores.map(store => [`home of ${store}`, host]));
}

/** For `--at`. */
export function timeText(atMs: number): string {
  return `${new Date(atMs).toISOString().slice(0, 19)}Z`;
}

/** The times to which a command has said that it restores stores. */
function namedTimes(world: World, output: string): ReadonlyMap<Store | undefined, number> {
  const lines = [...output.matchAll(/^Restoring (\S+) .* as it was at (\S+) (\S+)/gm)];
  return new Map(
    lines.map(([, name = "", day, time]) => [
      storeOf(name),
      trueTime(world.jumps, Date.parse(`${day}T${time}Z`)),
    ]),
  );
}

/** `toMs` counts if the command is cut off before it names a time. */
async function restore(
  user: User,
  stores: readonly Store[],
  args: readonly string[],
  toMs: number,
): Promise<Command> {
  const command = await swarmd(user, ["volume", "restore", "--yes", ...args], {
    ...homes(stores, null),
    schema: null,
  });
  if (!mayHaveChanged(command)) return command;
  const named = namedTimes(user.world, command.output);
  const span = {
    startMs: command.startMs,
    endMs: command.code === 0 ? command.endMs : Number.POSITIVE_INFINITY,
  };
  for (const store of stores)
    user.world.restores.push({ ...span, stores: [store], toMs: named.get(store) ?? toMs });
  return command;
}

function listedTimes({ world }: User, store: Store): Promise<readonly number[]> {
  const list = async () => (await world.backupsOf(store)).map(({ atMs }) => atMs);
  return eventually(list, { what: `the backups of ${store} are listed`, ...PATIENT });
}

/** Follows the advice to promote a standby or restore a volume, for this host or any. False if there was none. */
export async function restoreLost(user: User, host = ""): Promise<boolean> {
  const { world } = user;
  const problems = (await problemsOf(world)).filter(
    ({ text }) => host === "" || text.includes(` ${host} `),
  );
  const advice = problems.flatMap(({ command, detail }) => [command, detail.split("run: ").at(-1)]);
  const promotion = (await problemsOf(world)).find(({ command }) =>
    command.includes("volume use --force"),
  );
  if (promotion !== undefined) {
    world.promotedAtMs = Date.now();
    await swarmd(user, promotion.command.split(" ").slice(1), homes(["postgres"], null));
    return true;
  }
  for (const stores of GROUPS) {
    const volume = stores
      .map(store => world.volume(store))
      .find(name => advice.includes(`swarmd volume restore ${name}`));
    if (volume === undefined) continue;
    const times = (await listedTimes(user, stores[0])).map(atMs => trueTime(world.jumps, atMs));
    await restore(user, stores, [volume], Math.max(...times));
    return true;
  }
  return false;
}

/** A server is lost, with or without a warning. Another one of its name joins. */
async function replaceHost(user: User): Promise<void> {
  const { world, chance } = user;
  const host = chance.pick(world.sound);
  const { name, addr } = host;
  await world.claim(host, async () => {
    if (chance.is(0.5)) await drain(user, name);
    world.say(`replace-host: ${name} is lost`);
    await host.poweroff();
    const isDown = async () =>
      (await problemsOf(world)).some(({ text }) => text === `Host ${name} is down`);
    await eventually(async () => (await isDown()) && !(await restoreLost(user, name)), {
      what: `nothing waits for ${name}`,
      ...PATIENT,
    });
    await insist(() => swarmd(user, ["node", "demote", name]));
    await insist(
      () => swarmd(user, ["node", "rm", "--force", name], { [name]: null }),
      /not found/,
    );
    await host.reinstall();
    await host.useOwnDisk(DISK_MB);
    const join = async (): Promise<boolean> => {
      const [via] = world.sound;
      const token = (await via.swarmd(["join-token", "-q", "manager"])).trim();
      const { code, stderr } = await host.tryExec([
        "swarmd",
        "join",
        "--token",
        token,
        "--advertise-addr",
        addr,
        `${via.addr}:${CLUSTER_PORT}`,
      ]);
      if (code === 0 || stderr.includes("already part of a swarm")) return true;
      throw new Error(stderr);
    };
    await eventually(join, { what: `${name} joins`, ...PATIENT });
  });
}

function drain(user: User, name: string): Promise<Command> {
  const flags = ["--yes", "--wait", "--move-data", "--timeout", "90s"];
  return swarmd(user, ["node", "drain", ...flags, name], {
    ...homes(STORES, null),
    [name]: "drain",
  });
}

/** Restores everything on the spare server, reads it, and writes a record that production must never get. */
async function drill({ world }: User): Promise<void> {
  const { spare, recoveryFile } = world;
  await spare.reinstall();
  let output = "";
  // The bucket may have a fault.
  const step = (...args: string[]): Promise<boolean> => {
    const attempt = async (): Promise<boolean> => {
      const { code, stdout, stderr } = await spare.tryExec(
        ["env", "TZ=UTC", "swarmd", ...args],
        PATIENT,
      );
      output += stdout;
      if (code !== 0) world.say(`drill: exit code ${code}: ${stderr.trim()}`);
      return code === 0;
    };
    return eventually(attempt, { what: `the drill's ${args.join(" ")}`, ...PATIENT });
  };
  const startMs = Date.now();
  await step("restore", recoveryFile, "--advertise-addr", spare.addr);
  await step("bucket", "restore", "--yes");
  world.commands.push({
    action: "drill",
    line: "swarmd bucket restore",
    code: 0,
    output,
    effect: {},
    seen: {},
    startMs,
    endMs: Date.now(),
  });
  const named = namedTimes(world, output);
  // The state may be from a moment at which the project was down.
  if (STORES.every(store => named.has(store))) {
    const all = await eventually(() => readSite(spare), {
      what: "the drill's site works",
      ...PATIENT,
    });
    for (const stores of GROUPS) {
      const contents = Object.fromEntries(stores.map(store => [store, all[store]]));
      world.backups.push({ atMs: named.get(stores[0]) ?? 0, contents, error: "" });
    }
    for (const store of STORES) await askSite(spare, store, String(FOREIGN_RECORD));
  }
  world.say(`drill: ${named.size} volumes were restored`);
  await spare.poweroff();
}

export const DATA_ACTIONS = {
  drain: async user => {
    const { name } = user.chance.pick(user.world.sound);
    await drain(user, name);
    const args = ["node", "update", "--availability", "active", name];
    await insist(() => swarmd(user, args, { [name]: "active" }));
  },
  move: async user => {
    const stores = user.chance.pick(GROUPS);
    const home = (await factsOf(user.world))[`home of ${stores[0]}`];
    const { name } = user.chance.pick(user.world.hosts.filter(host => host.name !== home));
    await swarmd(
      user,
      ["volume", "move", "--yes", user.world.volume(stores[0]), name],
      homes(stores, name),
    );
  },
  backup: user => {
    const { world, chance } = user;
    const [store, startMs] = [chance.pick(STORES), Date.now()];
    return swarmd(user, ["volume", "backup", world.volume(store)], { backup: "new" }, async () => {
      const listed = await world.backupsOf(store);
      return {
        backup: listed.some(({ atMs }) => trueTime(world.jumps, atMs) >= startMs) ? "new" : "old",
      };
    });
  },
  restore: async user => {
    const { world, chance } = user;
    // The command asks the user to make sure that a silent host is off.
    await world.healed;
    const stores = chance.pick(GROUPS);
    const atMs = chance.pick(
      (await listedTimes(user, stores[0])).toSorted((a, b) => b - a).slice(0, 2),
    );
    const names = stores.map(store => world.volume(store)).join(",");
    await restore(user, stores, [names, "--at", timeText(atMs)], trueTime(world.jumps, atMs));
  },
  "replace-host": replaceHost,
  drill,
} satisfies Record<string, (user: User) => Promise<unknown>>;
