import { join } from "node:path";
import { sleep } from "../../../src/base/clock.ts";
import { realClock } from "../../../src/system/real.ts";
import type { Lab, LabHost } from "../../lab/lab.ts";
import { type Attempt, attemptsDuring, connectTo, failed, lookUp } from "../../support/attempts.ts";
import { buildSwarmd } from "../../support/build.ts";
import { untilRunning } from "../../support/e2e.ts";
import { buildRelease, RELEASES } from "../../support/releases.ts";
import { resolverOf } from "./names.ts";
import { enter, placeOf } from "./places.ts";

/** Measures what clients notice when a daemon restarts or an Engine stops. */

const PORT = 8_080;
/** The stand-in ends within this time after the daemon's start. */
const AFTER_START_MS = 4_000;
/** Until the tasks of the stopped Engine have been given up. */
const AFTER_ENGINE_MS = 18_000;

/** The cluster begins with the last release. `dir` is an empty folder for its build. */
export async function measureRestarts(
  lab: Lab,
  dir: string,
  rounds: number,
): Promise<ReadonlyMap<string, string>> {
  const [present, last] = [await buildSwarmd(), RELEASES.at(-1)];
  if (last === undefined) throw new Error("there is no release to upgrade from");
  process.env["SWARMD_BIN"] = await buildRelease(last, join(dir, "release"));
  await lab.up({ managers: 1, workers: 1, mode: "cluster", swarmdBin: present });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  await m1.swarmd(["network", "create", "--opt", "encrypted", "bench"]);
  await m1.swarmd([
    ...["service", "create", "--name", "web", "--mode", "global", "--network", "bench"],
    ...["--publish", `${PORT}:80`, "swarmd/web:1"],
  ]);
  process.env["SWARMD_BIN"] = present;
  const figures = new Map([
    [`upgrade from ${last.name}`, await lookUps([w1, m1], "stop", 1)],
    ["restart of a worker", await lookUps([w1], "stop", rounds)],
    ["restart of the leader", await lookUps([m1], "stop", rounds)],
    ["crash of a worker", await lookUps([w1], "kill", rounds)],
  ]);
  for (let round = 1; round <= rounds; round += 1)
    figures.set(`stop ${round} of an Engine`, await connections(m1, w1));
  return figures;
}

async function lookUps(
  hosts: readonly LabHost[],
  end: "stop" | "kill",
  rounds: number,
): Promise<string> {
  const all: Attempt[] = [];
  for (const host of hosts) {
    const place = await placeOf(host, "web");
    const restart = async (): Promise<void> => {
      for (let round = 0; round < rounds; round += 1) {
        await host[end]();
        await host.start();
        await sleep(realClock, AFTER_START_MS);
      }
    };
    const question = lookUp(await resolverOf(place), "web");
    all.push(...(await attemptsDuring(enter(place, [process.execPath]), question, restart)));
  }
  const slowestMs = Math.max(...all.map(({ tookMs }) => tookMs));
  return `${failed(all).length} of ${all.length} look-ups failed, the slowest took ${slowestMs} ms`;
}

async function connections(client: LabHost, stopped: LabHost): Promise<string> {
  const times = { signalMs: 0, exitMs: 0 };
  const node = client.execCommand([process.execPath]);
  const all = await attemptsDuring(node, connectTo(client.addr, PORT), async () => {
    times.signalMs = Date.now();
    await stopped.stopEngine();
    times.exitMs = Date.now();
    await sleep(realClock, AFTER_ENGINE_MS);
  });
  await stopped.startEngine();
  await untilRunning(client, "web", 2);
  const lastMs = Math.max(times.signalMs, ...failed(all).map(({ atMs }) => atMs));
  return (
    `${failed(all).length} of ${all.length} connections failed, until ${lastMs - times.signalMs} ms ` +
    `after the signal; the Engine exited after ${times.exitMs - times.signalMs} ms`
  );
}
