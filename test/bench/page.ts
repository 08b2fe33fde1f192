/**
 * Measures the page of `swarmd ui` in a real browser, and what readers of the feed cost a manager. npm
 * run bench -- page [TASKS] [SECONDS]
 */
import { request } from "node:http";
import { sleep } from "../../src/base/clock.ts";
import { realClock } from "../../src/system/real.ts";
import { PageBrowser } from "../support/page-browser.ts";
import { PageCluster } from "../support/page-cluster.ts";
import { loadNow } from "./cluster/machine.ts";
import { quantile } from "./cluster/samples.ts";

const TASKS = Number(process.argv[3] ?? 1_000);
const SECONDS = Number(process.argv[4] ?? 10);
const HOSTS = 20;
const OPENINGS = 9;
const READERS = 10;
const CHANGES_PER_S = 20;
const MS_PER_S = 1_000;
const US_PER_S = 1e6;
const PERCENT = 100;
const never = new AbortController().signal;

/** Opens the page again and again, and prints the time until it shows the hosts. */
async function measureOpening(): Promise<void> {
  const browser = await PageBrowser.open({ hosts: HOSTS, tasks: TASKS });
  const times: number[] = [];
  for (let i = 0; i < OPENINGS; i += 1) {
    const sinceMs = performance.now();
    await browser.page.reload();
    await browser.page.waitForSelector(".map");
    times.push(performance.now() - sinceMs);
  }
  await browser.close();
  const [middle, worst] = [0.5, 1].map(q => quantile(times, q).toFixed(0));
  console.log(`first picture of ${TASKS} tasks: ${middle} / ${worst} ms (middle / worst)`);
}

/** Returns the processor time of this process, in parts of one core, while tasks change. */
async function loadWith(cluster: PageCluster, readers: number): Promise<number> {
  const tasks = [...cluster.rig.store.view.table("tasks").all()];
  const streams = Array.from({ length: readers }, () =>
    request({ socketPath: cluster.socketPath, path: "/swarmd/v1/watch" }, answer => {
      answer.resume();
    }).end(),
  );
  // The snapshots are not part of this.
  await sleep(realClock, MS_PER_S, never);
  const before = process.cpuUsage();
  const sinceMs = performance.now();
  for (let i = 0; i < SECONDS * CHANGES_PER_S; i += 1) {
    const state = i % 2 === 0 ? "failed" : "running";
    cluster.setTask(tasks[Math.floor(i / 2) % tasks.length]?.id ?? "", state);
    await sleep(realClock, MS_PER_S / CHANGES_PER_S, never);
  }
  const { user, system } = process.cpuUsage(before);
  const seconds = (performance.now() - sinceMs) / MS_PER_S;
  for (const stream of streams) stream.destroy();
  return (user + system) / US_PER_S / seconds;
}

async function measureReaders(): Promise<void> {
  const cluster = await PageCluster.start({ hosts: HOSTS, tasks: TASKS });
  await loadWith(cluster, READERS);
  const alone = await loadWith(cluster, 0);
  const read = await loadWith(cluster, READERS);
  await cluster.close();
  const cost = ((read - alone) * PERCENT).toFixed(1);
  const what = `${READERS} open pages while ${CHANGES_PER_S} tasks change in a second`;
  console.log(`${what}: ${cost} % of a core (and the readers' own part)`);
}

console.log(`before: ${loadNow()}`);
await measureOpening();
await measureReaders();
console.log(`after: ${loadNow()}`);
