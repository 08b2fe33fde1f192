import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { importProgram, programsUnavailable } from "../lab/programs.ts";
import {
  type Container,
  census,
  followersOf,
  labUnavailable,
  leaderOf,
  must,
  serviceOf,
  startLab,
  tasksOf,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { exampleIn } from "../support/examples.ts";

/** Tests that the etcd cluster of docs/cluster/stateful.md keeps all acknowledged writes. */

const SERVICE = "kv_etcd";
/** Writes without a pause. A file contains the number of the last acknowledged write. */
const WRITER = `n=1
while :; do
  until etcdctl --command-timeout=2s put "k$n" "v$n" >/dev/null 2>&1; do :; done
  echo "$n" >/tmp/written
  n=$((n + 1))
  sleep 0.2
done`;
const ENDPOINTS = [1, 2, 3].map(slot => `etcd-${slot}:2379`);
const skip = labUnavailable() ?? programsUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("an etcd cluster", { skip }, async t => {
  const lab = await startLab(t, "etcd", { managers: 3, workers: 1 });
  await importProgram("etcd", lab.hosts(), ["etcd:1", "etcd:2"]);
  const leader = await leaderOf(lab);
  /** The first host runs the client and the commands. The second one loses its power. */
  const [desk, victim] = await followersOf(lab);
  if (desk === undefined || victim === undefined) throw new Error("three managers");

  const file = join(lab.dir, "etcd.yml");
  await writeFile(file, exampleIn("cluster/stateful.md", "## Example: etcd"));
  const deploy = (image: string, state = "new"): Promise<string> => {
    const settings = [`IMAGE=${image}`, `STATE=${state}`];
    return desk.exec(["env", ...settings, "swarmd", "stack", "deploy", "-c", file, "kv"]);
  };
  const updated = (state: string): Promise<boolean> =>
    until(state, async () => (await serviceOf(desk, SERVICE)).UpdateStatus?.State === state);
  const memberOn = (host: LabHost): Promise<Container> =>
    until(`a member on ${host.name}`, async () =>
      (await census([host])).find(({ name }) => name.startsWith(SERVICE)),
    );

  await must(desk, "node", "update", "--availability", "pause", "w1");
  await deploy("etcd:1");
  await untilRunning(desk, SERVICE, 3);
  await must(
    desk,
    ...["service", "create", "-d", "--name", "client", "--network", "kv_default"],
    ...["--constraint", `node.hostname==${desk.name}`, "--env", "ETCDCTL_API=3"],
    ...["--env", `ETCDCTL_ENDPOINTS=${ENDPOINTS}`, "etcd:1", "sh", "-c", WRITER],
  );
  await untilRunning(desk, "client", 1);
  const client = (await census([desk])).find(({ name }) => name.startsWith("client."));
  const inClient = async (...command: string[]): Promise<string> =>
    (await desk.docker(["exec", client?.id ?? "", ...command])).trim();
  const written = async (): Promise<number> => Number(await inClient("cat", "/tmp/written"));
  const writesGoOn = async (): Promise<void> => {
    const before = await until("a write", written);
    await until(`writes after number ${before}`, async () => (await written()) > before + 1);
  };
  await writesGoOn();

  await t.test("the cluster's leader and a member are killed", async () => {
    const { id } = await memberOn(leader);
    await leader.docker(["kill", id]);
    await leader.kill();
    await writesGoOn();
    await leader.start();
    await until("its next container", async () => (await memberOn(leader)).id !== id);
    await untilRunning(desk, SERVICE, 3);
  });

  await t.test("a host loses its power", async () => {
    await victim.poweroff();
    await writesGoOn();
    await victim.poweron();
    await memberOn(victim);
    await untilRunning(desk, SERVICE, 3);
  });

  await t.test("an update to a new version, and one that fails", async t => {
    await deploy("etcd:2");
    await updated("completed");
    await deploy("swarmd/app:fail");
    await updated("rollback_completed");
    await writesGoOn();
    const tasks = await untilRunning(desk, SERVICE, 3);
    const images = tasks.map(({ Spec }) => Spec.ContainerSpec?.Image ?? "");
    t.strictSame(new Set(images), new Set(["etcd:2"]));
  });

  await t.test("the member of a lost host starts again on another one", async () => {
    const { name } = await memberOn(victim);
    const slot = name.split(".")[1] ?? "";
    await must(desk, "node", "update", "--availability", "drain", victim.name);
    await until("its member waits", async () =>
      (await tasksOf(desk, SERVICE)).some(({ Status }) => /drained/.test(Status.Err ?? "")),
    );
    await writesGoOn();
    await must(desk, "node", "update", "--availability", "active", "w1");
    const url = `http://etcd-${slot}:2380`;
    await until("etcd knows the new member", async () => {
      const members = await inClient("etcdctl", "member", "list");
      const [, old] = new RegExp(`^(\\w+), \\w+, etcd-${slot},`, "m").exec(members) ?? [];
      if (old !== undefined) await inClient("etcdctl", "member", "remove", old);
      else if (members.includes(url)) return true;
      else await inClient("etcdctl", "member", "add", `etcd-${slot}`, `--peer-urls=${url}`);
      return false;
    });
    await deploy("etcd:2", "existing");
    await must(desk, "service", "release", `${SERVICE}.${slot}`);
    await memberOn(lab.host("w1"));
    await updated("completed");
    await untilRunning(desk, SERVICE, 3);
  });

  await t.test("each member has all writes", async t => {
    // The file is empty for a moment during each write.
    const count = await until("a write", written);
    const wanted = Array.from({ length: count }, (_, i) => `k${i + 1}`).sort();
    const read = ["etcdctl", "get", "--prefix", "k", "--keys-only", "--consistency=s"];
    for (const endpoint of ENDPOINTS) {
      await until(`${endpoint} has ${count} writes`, async () => {
        const keys = await inClient("env", `ETCDCTL_ENDPOINTS=${endpoint}`, ...read);
        const found = new Set(keys.split(/\s+/));
        return wanted.every(key => found.has(key));
      });
    }
    t.ok(count > 0);
    t.comment(`${count} writes`);
  });
});
