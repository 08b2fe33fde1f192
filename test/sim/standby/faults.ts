import { RngIdSource } from "../../../src/base/ids.ts";
import { never } from "../service-calls.ts";
import { type Server, type Surroundings, VOLUME } from "./server.ts";

type Undo = () => void;
export type Fault = (server: Server, all: Surroundings) => Undo | Promise<Undo>;

const NOTHING: Undo = () => undefined;

function cutOff(inward: boolean, outward: boolean, share = 1): Fault {
  return ({ host }, { cluster: { managers, network }, chance }) => {
    const others = managers.filter(one => one !== host && chance.is(share));
    const cuts = others.flatMap(({ id }) => [
      inward ? network.cut(id, host.id) : NOTHING,
      outward ? network.cut(host.id, id) : NOTHING,
    ]);
    return () => cuts.map(undo => undo());
  };
}

function slow(field: "orderDelayMs" | "nftDelayMs"): Fault {
  return (server, { chance }) => {
    const usual = Math.min(server[field], 50);
    server[field] = chance.logUniform(2_000, 60_000);
    return () => Object.assign(server, { [field]: usual });
  };
}

function switchOff(server: Server): Undo {
  server.isOn = false;
  server.host.crash("power");
  server.engine.crash();
  return () => {
    server.isOn = true;
    server.engine.setReachable(true);
    server.host.start();
  };
}

/** Each happens to one server, and lasts until it is undone. */
export const FAULTS = {
  "power-cut": server => {
    server.disk.epoch += 1;
    return switchOff(server);
  },
  shutdown: async (server, { cluster, chance }) => {
    // With live-restore, the containers outlive their Engine.
    if (chance.is(0.75)) server.engine.crash();
    else server.engine.setReachable(false);
    await cluster.world.sleep(chance.float(0, 3_000));
    await Promise.race([server.prepareStop("shutdown"), cluster.world.sleep(90_000)]);
    await cluster.world.sleep(chance.float(0, 2_000));
    return switchOff(server);
  },
  kill: server => {
    server.host.crash("kill");
    return () => server.isOn && server.host.start();
  },
  restart: async (server, { cluster }) => {
    await Promise.race([server.prepareStop("restart"), cluster.world.sleep(20_000)]);
    server.host.crash("kill");
    return () => server.isOn && server.host.start();
  },
  freeze: ({ host: { process } }) => {
    process?.pause();
    return () => process?.resume();
  },
  "cut-off": cutOff(true, true),
  deaf: cutOff(true, false),
  mute: cutOff(false, true),
  "some-links": cutOff(true, true, 0.5),
  // To the leader, or from the leader to any other manager. In one direction or in both.
  "one-link": ({ host }, { cluster: { managers, network, leader }, chance }) => {
    const { id } =
      leader && leader !== host ? leader : chance.pick(managers.filter(one => one !== host));
    const directions = chance.pick([[true], [false], [true, false]]);
    const cuts = directions.map(isOut =>
      isOut ? network.cut(host.id, id) : network.cut(id, host.id),
    );
    return () => cuts.map(undo => undo());
  },
  "slow-link": ({ host }, { cluster: { managers, network }, chance }) =>
    network.slow(chance.pick(managers).id, host.id, chance.logUniform(200, 10_000)),
  "slow-disk": ({ disk }, { chance }) => {
    disk.slowestMs = chance.logUniform(5_000, 60_000);
    return () => Object.assign(disk, { slowestMs: 1_000 });
  },
  "late-orders": slow("orderDelayMs"),
  "late-nft": slow("nftDelayMs"),
  "task-exit": ({ engine, containers }) => {
    for (const { id } of containers) engine.exitTask(id, 1);
    return NOTHING;
  },
  "clock-jump": ({ host: { process } }, { chance }) => {
    const byMs = chance.pick([-1, 1]) * 3 * 3_600_000;
    if (process !== null) process.skewMs += byMs;
    return () => process && Object.assign(process, { skewMs: process.skewMs - byMs });
  },
  move: async (_, { cluster, chance }) => {
    const { leader, trace } = cluster;
    const [row] = leader?.manager?.store.view.table("standbys").all() ?? [];
    if (leader === null || !row?.copy) return NOTHING;
    const id = new RngIdSource(chance.rng).newId();
    const args = { id, node: row.homeId, name: VOLUME, to: row.copy.nodeId, isPlan: false };
    await cluster
      .ask(leader, manager => manager.control.call("volume.move", args, never()))
      .catch((error: unknown) => trace.note(`  the move is refused: ${error}`));
    return NOTHING;
  },
} satisfies Readonly<Record<string, Fault>>;

export type FaultName = keyof typeof FAULTS;
