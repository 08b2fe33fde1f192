import { SeededRng } from "../../../src/base/rng.ts";
import type { NodeView } from "../../lab/cluster.ts";
import type { LabHost } from "../../lab/lab.ts";
import { bootClone, SICKNESS_NAMES, SICKNESSES, type Sickness } from "../../lab/sickness.ts";
import { Chance } from "../../sim/chance.ts";
import { FAULTS, REQUEST_KINDS, type Trouble } from "../../support/faulty-s3.ts";
import { pause } from "../pause.ts";
import { setClock } from "./clock.ts";
import type { FaultSpan } from "./core/history.ts";
import type { Fault, FaultKind } from "./core/plan.ts";
import { homeFacts } from "./observe.ts";
import { isPromised, standbyOf } from "./standby-audit.ts";
import { NEVER } from "./user.ts";
import { BUCKET_FOLDER, type World } from "./world.ts";

/** Long enough for a failover. */
const FAILOVER_MS = 50_000;
/** A prune is noticed within two rounds. */
const PRUNE_MS = 25_000;
const JUMP_MS = 3 * 3_600_000;
/** `fallocate` leaves the last blocks. */
const FILL = `fallocate -l $(($(stat -f -c '%a * %S' "$1") / 1024 - 4096))K "$1/filler"; ! cat /dev/zero >>"$1/filler"`;

interface Scene {
  readonly world: World;
  readonly chance: Chance;
  readonly leader: string | undefined;
  /** The host that the fault must hit, if any. */
  readonly victim: string | undefined;
  /** Says where the fault is, and resolves when it should end. */
  readonly last: (where: string) => Promise<void>;
}

type Act = (host: LabHost) => Promise<unknown>;

function onHost(
  { world, chance, last, victim }: Scene,
  begin: Act,
  end: Act,
  name = victim,
): Promise<void> {
  const host = world.sound.find(one => one.name === name) ?? chance.pick(world.sound);
  return world.claim(host, async () => {
    await begin(host);
    await last(host.name);
    await end(host);
  });
}

async function inBucket(
  { world, last }: Scene,
  { kind, fault }: Omit<Trouble, "onHit">,
): Promise<void> {
  await world.bucket.during(BUCKET_FOLDER, { kind, fault, onHit: () => undefined }, () =>
    last(`${kind}: ${fault}`),
  );
  if (fault === "time-out") world.bucket.hangUp();
}

function cutPower(scene: Scene): Promise<void> {
  return onHost(
    scene,
    host => host.poweroff({ losesCache: true }),
    host => host.poweron(),
  );
}

async function victimOf(
  world: World,
  kind: FaultKind,
  isLong: boolean,
): Promise<string | undefined> {
  if (isLong) return (await homeFacts(world))["home of postgres"];
  const isOfStandby = kind === "standby-off" || kind === "prune";
  return isOfStandby ? (await standbyOf(world))?.standby.hostname : undefined;
}

/** Half of the time, it hits the leader. */
function sicken(scene: Scene, { cause, cure }: { cause: Act; cure: Act }): Promise<void> {
  return onHost(scene, cause, cure, scene.chance.is(0.5) ? scene.leader : undefined);
}

const BY_SICKNESS = Object.fromEntries(
  SICKNESS_NAMES.map(name => [name, (scene: Scene) => sicken(scene, SICKNESSES[name])]),
) as Record<Sickness, (scene: Scene) => Promise<void>>;

