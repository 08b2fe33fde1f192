import { SeededRng } from "../../../src/base/rng.ts";
import type { Span } from "../../chaos/project/core/history.ts";
import type { Fault, FaultKind } from "../../chaos/project/core/plan.ts";
import { Chance } from "../chance.ts";
import { REQUEST_KINDS, type RequestKind } from "./bucket.ts";
import type { Machine } from "./machine.ts";
import type { Scene } from "./scene.ts";

/** More than twice as long as a run that keeps the rules, so a time shows whether its clock had jumped. */
const JUMP_MS = 3 * 3_600_000;

/** The true time of one that a daemon has named. */
export function trueTime({ clock }: Scene, namedMs: number): number {
  return namedMs - Math.round((namedMs - clock.nowMs()) / JUMP_MS) * JUMP_MS;
}

type Undo = () => void;
/** Returns null if the fault does not last. */
type Injection = (scene: Scene, chance: Chance) => Undo | null;

/** @param leaderShare - how often the leader is taken in place of a random machine. */
function onMachine(begin: (machine: Machine, scene: Scene) => Undo, leaderShare = 0): Injection {
  return (scene, chance) => {
    const leader = scene.sound.find(({ host }) => host === scene.cluster.leader);
    const machine = (chance.is(leaderShare) && leader) || chance.pick(scene.sound);
    scene.say(`  on ${machine.name}${machine === leader ? ", the leader" : ""}`);
    machine.isClaimed = true;
    const undo = begin(machine, scene);
    return () => {
      undo();
      machine.isClaimed = false;
    };
  };
}

function refuse(scene: Scene, kind: RequestKind): Undo {
  scene.say(`  the bucket refuses ${kind}`);
  scene.bucket.refuses = kind;
  return () => {
    scene.bucket.refuses = null;
  };
}

const INJECTIONS: Readonly<Partial<Record<FaultKind, Injection>>> = {
  "kill-command": ({ running }, chance) => {
    for (const kill of running) kill(chance.pick(["SIGINT", "SIGKILL"]));
    return null;
  },
  "kill-leader": onMachine(({ host }) => {
    host.crash("kill");
    return () => host.start();
  }, 1),
  "kill-engine": onMachine(({ engine }) => {
    engine.crash();
    return () => engine.setReachable(true);
  }),
  "power-cut": onMachine(machine => {
    machine.powerOff();
    return () => machine.powerOn();
  }),
  // Visitors and the bucket still reach it.
  "cut-off": onMachine(({ host }, { cluster: { managers, network } }) => {
    const cuts = managers
      .filter(one => one !== host)
      .flatMap(({ id }) => [network.cut(id, host.id), network.cut(host.id, id)]);
    return () => {
      for (const undo of cuts) undo();
    };
  }),
  "full-disk": onMachine(({ volumes }) => {
    volumes.isFull = true;
    return () => {
      volumes.isFull = false;
    };
  }),
  "full-bucket": scene => refuse(scene, "PUT"),
  "bucket-fails": (scene, chance) => refuse(scene, chance.pick(REQUEST_KINDS)),
  "clock-jump": (scene, chance) =>
    onMachine(machine => {
      const byMs = chance.pick([JUMP_MS, -JUMP_MS]);
      scene.say(`  by ${byMs} ms`);
      machine.setClock(byMs);
      return () => machine.setClock(0);
    }, 0.5)(scene, chance),
};

/** Call it at the start of the round. Returns when the fault is over. */
export async function inject(scene: Scene, { kind, afterMs, forMs, seed }: Fault): Promise<Span> {
  await scene.sleep(afterMs);
  // A command that is killed ends at this very moment, and has still met the fault.
  const startMs = scene.clock.nowMs() - 1;
  scene.say(`FAULT ${kind}`);
  const injection = INJECTIONS[kind];
  if (injection === undefined) throw new Error(`the fault ${kind} is not simulated`);
  const undo = injection(scene, new Chance(new SeededRng(seed)));
  if (undo !== null) {
    await scene.sleep(forMs);
    scene.say(`FAULT ${kind} ends`);
    undo();
  }
  return { startMs, endMs: scene.clock.nowMs() };
}
