import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import t, { type Test } from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { checkDataFormat } from "../../../src/daemon/disk/data-format.ts";
import type { Host, HostStep } from "../../../src/migrations/host/step.ts";
import { HOST_STEPS } from "../../../src/migrations/host/steps.ts";
import { migrateHost } from "../../../src/migrations/migrate-host.ts";
import { MeshKeys } from "../../../src/overlay/mesh/mesh-keys.ts";
import { withoutCredentials } from "../../../src/worker/core/credentials.ts";
import { LevelLocalStore, type TaskRecord } from "../../../src/worker/local-store.ts";
import { runIptables } from "../../support/fake-iptables.ts";
import { aStatus } from "../../support/rows.ts";
import { aTask } from "../../support/tasks.ts";

const PASSWORD = "cGFzc3dvcmQ";
const PAIR = { privateKey: "private", publicKey: "public" };
const JUMP = "-A FORWARD -j DOCKER-USER";
const USERS = "-A DOCKER-USER -i eth0 -j DROP";
const RECORD: TaskRecord = {
  assigned: aTask({ id: "a", container: { PullOptions: { RegistryAuth: PASSWORD } } }),
  goal: "running",
  status: aStatus("failed", { err: "the Docker Engine has stopped", containerId: "c1" }),
  stopReason: null,
};

function acceptIn(chain: string): readonly string[] {
  return ["-o", "-i"].map(direction => `-A ${chain} ${direction} swin0 -j ACCEPT`);
}

interface OldHost extends Host {
  readonly memoryDir: string;
  readonly rules: string[];
  /** The rules after each command. */
  readonly history: (readonly string[])[];
}

/** A host as release 0.1 has left it. It has no IPv6. */
async function oldHost(test: Test): Promise<OldHost> {
  const format = '{"format":1,"by":"0.1.0"}';
  const dir = test.testdir({ data: { "format.json": format }, memory: {} });
  const [dataDir, memoryDir] = [join(dir, "data"), join(dir, "memory")];
  const db = new ClassicLevel<string, string>(join(dataDir, "worker"), { compression: false });
  await db.put("task/a", JSON.stringify(RECORD));
  await db.close();
  mkdirSync(join(dataDir, "worker", "overlay"));
  writeFileSync(join(dataDir, "worker", "overlay", "wireguard.json"), JSON.stringify(PAIR));
  const rules = [JUMP, ...acceptIn("DOCKER-USER"), USERS];
  const history: (readonly string[])[] = [];
  const run = async ([program, , ...args]: readonly string[]): Promise<string> => {
    if (program !== "iptables") throw new Error("Address family not supported by protocol");
    const listing = runIptables(rules, args);
    history.push([...rules]);
    return listing;
  };
  return {
    dataDir,
    memoryDir,
    rules,
    history,
    hasOverlay: true,
    overlayMemoryDir: async () => memoryDir,
    proxyPids: async () => [],
    commands: { run },
    logger: silentLogger,
  };
}

function isOnDisk({ dataDir }: Host, text: string): boolean {
  return readdirSync(dataDir, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .some(({ parentPath, name }) => readFileSync(join(parentPath, name), "latin1").includes(text));
}

async function start(host: Host, steps?: readonly HostStep[]): Promise<number> {
  await migrateHost(host, await checkDataFormat(host.dataDir, "0.9.0"), steps);
  return (await checkDataFormat(host.dataDir, "0.9.0")).last;
}

for (const times of [1, 2]) {
  t.test(`a host is converted if each step runs ${times} times`, async t => {
    const host = await oldHost(t);
    t.ok(isOnDisk(host, PASSWORD) && isOnDisk(host, PAIR.privateKey));
    const steps = HOST_STEPS.flatMap(step => Array.from({ length: times }, () => step));
    t.equal(await start(host, steps), steps.length);

    t.notOk(isOnDisk(host, PASSWORD), "the credentials are erased");
    const store = await LevelLocalStore.open(join(host.dataDir, "worker"));
    const status = { ...RECORD.status, isInterrupted: true };
    t.strictSame(
      await store.load(),
      JSON.parse(
        JSON.stringify([{ ...RECORD, assigned: withoutCredentials(RECORD.assigned), status }]),
      ),
      "the task keeps all that its container is made from",
    );
    await store.close();

    t.notOk(isOnDisk(host, PAIR.privateKey), "the private key has left the disk");
    const keys = new MeshKeys({ nodeId: "n1", memoryDir: host.memoryDir });
    await keys.load();
    t.strictSame(keys.newest, { generation: 1, ...PAIR }, "the mesh keeps its key");

    t.strictSame(host.rules, [JUMP, ...acceptIn("FORWARD"), USERS]);
    const isOpen = (rules: readonly string[]): boolean =>
      ["-i swin0", "-o swin0"].every(match => rules.some(rule => rule.includes(match)));
    t.ok(host.history.every(isOpen), "published ports were never closed");
  });
}

t.test("keys in memory are newer than those on the disk", async t => {
  const host = await oldHost(t);
  const present = new MeshKeys({ nodeId: "n1", memoryDir: host.memoryDir });
  await present.keep([2]);
  await start(host);
  const restarted = new MeshKeys({ nodeId: "n1", memoryDir: host.memoryDir });
  await restarted.load();
  t.strictSame(restarted.newest, present.newest);
  t.notOk(isOnDisk(host, PAIR.privateKey));
});

t.test("a daemon without overlay networks leaves the firewall and the mounts alone", async t => {
  const host = await oldHost(t);
  t.equal(await start({ ...host, hasOverlay: false }), HOST_STEPS.length);
  t.strictSame([host.history, readdirSync(host.memoryDir)], [[], []]);
});

t.test("a failed step and the later ones run at the next start, and then never again", async t => {
  const host = await oldHost(t);
  const runs: string[] = [];
  const step = (what: string): HostStep => ({
    what,
    run: async () => {
      runs.push(what);
      if (runs.length === 2) throw new Error("no space left on device");
    },
  });
  const steps = ["one", "two", "three"].map(step);
  t.equal(await start(host, steps), 1);
  t.equal(await start(host, steps), 3);
  t.equal(await start(host, steps), 3);
  t.strictSame(runs, ["one", "two", "two", "three"]);
  t.strictSame(
    JSON.parse(readFileSync(join(host.dataDir, "format.json"), "utf8")),
    { format: 1, by: "0.1.0", lastMigration: 3 },
    "the format stays, so that the earlier release can still open the directory",
  );
});
