import { mayHaveChanged } from "../../chaos/project/core/check-commands.ts";
import { type Command, STORES, type Store } from "../../chaos/project/core/history.ts";
import type { Action, UndoAction } from "../../chaos/project/core/plan.ts";
import { UNDOING, type Undoer } from "../../chaos/project/core/undo-actions.ts";
import { listedTimes } from "./backups.ts";
import { trueTime } from "./faults.ts";
import { FORKING } from "./forks.ts";
import { ABSENT, factsOf } from "./observe.ts";
import { DATABASES, type Edits, GROUPS, MOUNTS, volumeOf } from "./shop.ts";
import type { User } from "./user.ts";

const ANY_RELEASE = Object.fromEntries(
  ["version", "served", "token", "database", "mount", "cache", "replicas"].map(name => [
    name,
    null,
  ]),
);

/** Deploys a new version of this kind. The user takes back edits that have failed. */
export async function deploy(
  user: User,
  kind = "good",
  edits: Partial<Edits> = {},
): Promise<Command> {
  const { checkout, chance } = user;
  const [earlier, version] = [checkout.edits, `${kind}-${chance.rng.uint32()}`];
  checkout.edits = { ...earlier, ...edits, version };
  const orphans = edits.database && chance.is(0.3) ? "" : " --remove-orphans";
  const up = () =>
    user.compose(`${chance.pick(["up", "up -d --wait"])}${orphans}`, {
      ...checkout.edits,
      served: version,
      replicas: null,
    });
  let command = await up();
  // As CI repeats a job.
  if (command.code !== 0 && chance.is(0.5)) command = await up();
  if (command.code !== 0) checkout.edits = earlier;
  return command;
}

function another({ chance }: User, all: readonly string[], present: string | undefined): string {
  return chance.pick(all.filter(one => one !== present));
}

function homes(stores: readonly Store[], host: string | null): Command["effect"] {
  return Object.fromEntries(stores.map(store => [`home of ${store}`, host]));
}

/** `listedMs` counts if the command is cut off before it names a time. */
async function restore(
  user: User,
  stores: readonly Store[],
  words: string,
  listedMs = 0,
): Promise<void> {
  const command = await user.run(`volume restore --yes ${words}`, homes(stores, null));
  if (!mayHaveChanged(command)) return;
  const [, named] = / as it was at (\S+ \S+)/.exec(command.output) ?? [];
  const toMs = trueTime(user.scene, named === undefined ? listedMs : Date.parse(named));
  const endMs = command.code === 0 ? command.endMs : Number.POSITIVE_INFINITY;
  user.scene.restores.push({ stores, toMs, startMs: command.startMs, endMs });
}

/** Runs the command that `status` suggests, if it is a restore. Returns whether it was. */
export async function restoreAsAdvised(user: User, advice: string): Promise<boolean> {
  for (const stores of GROUPS) {
    const store = stores.find(one => advice === `swarmd volume restore ${volumeOf(one)}`);
    if (store === undefined) continue;
    await restore(user, stores, volumeOf(store), (await listedTimes(user.scene, store))[0]);
    return true;
  }
  return false;
}

function drain(user: User, name: string): Promise<Command> {
  return user.run(`node drain --yes --wait --move-data --timeout 90s ${name}`, {
    ...homes(STORES, null),
    [name]: "drain",
  });
}

/** A server is lost, with or without a warning. Another one of its name joins. */
async function replaceHost(user: User): Promise<void> {
  const { scene, chance } = user;
  const machine = chance.pick(scene.sound);
  const { name } = machine;
  machine.isClaimed = true;
  if (chance.is(0.5)) await drain(user, name);
  machine.powerOff();
  await scene.eventually(async () => {
    const down = (await scene.problems()).find(({ text }) => text === `Host ${name} is down`);
    if (down === undefined) throw new Error(`status does not say that ${name} is down`);
    if (await restoreAsAdvised(user, down.command)) throw new Error(`volumes wait for ${name}`);
  });
  await user.insist(() => user.run(`node demote ${name}`));
  await user.insist(() => user.run(`node rm --force ${name}`, { [name]: null }), /not found/);
  await scene.replace(machine);
}

/** The cluster cannot tell a host that is cut off from one that is off, so the user must. */
async function healed({ scene }: User): Promise<void> {
  const on = scene.machines.filter(({ isOn }) => isOn);
  const isCutOff = (): boolean => on.some(a => on.some(b => a.isOn && b.isOn && !a.reaches(b)));
  while (isCutOff()) await scene.sleep(1_000);
}

