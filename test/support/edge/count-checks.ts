import { Agent } from "node:http";
import t from "tap";
import { sleep } from "../../../src/base/clock.ts";
import { NO_FRONT } from "../../../src/model/state/edge.ts";
import { realClock } from "../../../src/system/real.ts";
import { eventually, NO_TIMEOUT } from "../eventually.ts";
import { exactly } from "../exactly.ts";
import { answers, echoAt, ProxyRig, visit } from "./proxy-rig.ts";

/** Counts over reloads and restarts. `test/integration/edge-proxy.test.ts` runs this in namespaces of its own. */

const [dir = ""] = process.argv.slice(2);
const [KEPT, FRESH] = ["kept.example.com", "fresh.example.com"];
const shop = await echoAt("shop", 1);
const [REQUESTS_PER_STEP, PACE_MS] = [150, 20];
const agent = new Agent({ keepAlive: true, maxSockets: 1 });
t.setTimeout(NO_TIMEOUT);

let rig = new ProxyRig(dir);
let loads = 0;

async function load(): Promise<void> {
  loads += 1;
  rig.setAccount(`account${loads}`, { front: { ...NO_FRONT, noCertificates: true } });
  for (const name of [KEPT, FRESH]) rig.set(name, "", shop);
  await answers(`http://${KEPT}/.well-known/acme-challenge/a`, `a.account${loads}`);
}

t.test("requests on new and on kept connections are counted within 1 %", async t => {
  await load();
  let [sent, isOver] = [0, false];
  t.teardown(() => {
    isOver = true;
  });
  const statuses = new Set<number>();
  const visiting = (async () => {
    for (; !isOver; sent += 1) {
      await sleep(realClock, PACE_MS);
      const path = `status/${sent % 2 === 0 ? 200 : 500}`;
      statuses.add((await visit(`http://${KEPT}/${path}`, { agent })).status);
      statuses.add((await visit(`http://${FRESH}/${path}`)).status);
    }
  })();
  const moreVisits = (until = sent + REQUESTS_PER_STEP) =>
    eventually(() => sent >= until, { what: "more visits" });
  const restart = async (): Promise<void> => {
    await rig.end();
    await moreVisits();
    rig = new ProxyRig(dir);
    await load();
  };
  await moreVisits();
  const first = await rig.proxy.takeFigures();
  for (const step of [load, restart, restart]) {
    await step();
    await moreVisits();
  }
  isOver = true;
  await visiting;
  const figures = [...first, ...(await rig.proxy.takeFigures())];
  t.strictSame([...statuses], [200, 500]);
  for (const site of [KEPT, FRESH]) {
    const own = figures.filter(({ name }) => name === site);
    for (const [i, expected] of [sent, Math.floor(sent / 2)].entries()) {
      const counted = own.reduce((sum, { values }) => sum + Number(values[i]), 0);
      t.ok(counted <= expected && counted >= 0.99 * expected, `${site}: ${counted} of ${expected}`);
    }
  }
});

t.test("the log has the requests that an old process gets", async t => {
  await visit(`http://${KEPT}/late`, { agent });
  t.match(
    await rig.logged(KEPT, ({ path }) => path === "/late"),
    exactly([{ client: "127.0.0.1", status: 200 }]),
  );
  agent.destroy();
  await rig.end();
});
