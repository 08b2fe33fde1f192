import { cp } from "node:fs/promises";
import { join } from "node:path";
import { sleep } from "../../../src/base/clock.ts";
import { MS_PER_S } from "../../../src/base/units.ts";
import { realClock } from "../../../src/system/real.ts";
import type { Lab } from "../../lab/lab.ts";
import { hostScope } from "../../lab/plan.ts";
import { buildSwarmd } from "../../support/build.ts";
import { besideVisitor, compose, prepareCluster, type Side, visit } from "../../support/django.ts";
import { eventually } from "../../support/eventually.ts";
import { summary } from "../cluster/report.ts";
import { sidesOf, writePeerOverride } from "../guestbook-lab.ts";

/** Measures how soon a site is back after its server's restart, in turns with docker compose. */

const VISIT_EVERY_MS = 100;
const PAGE_LIMIT_MS = 120_000;
/** A container that ends sooner after its start would count as crashed. */
const SETTLING_MS = 10_000;

interface Restart {
  readonly name: string;
  readonly stop: (side: Side, hasDaemon: boolean) => Promise<void>;
  readonly start: (side: Side, hasDaemon: boolean) => Promise<void>;
}

const RESTARTS: readonly Restart[] = [
  {
    name: "a reboot",
    stop: async ({ server }, hasDaemon) => {
      if (hasDaemon) return server.shutdown();
      await server.stopEngine();
      await server.poweroff();
    },
    start: ({ server }, hasDaemon) => server.poweron({ hasDaemon }),
  },
  {
    name: "a restart of the Engine",
    stop: ({ server }) => server.stopEngine(),
    start: ({ server }) => server.startEngine(),
  },
];

/** Deploys the project on both hosts of a new lab. The second one then has only its Engine. */
async function deploySites(lab: Lab): Promise<readonly [own: Side, peer: Side]> {
  await prepareCluster(lab);
  const [own, peer] = sidesOf(lab);
  await peer.server.stop();
  for (const { dir } of [own, peer])
    await cp(join(import.meta.dirname, "compose.yaml"), join(dir, "compose.yaml"));
  await writePeerOverride(peer, "web", []);
  await Promise.all([compose(own, ["up"]), compose(peer, ["up", "-d"])]);
  return [own, peer];
}

export async function measureSites(lab: Lab, rounds: number): Promise<ReadonlyMap<string, string>> {
  await lab.up({ managers: 1, workers: 1, swarmdBin: await buildSwarmd() });
  const [own, peer] = await deploySites(lab);
  const figures = new Map<string, string>();
  for (const { name, stop, start } of RESTARTS) {
    const seconds = new Map([own, peer].map(side => [side, [] as number[]]));
    for (let round = 0; round < rounds; round += 1) {
      await sleep(realClock, SETTLING_MS);
      for (const [side, all] of seconds) {
        await stop(side, side === own);
        all.push(await secondsUntilPage(lab, side, () => start(side, side === own)));
      }
    }
    const texts = [...seconds].map(([side, all]) => `${side.name} ${summary(all)}`);
    figures.set(`seconds from the start until the page, in ${name}`, texts.join(", "));
  }
  return figures;
}

function secondsUntilPage(
  lab: Lab,
  { name, server }: Side,
  start: () => Promise<void>,
): Promise<number> {
  const request = () => visit(`/run/netns/${hostScope(lab.dir, server.name)}`);
  const startMs = Date.now();
  return besideVisitor(request, VISIT_EVERY_MS, async visits => {
    await start();
    const page = await eventually(() => visits.find(({ status }) => status === 200), {
      what: `the page of ${name}`,
      timeoutMs: PAGE_LIMIT_MS,
    });
    return (page.endMs - startMs) / MS_PER_S;
  });
}