function undoerOf(user: User): Undoer {
  const { scene } = user;
  return {
    compose: (words, effect) => user.compose(words, effect),
    deploy: kind => deploy(user, kind),
    setCache: cache => {
      user.checkout.edits = { ...user.checkout.edits, cache };
    },
    runCron: () => user.run("cron run shop_report"),
    insist: step => user.insist(step),
    versions: async () => {
      const { version, cache } = factsOf(scene);
      return version && cache ? { version, cache } : {};
    },
    healed: () => healed(user),
    trueTime: atMs => trueTime(scene, atMs),
    restores: scene.restores,
  };
}

function undoing(action: UndoAction): (user: User) => Promise<unknown> {
  return user => UNDOING[action](undoerOf(user));
}

/** A drill needs a second cluster, which only the lab has. */
export const ACTIONS: Readonly<Record<Exclude<Action, "drill">, (user: User) => Promise<unknown>>> =
  {
    deploy: user => deploy(user),
    "deploy-broken": user => deploy(user, `broken-exit-${user.chance.int(0, 1)}`),
    "deploy-slow": user => deploy(user, "slow"),
    rename: user =>
      deploy(user, "good", { database: another(user, DATABASES, user.checkout.edits.database) }),
    "change-mounts": user =>
      deploy(user, "good", { mount: another(user, MOUNTS, user.checkout.edits.mount) }),
    "change-secret": user => {
      const input = `secret-${user.chance.rng.uint32()}`;
      if (user.chance.is(0.5)) return deploy(user, "good", { token: input });
      return user.run("secret update password -", { password: input }, { input });
    },
    rollback: user => user.run("stack rollback shop", ANY_RELEASE),
    run: user => user.compose("run -d notes sleep 2"),
    "down-up": async user => {
      await user.compose("down --remove-orphans", {
        ...ANY_RELEASE,
        version: ABSENT,
        database: ABSENT,
      });
      await user.insist(async () => {
        const command = await deploy(user);
        if (command.code !== 0) await healed(user);
        // A host may have been replaced while no service needed its volumes.
        for (const { kind, command: advice } of command.code === 0
          ? []
          : await user.scene.problems()) {
          if (kind === "tasks") await restoreAsAdvised(user, advice);
        }
        return command;
      });
    },
    scale: user => {
      const replicas = String(user.chance.int(1, 3));
      return user.run(`scale shop_web=${replicas}`, { replicas });
    },
    drain: async user => {
      const { name } = user.chance.pick(user.scene.sound);
      await drain(user, name);
      await user.insist(() =>
        user.run(`node update --availability active ${name}`, { [name]: "active" }),
      );
    },
    move: user => {
      const [stores, hosts] = [
        user.chance.pick(GROUPS),
        user.scene.machines.map(({ name }) => name),
      ];
      const to = another(user, hosts, factsOf(user.scene)[`home of ${stores[0]}`]);
      return user.run(`volume move --yes ${volumeOf(stores[0])} ${to}`, homes(stores, to));
    },
    backup: user => {
      const { scene, chance } = user;
      const [store, startMs] = [chance.pick(STORES), scene.clock.nowMs()];
      const isNew = (atMs: number): boolean => trueTime(scene, atMs) >= startMs;
      const ask = async () => ({
        backup: (await listedTimes(scene, store)).some(isNew) ? "new" : "old",
      });
      return user.run(`volume backup ${volumeOf(store)}`, { backup: "new" }, { ask });
    },
    restore: async user => {
      await healed(user);
      const stores = user.chance.pick(GROUPS);
      const atMs = user.chance.pick((await listedTimes(user.scene, stores[0])).slice(0, 2));
      const time = `${new Date(atMs).toISOString().slice(0, 19)}Z`;
      await restore(user, stores, `${stores.map(volumeOf).join()} --at ${time}`, atMs);
    },
    "replace-host": replaceHost,
    ...FORKING,
    undo: undoing("undo"),
    "undo-twice": undoing("undo-twice"),
    "undo-again": undoing("undo-again"),
    "undo-failures": undoing("undo-failures"),
    "undo-beside-jobs": undoing("undo-beside-jobs"),
    "undo-added-volume": undoing("undo-added-volume"),
    "undo-removed-volume": undoing("undo-removed-volume"),
    "restore-project": undoing("restore-project"),
    "restore-stopped": undoing("restore-stopped"),
  };
