import { setTimeout as sleep } from "node:timers/promises";
import { MS_PER_S } from "../../src/base/units.ts";
import type { Lab, LabHost } from "../lab/lab.ts";
import { missingIn, untilStandby } from "../support/standbys.ts";
import { loadNow } from "./cluster/machine.ts";
import { createDatabase, inDatabase, LONG, writerOn } from "./standby-databases.ts";

/** Three databases on m2 meet the same event. Their clients are on m1. */
const KINDS = [
  { kind: "standby", data: "standby", labels: [] },
  { kind: "never", data: "standby", labels: ["--label", "swarmd.failover=never"] },
  { kind: "keep", data: "keep", labels: [] },
] as const;
const FIRST_PORT = 5441;
/** A host that stays off is away for longer than any failover takes. */
const AWAY_MS = 120_000;

async function interrupted(stop: Promise<unknown>, forMs: number, start: () => Promise<unknown>) {
  await stop;
  await sleep(forMs);
  await start();
}

const EVENTS: Readonly<
  Record<string, (home: LabHost, others: readonly LabHost[]) => Promise<void>>
> = {
  "its daemon hangs for 45 s": home => interrupted(home.pause(), 45_000, () => home.resume()),
  "the other two daemons stop for 45 s": (_, others) =>
    interrupted(Promise.all(others.map(one => one.stop())), 45_000, () =>
      Promise.all(others.map(one => one.start())),
    ),
  "a reboot of 20 s": home => interrupted(home.shutdown(), 20_000, () => home.poweron()),
  "cut off for 20 s": home => interrupted(home.cut(), 20_000, () => home.heal()),
  "a shutdown for 120 s": home => interrupted(home.shutdown(), AWAY_MS, () => home.poweron()),
  // The last one, because an hour without arming follows.
  "a power cut for 120 s": home => interrupted(home.poweroff(), AWAY_MS, () => home.poweron()),
};

export async function benchEvents(lab: Lab): Promise<void> {
  const [m1, home, m3] = [lab.host("m1"), lab.host("m2"), lab.host("m3")];
  await m1.swarmd(["node", "update", "--availability", "pause", m3.name]);
  const databases = [];
  for (const [i, { kind, data, labels }] of KINDS.entries()) {
    const name = `events-${kind}`;
    await createDatabase(lab, name, data, ...labels, "--publish", `${FIRST_PORT + i}:5432`);
    databases.push({ name, writer: await writerOn(m1, FIRST_PORT + i) });
  }
  await m1.swarmd(["node", "update", "--availability", "active", m3.name]);
  console.log(`longest time without a write / acknowledged writes that are lost\n`);
  console.log(`| event | ${KINDS.map(({ kind }) => kind).join(" | ")} | |\n|---|---|---|---|---|`);
  for (const [title, event] of Object.entries(EVENTS)) {
    if ((await untilStandby(lab, m1, "events-standby")).home.name !== home.name) {
      await m1.swarmd(["volume", "move", "--yes", "events-standby", home.name], LONG);
      await untilStandby(lab, m1, "events-standby");
    }
    const firsts = await Promise.all(databases.map(({ writer }) => writer.next()));
    await event(home, [m1, m3]);
    const cells = databases.map(async ({ name, writer }, i) => {
      await writer.next(Date.now() + 10_000);
      const writes = (await writer.acknowledged()).filter(
        ({ atMs }) => atMs >= (firsts[i]?.atMs ?? 0),
      );
      const gaps = writes.map(({ atMs }, at) => atMs - (writes[at - 1]?.atMs ?? atMs));
      const lost = missingIn(
        await inDatabase(lab, name, "psql", "-Atc", "SELECT n FROM r"),
        writes,
      );
      return `${(Math.max(...gaps) / MS_PER_S).toFixed(0)} s / ${lost.length}`;
    });
    console.log(`| ${title} | ${(await Promise.all(cells)).join(" | ")} | ${loadNow()} |`);
  }
  for (const { writer } of databases) await writer.stop();
  await m1.swarmd(["service", "rm", ...databases.map(({ name }) => name)]);
}