const INJECTIONS: Readonly<Record<FaultKind, (scene: Scene) => Promise<void>>> = {
  ...BY_SICKNESS,
  clone: scene => {
    const { lab, hosts, spare } = scene.world;
    return sicken(scene, {
      cause: async host => {
        await Promise.all(hosts.map(one => lab.unpartition(one.name, spare.name)));
        await bootClone(host, spare);
        // While the original's daemon restarts, only the clone asks for its session.
        await host.stop();
        await host.start();
      },
      cure: () => spare.poweroff(),
    });
  },
  "kill-command": async ({ world, chance }) => {
    const signal = chance.pick(["SIGINT", "SIGKILL"] as const);
    world.say(`FAULT ${signal} to ${world.running.size} commands`);
    for (const child of world.running) child.kill(signal);
  },
  // Its containers keep running.
  "kill-leader": scene =>
    onHost(
      scene,
      host => host.kill(),
      host => host.start(),
      scene.leader,
    ),
  "kill-engine": scene =>
    onHost(
      scene,
      host => host.killEngine(),
      host => host.startEngine(),
    ),
  "power-cut": cutPower,
  "standby-off": cutPower,
  prune: scene =>
    onHost(
      scene,
      host => host.docker(["system", "prune", "--all", "--force"]),
      () => pause(PRUNE_MS, NEVER),
    ),
  "one-link": scene => {
    const { world, leader, victim, chance } = scene;
    const others = world.hosts.filter(({ name }) => name !== victim);
    const { name: peer } = others.find(({ name }) => name === leader) ?? chance.pick(others);
    // The end of the link that is not the leader has no leader, so users avoid it.
    const [near = "", far = ""] = victim === leader ? [peer, victim] : [victim, peer];
    world.healed = onHost(
      { ...scene, last: name => scene.last(`${name} and ${far}`) },
      host => world.lab.partition(host.name, far),
      host => world.lab.unpartition(host.name, far),
      near,
    );
    return world.healed;
  },
  // Visitors and the bucket still reach the host.
  "cut-off": scene => {
    const { lab, hosts } = scene.world;
    const links =
      (change: "partition" | "unpartition"): Act =>
      host =>
        Promise.all(hosts.filter(one => one !== host).map(one => lab[change](host.name, one.name)));
    scene.world.healed = onHost(scene, links("partition"), links("unpartition"));
    return scene.world.healed;
  },
  "full-disk": scene =>
    onHost(
      scene,
      host => host.exec(["sh", "-c", FILL, "sh", host.paths.docker]),
      host => host.exec(["rm", `${host.paths.docker}/filler`]),
    ),
  // As providers answer at the limit of an account.
  "full-bucket": scene => inBucket(scene, { kind: "PUT", fault: "403" }),
  "bucket-fails": scene =>
    inBucket(scene, { kind: scene.chance.pick(REQUEST_KINDS), fault: scene.chance.pick(FAULTS) }),
  "clock-jump": async scene => {
    const { world, chance, leader } = scene;
    const jump = {
      byMs: chance.pick([JUMP_MS, -JUMP_MS]),
      startMs: Date.now(),
      endMs: Date.now() + JUMP_MS / 2,
    };
    world.jumps.push(jump);
    const last = (name: string) => scene.last(`${name}, by ${jump.byMs} ms`);
    await onHost(
      { ...scene, last },
      host => setClock(host, jump.byMs),
      host => setClock(host, 0),
      chance.is(0.5) ? leader : undefined,
    );
    jump.endMs = Date.now();
  },
};

/** Call it at the start of the round. Returns when the fault is over. */
export async function inject(
  world: World,
  { kind, afterMs, forMs, seed }: Fault,
  nodes: readonly NodeView[],
): Promise<FaultSpan> {
  const leader = nodes.find(node => node.ManagerStatus?.Leader)?.Description?.Hostname;
  const isLoss = world.hasStandby && (kind === "power-cut" || kind === "cut-off");
  const isLong = isLoss || kind === "one-link";
  const victim = await victimOf(world, kind, isLong);
  await pause(afterMs, NEVER);
  // A user may be replacing the manager that is asked.
  const wasPromised = isLoss && (await isPromised(world).catch(() => false));
  const startMs = Date.now();
  let hit = "";
  const last = async (where: string): Promise<void> => {
    hit = where;
    world.say(`FAULT ${kind}: ${where}`);
    await pause(isLong ? forMs + FAILOVER_MS : forMs, NEVER);
    world.say(`FAULT ${kind} ends`);
  };
  await INJECTIONS[kind]({ world, chance: new Chance(new SeededRng(seed)), leader, victim, last });
  return { startMs, endMs: Date.now(), wasPromised, where: hit };
}
