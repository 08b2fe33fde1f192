import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import {
  labUnavailable,
  must,
  nodeOf,
  runningOf,
  startLab,
  swarmd,
  tasksOf,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** Tests devices and privileged containers on real Engines. */

const APP = "swarmd/app:1";
/** A device like /dev/null, in a private folder of each host. */
const PROBE = "/run/probe";
const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("devices", { skip }, async t => {
  const lab = await startLab(t, "devices", { managers: 1, workers: 2 });
  const [m1, w1, w2] = [lab.host("m1"), lab.host("w1"), lab.host("w2")];
  const plugIn = (host: LabHost) => host.exec(["mknod", PROBE, "c", "1", "3"]);
  /** Runs a command in the service's container on this host. */
  const inside = async (host: LabHost, service: string, ...command: string[]): Promise<string> => {
    const { ID } = await nodeOf(m1, host.name);
    const task = (await runningOf(m1, service)).find(({ NodeID }) => NodeID === ID);
    const id = task?.Status.ContainerStatus?.ContainerID ?? "";
    return host.docker(["exec", id, ...command]);
  };

  await t.test("tasks run on hosts with the device, also if it arrives later", async t => {
    await plugIn(w1);
    const flags = [
      "--mode",
      "global",
      "--restart-delay",
      "100ms",
      "--device",
      `${PROBE}:/dev/p:rw`,
    ];
    await must(m1, "service", "create", "-d", "--name", "meter", ...flags, APP);
    const reasons = await until("the others wait", async () => {
      const waiting = (await tasksOf(m1, "meter")).filter(
        ({ Status }) => Status.State === "pending" && (Status.Err ?? "") !== "",
      );
      return waiting.length === 2 && waiting.map(({ Status }) => Status.Err).sort();
    });
    const reason = (host: LabHost) =>
      `missing device on 1 node: ${PROBE} not found on ${host.name}`;
    t.strictSame(reasons, [reason(m1), reason(w2)]);
    const running = await until("one runs", async () => (await runningOf(m1, "meter"))[0]);
    t.equal(running.NodeID, (await nodeOf(m1, "w1")).ID);
    t.match(await inside(w1, "meter", "stat", "-c", "%F", "/dev/p"), "character special file");
    t.equal((await tasksOf(m1, "meter")).length, 3, "no task failed on a host without the device");
    const plan = await swarmd(m1, ["plan", "create", "--device", PROBE, "--replicas", "1", APP]);
    t.match(plan, { code: 0, stdout: /^w1 +0 +1 +0$/m, stderr: new RegExp(`device=${PROBE}`) });
    await plugIn(w2);
    await until("two run", async () => (await runningOf(m1, "meter")).length === 2);
    await must(m1, "service", "rm", "meter");
  });

  await t.test("a host without a GPU fails one task, and gets no other one", async t => {
    const flags = ["--mode", "global", "--restart-delay", "100ms", "--gpus", "all"];
    await must(m1, "service", "create", "-d", "--name", "model", ...flags, APP);
    const tasks = await until("all hosts are known to have none", async () => {
      const all = await tasksOf(m1, "model");
      const waiting = all.filter(({ Status }) => /GPU not found on/.test(Status.Err ?? ""));
      return waiting.length === 3 ? all : null;
    });
    const failed = tasks.filter(({ Status }) => /could not select device/.test(Status.Err ?? ""));
    t.equal(
      new Set(failed.map(({ NodeID }) => NodeID)).size,
      3,
      "each node has reported its Engine's reason",
    );
    t.equal(failed.length, 3);
    await must(m1, "service", "rm", "model");
  });

  await t.test("a compose file can have devices, and privileged options if allowed", async t => {
    const file = `services:
  agent:
    image: ${APP}
    devices: [/dev/fuse, "/dev/kmsg:/dev/log1:r"]
    shm_size: 80m
    tmpfs: /scratch:size=5m
    security_opt: [no-new-privileges]
    pid: host
`;
    const deploy = () =>
      swarmd(m1, ["stack", "deploy", "--resolve-image", "never", "-c", "-", "st"], { input: file });
    const ignored = /service agent: ignoring pid, .*swarmd update --allow-privileged/;
    t.match(await deploy(), { code: 0, stderr: ignored });
    const [first] = await untilRunning(m1, "st_agent", 1);
    const hosts = new Map<string | undefined, LabHost>();
    for (const host of lab.hosts()) hosts.set((await nodeOf(m1, host.name)).ID, host);
    const host = hosts.get(first?.NodeID) ?? m1;
    const devices = await inside(host, "st_agent", "ls", "/dev");
    t.match(devices, /^fuse$/m);
    t.match(devices, /^log1$/m);
    t.match(await inside(host, "st_agent", "df", "-m", "/dev/shm"), / 80 /);
    t.match(await inside(host, "st_agent", "df", "-m", "/scratch"), / 5 /);
    t.notMatch(await inside(host, "st_agent", "ps"), /dockerd/);

    const flags = ["service", "create", "-d", "--name", "other", "--privileged", APP];
    const refused = await swarmd(m1, flags);
    t.match(refused, { code: 1, stderr: /does not allow .* privileged.*--allow-privileged/ });
    await must(m1, "update", "--allow-privileged");
    t.match(await deploy(), { code: 0, stderr: "" });
    const second = await until("the task is replaced", async () =>
      (await runningOf(m1, "st_agent")).find(({ ID }) => ID !== first?.ID),
    );
    const next = hosts.get(second.NodeID) ?? m1;
    t.match(
      await inside(next, "st_agent", "ps"),
      /dockerd/,
      "the container sees the processes of its host",
    );
    await must(m1, ...flags);
    // If this machine lacks a capability, the Engine creates the container but cannot start it.
    await until("a privileged container", async () => {
      const service = "label=com.docker.swarm.service.name=other";
      for (const one of lab.hosts()) {
        const [id = ""] = (await one.docker(["ps", "-aq", "--filter", service])).split("\n");
        const format = "{{.HostConfig.Privileged}}";
        if (id !== "" && /true/.test(await one.docker(["inspect", "-f", format, id]))) return true;
      }
      return false;
    });
    const off = await swarmd(m1, ["update", "--allow-privileged=false"]);
    t.match(off, { code: 0, stderr: /other \(privileged\), st_agent \(pid=host\)/ });
    await must(m1, "service", "rm", "other", "st_agent");
  });
});
