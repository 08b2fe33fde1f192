import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import t, { type Test } from "tap";
import { untilRunning } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import type { ProcessHost } from "./host.ts";
import { startProcessLab } from "./test-lab.ts";

/**
 * Walks the first hour of a new user: each command once stopped, misled or annoyed one. The page has
 * its own test (page.test.ts).
 */

const PROGRAM = resolve(import.meta.dirname, "../../dist/swarmd.js");
const APP = "swarmd/app:1";
/** Containers that are processes have no other network. */
const HOST_NETWORK = "networks: {default: {name: host, external: true}}";
const NOWHERE = ["--constraint", "node.labels.disk==ssd"];
t.setTimeout(NO_TIMEOUT);

interface Expected {
  readonly code?: number;
  /** Texts of the output, and of the errors if the command fails. */
  readonly says: readonly (string | RegExp)[];
  readonly never?: string | RegExp;
}

t.test("the first hour", async t => {
  const lab = await startProcessLab(t, "first-hour", { managers: 1, workers: 1, mode: "cluster" });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  const folder = mkdtempSync(join(tmpdir(), "first-hour-"));
  t.teardown(() => rmSync(folder, { recursive: true }));

  async function told(
    t: Test,
    host: ProcessHost,
    args: readonly string[],
    { code = 0, says, never }: Expected,
  ): Promise<void> {
    const ran = await host.trySwarmd(args, { cwd: folder });
    const text = `${ran.stdout}${ran.stderr}`;
    const title = `swarmd ${args.join(" ")}`;
    t.equal(ran.code, code, `exit code of: ${title}\n${text}`);
    for (const one of says) t.match(text, one, title);
    if (never !== undefined) t.notMatch(text, never, title);
  }

  await t.test("a wait says why it waits, and ends", async t => {
    const reason = "none of them has node.labels.disk==ssd";
    const timeout = ["--timeout", "2s"];
    const args = ["service", "create", "--name", "db", ...timeout, ...NOWHERE, APP];
    await told(t, m1, args, { code: 1, says: ["0 out of 1 tasks", reason, "swarmd ps db"] });
    await told(t, m1, ["ps"], {
      says: [/^\w+ +db\.1 .*none of them has node\.labels\.disk==ssd/m],
    });
    await told(t, m1, ["top", "--once"], { says: [/^db +replicated +0\/1 .*disk==ssd$/m] });
    await told(t, m1, ["events", "--since", "nonsense"], { code: 2, says: ["nonsense"] });
    await m1.swarmd(["service", "rm", "db"]);
  });

  await t.test("everyday commands need no word before them", async t => {
    await m1.swarmd(["service", "create", "-d", "--name", "web", "--replicas", "3", APP]);
    await untilRunning(m1, "web", 3);
    await told(t, m1, ["scale", "web=1"], { says: ["web scaled to 1", "1 out of 1 tasks"] });
    await told(t, m1, ["logs", "web"], { says: ["app v1 starts"] });
    const [task] = await untilRunning(m1, "web", 1);
    await told(t, m1, ["logs", `web.${task?.Slot}`], { says: ["app v1 starts"] });
    await told(t, m1, ["logs", "web.9"], { code: 1, says: ["no such task", "swarmd ps"] });
    await told(t, m1, ["ps", "--format", "{{.Name}}"], { says: [/^web\.\d$/m], never: "\\_" });
    await told(t, m1, ["ps", "--format", "{{.Nmae}}"], {
      code: 2,
      says: ["there is no field .Nmae"],
    });
    await told(t, m1, ["node", "ls", "--json"], { says: [/"Self":true/], never: " *" });
    await told(t, m1, ["help", "service", "scale"], { says: ["Usage: swarmd service scale"] });
  });

  await t.test("a broken version names the replica, its host and the cause", async t => {
    const says = [/^web: update paused: web\.\d on [mw]1: /m, "swarmd service rollback web"];
    const update = ["service", "update", "--update-monitor", "500ms", "--image"];
    const never = /of task \w{25}/;
    await told(t, m1, [...update, "swarmd/nope:1", "web"], { code: 1, says, never });
    const logs = "swarmd logs web";
    await told(t, m1, [...update, "swarmd/app:fail", "web"], {
      code: 1,
      says: [...says, logs],
      never,
    });
    await m1.swarmd(["service", "rm", "web"]);
  });

  await t.test("a stack is found, and its parts are named", async t => {
    const after = "depends_on: {migrate: {condition: service_completed_successfully}}";
    const job = "command: 'false', deploy: {labels: {swarmd.cron: '0 3 * * *'}}";
    const services = [
      `migrate: {image: '${APP}', command: 'true'}`,
      `api: {image: '${APP}', ${after}}`,
      `nightly: {image: '${APP}', ${job}}`,
    ];
    await told(t, m1, ["stack", "deploy", "shop"], { code: 1, says: ["has no compose.yaml"] });
    writeFileSync(
      join(folder, "compose.yml"),
      `services: {${services.join(", ")}}\n${HOST_NETWORK}`,
    );
    const says = ["Using compose.yml", "shop_api: overall progress: 1 out of 1 tasks"];
    await told(t, m1, ["stack", "deploy", "-d=false", "shop"], { says });
    // A service on a schedule is a job without a word about it.
    await told(t, m1, ["cron", "run", "shop_nightly"], { says: ["shop_nightly"] });
    await told(t, m1, ["service", "ls"], { says: [/shop_nightly +replicated job/] });
    await told(t, m1, ["cron", "--help"], { says: ["--label swarmd.cron="] });
    await told(t, m1, ["stack", "rm", "-d=false", "shop"], { says: ["Removing service shop_api"] });
  });

  await t.test("a node is drained in one command", async t => {
    await m1.swarmd(["service", "create", "-d", "--name", "web", "--replicas", "2", APP]);
    await untilRunning(m1, "web", 2);
    await told(t, m1, ["node", "drain", "--wait", "w1"], { says: ["w1 no longer runs any tasks"] });
    await m1.swarmd(["node", "update", "--availability", "active", "w1"]);
  });

  await t.test("a worker names the managers", async t => {
    const says = ["not a swarm manager", `Managers: ${m1.addr}`];
    for (const args of [["exec", "web.1", "sh"], ["ps"], ["ui", "--port", "0"]]) {
      await told(t, w1, args, { code: 1, says });
    }
    await told(t, m1, ["exec", "web.9", "sh"], { code: 1, says: ["web.9", "swarmd ps"] });
  });

  await t.test("a real bash completes names", t => {
    const program = `swarmd() { '${process.execPath}' '${PROGRAM}' "$@"; }`;
    const ask = "COMP_WORDS=(swarmd logs w); COMP_CWORD=2; _swarmd; echo $COMPREPLY";
    const script = `${program}\nsource <(swarmd completion bash)\n${ask}`;
    const env = { ...process.env, SWARMD_HOST: `unix://${m1.socketPath}` };
    t.equal(spawnSync("bash", ["-c", script], { env }).stdout.toString(), "web\n");
    t.end();
  });

  await t.test("after a restore, nothing counts as running before it is heard", async t => {
    const file = join(t.testdir(), "backup");
    await told(t, m1, ["backup", file], { says: ["The data in volumes is not in it"] });
    await w1.poweroff();
    await m1.swarmd(["leave", "--force"]);
    await told(t, m1, ["restore", file], { says: ["as Unknown, and soon as Down"] });
    await told(t, m1, ["node", "ls"], { says: [/w1 +(Unknown|Down)/], never: /w1 +Ready/ });
  });
});
