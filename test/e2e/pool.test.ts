import t from "tap";
import {
  httpGet,
  labUnavailable,
  must,
  nodeOf,
  runningOf,
  startLab,
  swarmd,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { requestsDuring } from "../support/load.ts";

/** Tests that replicas follow a load and move to a new host, while clients notice nothing. */

const PORT = 8080;
const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("hosts as one pool", { skip }, async t => {
  const lab = await startLab(t, "pool", { managers: 1, workers: 1 });
  const m1 = lab.host("m1");
  const urls = [`http://${m1.addr}:${PORT}/cgi-bin/index.cgi`];
  const create = (name: string, ...args: string[]): Promise<string> =>
    must(m1, "service", "create", "--detach", "--name", name, ...args);
  const scale = (...labels: string[]): string[] =>
    labels.flatMap(label => ["--label", `swarmd.scale${label}`]);
  await must(m1, "node", "update", "--availability", "pause", "w1");
  await create(
    "web",
    ...["--replicas", "2", "-p", `${PORT}:80`, "--reserve-cpu", "0.001"],
    ...["--label", "swarmd.ready=tcp://:80", ...scale("=2..4", ".cpu=50"), "swarmd/web:1"],
  );
  await create(
    "queue",
    ...scale("=1..2", ".metric=http://:80/length", ".metric.target=10"),
    ...["--entrypoint", "sh", "swarmd/web:1", "-c", "echo 25 >/www/length; exec web"],
  );
  await untilRunning(m1, "web", 2);
  await until("the published port", async () => (await httpGet(lab, urls[0] ?? "")).code === 0);

  const load = await requestsDuring(lab, urls, async () => {
    await untilRunning(m1, "web", 4);
    await untilRunning(m1, "queue", 2);
    const { stderr } = await swarmd(m1, ["ps", "web", "queue"]);
    t.match(stderr, /web: 4 of 2\.\.4: CPU at \d+ %.*target 50 %/);
    t.match(stderr, /queue: 2 of 1\.\.2: metric at 25/);
    const docker = ["docker", "-H", `unix://${m1.socketPath}`];
    const update = await m1.exec([
      ...docker,
      "service",
      "update",
      "--replicas=3",
      "--quiet",
      "web",
    ]);
    t.match(update, "web", "Docker's client does not wait for a number that never comes");
    await must(m1, "node", "update", "--availability", "active", "w1");
    const moved = await must(m1, "service", "rebalance", "--yes", "web");
    t.equal(moved.match(/has left m1/g)?.length, 2, moved);
  });
  t.strictSame(load.errors, []);
  const { ID } = await nodeOf(m1, "w1");
  t.equal((await runningOf(m1, "web")).filter(({ NodeID }) => NodeID === ID).length, 2);
  t.match(await must(m1, "service", "rebalance", "web"), "No task needs to move");
});
