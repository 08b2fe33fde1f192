import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import t from "tap";
import { planServices } from "../../../cli/compose-file/core/convert-service.ts";
import { loadFiles } from "../../../cli/compose-file/core/load.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { readNodeDescription } from "../../../src/model/node/node-report.ts";
import { validateServiceLabels } from "../../../src/model/service/labels.ts";
import {
  hostOptions,
  hostRequirements,
} from "../../../src/model/service/options/container-options.ts";
import { type DeviceRequest, gpuText } from "../../../src/model/service/options/devices.ts";
import { sameTasks } from "../../../src/model/service/spec-equality.ts";
import type { Change } from "../../../src/model/state/change.ts";
import {
  type ContainerCreateBody,
  containerConfig,
} from "../../../src/worker/core/container-config.ts";
import { HostRequirements } from "../../../src/worker/docker/host-requirements.ts";
import { aSpec, create, never, refused, update } from "../../support/control-calls.ts";
import { controlRig, SELF_ID } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { setVersion } from "../../support/memory-store.ts";
import { assertProperty } from "../../support/properties.ts";
import { refusalOf } from "../../support/refusal.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { aWorld, placements, settle } from "../../support/scheduler-world.ts";
import { aTask as anAssignedTask, type TaskParts } from "../../support/tasks.ts";

const SERIAL = "/dev/ttyUSB0";
const GPU: DeviceRequest = {
  Driver: "",
  Count: 1,
  DeviceIDs: [],
  Capabilities: [["gpu"]],
  Options: {},
};

/** Returns the container of an assigned task with these parts. */
function containerOf(parts: TaskParts): ContainerCreateBody {
  const node = { clusterId: "c", nodeId: "n", hostname: "n", os: "linux", architecture: "x86_64" };
  return containerConfig(
    { assigned: anAssignedTask(parts), node, files: [], registryAuth: "" },
    [],
  );
}

t.test("labels set options of docker run", async t => {
  const mapping = (PathOnHost: string, PathInContainer = PathOnHost, CgroupPermissions = "rwm") => {
    return { PathOnHost, PathInContainer, CgroupPermissions };
  };
  const cases: readonly (readonly [string, string, object])[] = [
    ["device", SERIAL, { Devices: [mapping(SERIAL)] }],
    ["device", `${SERIAL}:r`, { Devices: [mapping(SERIAL, SERIAL, "r")] }],
    ["device", `${SERIAL}:/dev/modem`, { Devices: [mapping(SERIAL, "/dev/modem")] }],
    [
      "device",
      `${SERIAL}:/dev/modem:rw,/dev/kvm`,
      { Devices: [mapping(SERIAL, "/dev/modem", "rw"), mapping("/dev/kvm")] },
    ],
    [
      "device",
      "vendor.com/net=nic0",
      {
        DeviceRequests: [
          { ...GPU, Driver: "cdi", Count: 0, DeviceIDs: ["vendor.com/net=nic0"], Capabilities: [] },
        ],
      },
    ],
    ["gpus", "all", { DeviceRequests: [{ ...GPU, Count: -1 }] }],
    ["gpus", "2", { DeviceRequests: [{ ...GPU, Count: 2 }] }],
    ["gpus", '"device=0,1"', { DeviceRequests: [{ ...GPU, Count: 0, DeviceIDs: ["0", "1"] }] }],
    [
      "gpus",
      'driver=nvidia,count=all,"capabilities=compute,utility";device=GPU-a',
      {
        DeviceRequests: [
          { ...GPU, Driver: "nvidia", Count: -1, Capabilities: [["gpu", "compute", "utility"]] },
          { ...GPU, Count: 0, DeviceIDs: ["GPU-a"] },
        ],
      },
    ],
    ["privileged", "true", { Privileged: true }],
    ["shm-size", "1g", { ShmSize: 2 ** 30 }],
    ["ipc", "host", { IpcMode: "host" }],
    ["pid", "host", { PidMode: "host" }],
    ["cgroup-parent", "batch.slice", { CgroupParent: "batch.slice" }],
    ["runtime", "crun", { Runtime: "crun" }],
    [
      "tmpfs",
      "/run;/tmp:size=64m,mode=1777",
      { Tmpfs: { "/run": "", "/tmp": "size=64m,mode=1777" } },
    ],
    [
      "security-opt",
      "no-new-privileges;label=level:s0:c1,c2",
      { SecurityOpt: ["no-new-privileges", "label=level:s0:c1,c2"] },
    ],
  ];
  for (const [name, value, expected] of cases) {
    const Labels = { [`swarmd.${name}`]: value };
    validateServiceLabels(Labels);
    t.strictSame(hostOptions(Labels), expected, `the options of ${name}=${value}`);
    const spec = { Labels };
    const { HostConfig } = containerOf({ spec });
    t.match(HostConfig, expected, "the container gets the option");
    t.notOk(sameTasks({}, spec), "the option replaces the tasks");
  }
});

t.test("security options by label are added to those of the API", async t => {
  const spec = { Labels: { "swarmd.security-opt": "apparmor=web" } };
  const container = { Privileges: { SELinuxContext: { Disable: true } } };
  const { HostConfig } = containerOf({ spec, container });
  t.strictSame(HostConfig["SecurityOpt"], ["label=disable", "apparmor=web"]);
});

t.test("a request for GPUs can be printed and read again", async t => {
  const word = fc.stringMatching(/^[a-zA-Z0-9-]{1,8}$/).filter(text => text !== "gpu");
  const request = fc
    .record({
      Driver: fc.oneof(fc.constant(""), word),
      ids: fc.uniqueArray(word, { maxLength: 3 }),
      count: fc.constantFrom(-1, 1, 16),
      capabilities: fc.uniqueArray(word, { maxLength: 3 }),
      Options: fc.dictionary(word, word, { maxKeys: 2, noNullPrototype: true }),
    })
    .map(({ ids, count, capabilities, ...rest }) => ({
      ...rest,
      Count: ids.length > 0 ? 0 : count,
      DeviceIDs: ids,
      Capabilities: [["gpu", ...capabilities]],
    }));
  await assertProperty(
    fc.property(fc.array(request, { minLength: 1, maxLength: 3 }), requests => {
      const text = requests.map(gpuText).join(";");
      t.strictSame(hostOptions({ "swarmd.gpus": text }), { DeviceRequests: requests }, text);
    }),
    { numRuns: 50 },
  );
});

t.test("invalid values are refused", async t => {
  const cases: readonly (readonly [string, string])[] = [
    ["device", ""],
    ["device", "dev/ttyUSB0"],
    ["device", `${SERIAL}:/dev/modem:rx`],
    ["device", `${SERIAL}:rr`],
    ["device", `${SERIAL},${SERIAL}`],
    ["device", `${SERIAL},`],
    ["gpus", ""],
    ["gpus", "0"],
    ["gpus", "some"],
    ["gpus", "all,device=0"],
    ["gpus", "1,2"],
    ["gpus", "driver="],
    ["gpus", "all;"],
    ["privileged", "yes"],
    ["shm-size", "0"],
    ["shm-size", "64x"],
    ["ipc", "container:web"],
    ["pid", "container:web"],
    ["cgroup-parent", "a b"],
    ["runtime", ""],
    ["tmpfs", "run"],
    ["tmpfs", "/run;/run:size=1m"],
    ["security-opt", "seccomp=/etc/profile.json"],
    ["security-opt", "label=x"],
  ];
  for (const [name, value] of cases) {
    const label = `swarmd.${name}`;
    const said = refusalOf(() => validateServiceLabels({ [label]: value }));
    t.match(said, `InvalidArgument: invalid value '${value}' of label ${label}: it must be`);
    t.strictSame(hostOptions({ [label]: value }), {}, "an invalid label in the state is ignored");
  }
  t.match(
    refusalOf(() => validateServiceLabels({ "swarmd.devices": SERIAL })),
    /unknown label swarmd\.devices: did you mean swarmd\.device\?/,
  );
});

function node(id: string, missing?: readonly string[]): Change {
  const row = aNode({ id });
  const description = row.description && {
    ...row.description,
    hostname: id,
    ...(missing && { missing }),
  };
  return { op: "create", table: "nodes", row: { ...row, description } };
}

t.test("tasks go to hosts that have their devices", async t => {
  const world = aWorld();
  const { view } = world.store;
  const spec = { Name: "s", Labels: { "swarmd.device": SERIAL, "swarmd.runtime": "crun" } };
  world.store.put(
    ...[node("w1", [SERIAL]), node("w2", ["runtime crun", SERIAL, "/dev/kvm"])],
    ...createService(aService({ id: "s", spec })),
    {
      op: "create",
      table: "tasks",
      row: aTask({ id: "s.1", serviceId: "s", status: aStatus("pending") }),
    },
  );
  settle(world);
  t.match(
    placements(view)[0],
    "no suitable node (missing device on 2 nodes): " +
      "/dev/ttyUSB0 not found on w1, w2; runtime crun not found on w2",
  );
  const described = view.table("nodes").get("w1")?.description;
  if (!described) throw new Error("w1 is described");
  const fields = { description: { ...described, missing: [] } };
  world.store.put({ op: "patch", table: "nodes", id: "w1", fields });
  settle(world);
  t.match(
    placements(view)[0],
    /^s\.1 w1 assigned/,
    "the task starts on the node that now has the device",
  );
  t.strictSame(readNodeDescription({ missing: [SERIAL, 7] }).missing, [SERIAL]);
  t.notOk(
    "missing" in readNodeDescription({}),
    "the description of an older node has no list of missing things",
  );
});

t.test("tasks with named devices go to Engines that support them", async t => {
  const world = aWorld();
  const spec = { Name: "s", Labels: { "swarmd.device": "vendor.com/net=nic0" } };
  const withEngine = (id: string, engineVersion: string): Change => {
    const { description, ...row } = aNode({ id });
    const known = description && { ...description, hostname: id, engineVersion, missing: [] };
    return { op: "create", table: "nodes", row: { ...row, description: known } };
  };
  const row = aTask({ id: "s.1", serviceId: "s", status: aStatus("pending") });
  world.store.put(withEngine("w1", "20.10.24"), ...createService(aService({ id: "s", spec })));
  world.store.put({ op: "create", table: "tasks", row });
  settle(world);
  const tooOld = "a device by its CDI name needs Docker Engine 25, w1 has 20.10.24";
  t.match(placements(world.store.view)[0], tooOld);
  world.store.put(withEngine("w2", "28.5.2"));
  settle(world);
  t.match(placements(world.store.view)[0], /^s\.1 w2 assigned/);
});

t.test("a host reports missing devices until they exist", async t => {
  const dir = mkdtempSync(join(tmpdir(), "devices-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  const device = join(dir, "tty");
  const told: (readonly string[])[] = [];
  const host = new HostRequirements(async () => {
    told.push(await host.missing());
  });
  host.setRuntimes(["runc"]);
  const needs = (labels: Record<string, string>): readonly string[] =>
    hostRequirements(hostOptions(labels));
  await host.check(needs({ "swarmd.device": "/dev/null", "swarmd.runtime": "runc" }));
  await host.check(needs({ "swarmd.runtime": "io.containerd.runc.v2", "swarmd.gpus": "all" }));
  t.strictSame(told, []);
  const both = needs({ "swarmd.device": device, "swarmd.runtime": "crun" });
  await t.rejects(host.check(both), {
    code: "not_found",
    message: `${device}, runtime crun not found on this node`,
  });
  t.strictSame(
    told,
    [[device, "runtime crun"]],
    "the managers learn what is missing before the task fails",
  );
  writeFileSync(device, "");
  host.setRuntimes(["runc", "crun"]);
  t.strictSame(await host.missing(), []);

  const gpus = needs({ "swarmd.gpus": "2;device=GPU-a", "swarmd.device": "vendor.com/net=nic0" });
  t.strictSame(gpus, ["vendor.com/net=nic0", "2 GPUs", "GPU GPU-a"]);
  await host.learn(gpus, new Error("no space left on device"));
  t.strictSame(await host.missing(), []);
  await host.learn(gpus, new Error("nvidia-container-cli: device error: GPU-a: unknown device"));
  t.strictSame(await host.missing(), ["GPU GPU-a"]);
  await host.learn(gpus, new Error('could not select device driver "" with capabilities: [[gpu]]'));
  t.strictSame(await host.missing(), [...gpus].sort());
  host.engineStarted();
  t.strictSame(await host.missing(), [], "after a restart of the Engine nothing counts as missing");
});

t.test("hosts look for devices before a task needs them", async t => {
  const asked: string[] = [];
  const rig = controlRig({
    asker: {
      ask: async (nodeId, question) => {
        asked.push(`${nodeId} ${JSON.stringify(question)}`);
        if (nodeId === "silent") throw new SwarmError("unavailable", "the node has no session");
        const [change] = nodeId === "w1" ? [] : [node(nodeId, [SERIAL])];
        if (change?.op !== "create" || change.table !== "nodes") return { missing: [] };
        const { description } = change.row;
        rig.store.put({ op: "patch", table: "nodes", id: nodeId, fields: { description } });
        return { missing: [SERIAL] };
      },
      progress: () => null,
      expected: () => null,
    },
  });
  rig.store.put(node("old"), node("silent", []), node("w1", []), node("w2", []));
  setVersion(rig.store, "0.7.0", "old", SELF_ID);
  const spec = { ...privileged("a", { "swarmd.device": SERIAL }), Mode: { Global: {} } };
  const args = { id: "a".repeat(25), spec, fallbackName: "", registryAuth: "", ref: "" };
  const plan = await rig.client.call("service.plan", args, never);
  const question = JSON.stringify({ kind: "requirements", names: [SERIAL] });
  t.strictSame(
    asked.sort(),
    ["silent", "w1", "w2"].map(id => `${id} ${question}`),
  );
  t.strictSame(plan.nodes.map(({ hostname }) => hostname).sort(), ["silent", "w1"]);
  t.match(
    plan.waiting.map(({ reason }) => reason),
    exactly([
      `missing device on 1 node: ${SERIAL} not found on w2`,
      /^unsuitable version of swarmd/,
    ]),
  );
  asked.length = 0;
  await create(rig, privileged("b", { "swarmd.shm-size": "1g" }));
  t.strictSame(asked, [], "without such options nothing is searched");
});

t.test("a task sees only the GPU that the scheduler gave to it", async t => {
  const assignedGeneric = [
    { NamedResourceSpec: { Kind: "NVIDIA-GPU", Value: "GPU-a" } },
    { NamedResourceSpec: { Kind: "ssd", Value: "one" } },
  ];
  const built = (Labels: Record<string, string>, Env: string[] = []) =>
    containerOf({
      task: { assignedGeneric },
      spec: { Labels },
      container: { Env },
    });
  const asked = built({ "swarmd.gpus": "all" });
  t.strictSame(asked.HostConfig["DeviceRequests"], [{ ...GPU, Count: 0, DeviceIDs: ["GPU-a"] }]);
  const plain = built({});
  t.notOk("DeviceRequests" in plain.HostConfig, "a task without GPUs asks for none");
  t.ok(plain.Env?.includes("NVIDIA_VISIBLE_DEVICES=GPU-a"));
  const own = built({}, ["NVIDIA_VISIBLE_DEVICES=none"]).Env ?? [];
  t.strictSame(
    own.filter(entry => entry.startsWith("NVIDIA")),
    ["NVIDIA_VISIBLE_DEVICES=none"],
  );
});

function privileged(name: string, Labels: Record<string, string>): ServiceSpec {
  return aSpec(name, { Labels });
}

t.test("privileged options need a cluster that allows them", async t => {
  const rig = controlRig();
  const allow = (allowed: boolean) => rig.client.call("privileged.allow", { allowed }, never);
  const spec = privileged("agent", { "swarmd.pid": "host", "swarmd.privileged": "true" });
  const told = /this cluster does not allow services with privileged.* swarmd update --allow-pr/;
  t.match(await refused(create(rig, spec)), told);
  await create(rig, privileged("a", { "swarmd.privileged": "false", "swarmd.ipc": "private" }));
  t.match(await refused(update(rig, "a", privileged("a", { "swarmd.ipc": "host" }))), /with ipc=h/);
  t.strictSame(await allow(true), { allowed: true, services: [] });
  await create(rig, spec);
  const services = [{ name: "agent", options: ["privileged", "pid=host"] }];
  t.strictSame(await allow(false), { allowed: false, services });
  t.strictSame(await rig.client.call("privileged.get", {}, never), { allowed: false, services });
  await update(rig, "agent", { ...spec, Mode: { Replicated: { Replicas: 2 } } });
  const more = privileged("agent", { ...spec.Labels, "swarmd.ipc": "host" });
  t.match(
    await refused(update(rig, "agent", more)),
    /with ipc=host/,
    "a service keeps its old rights, and gets no new ones",
  );
  await update(rig, "agent", privileged("agent", {}));
  const rollback = update(rig, "agent", spec, { rollback: "previous" });
  t.match(await refused(rollback), told);
});

/**
 * Returns the labels that a stack gives to a service with these keys, or the reason of the refusal.
 */
function labelsOf(service: Record<string, unknown>): unknown {
  const file = loadFiles(
    [{ services: { a: { image: "a", ...service } } }],
    { workingDir: "/", interpolates: false, verb: "deploy" },
    { lookUp: () => undefined, readText: () => "", exists: () => true, warn: () => undefined },
  );
  const [planned] = planServices("st", file);
  const spec = planned?.spec({ secrets: new Map(), configs: new Map() });
  return Object.fromEntries(
    Object.entries(spec?.["Labels"] ?? {}).filter(([key]) => key.startsWith("swarmd.")),
  );
}

t.test("keys of compose files become labels", async t => {
  const reserved = (device: object): Record<string, unknown> => {
    return { deploy: { resources: { reservations: { devices: [device] } } } };
  };
  const cases: readonly (readonly [Record<string, unknown>, object])[] = [
    [{ devices: [`${SERIAL}:${SERIAL}:rw`] }, { "swarmd.device": `${SERIAL}:${SERIAL}:rw` }],
    [
      { devices: [{ source: SERIAL, target: "/dev/a", permissions: "r" }, "/dev/kvm"] },
      { "swarmd.device": `${SERIAL}:/dev/a:r,/dev/kvm` },
    ],
    [{ gpus: "all" }, { "swarmd.gpus": "count=all" }],
    [{ gpus: [{ driver: "nvidia", count: 2 }] }, { "swarmd.gpus": "driver=nvidia,count=2" }],
    [reserved({ capabilities: ["gpu"] }), { "swarmd.gpus": "count=all" }],
    [reserved({ capabilities: ["gpu"], count: "3" }), { "swarmd.gpus": "count=3" }],
    [
      reserved({ capabilities: ["gpu", "utility"], device_ids: ["0", "3"] }),
      { "swarmd.gpus": '"device=0,3",capabilities=utility' },
    ],
    [
      { privileged: true, ipc: "host", pid: "host" },
      { "swarmd.privileged": "true", "swarmd.ipc": "host", "swarmd.pid": "host" },
    ],
    [
      { shm_size: "1gb", cgroup_parent: "batch.slice", runtime: "crun" },
      {
        "swarmd.shm-size": "1gb",
        "swarmd.cgroup-parent": "batch.slice",
        "swarmd.runtime": "crun",
      },
    ],
    [{ ipc: "service:b", privileged: false }, {}],
    [{ tmpfs: "/run" }, { "swarmd.tmpfs": "/run" }],
    [
      { security_opt: ["no-new-privileges:true", "seccomp:unconfined", "seccomp=./file.json"] },
      { "swarmd.security-opt": "no-new-privileges=true;seccomp=unconfined" },
    ],
    [
      { runtime: "crun", deploy: { labels: { "swarmd.runtime": "runc" } } },
      { "swarmd.runtime": "runc" },
    ],
  ];
  for (const [service, expected] of cases) t.strictSame(labelsOf(service), expected);
  const refusals: readonly (readonly [Record<string, unknown>, RegExp])[] = [
    [{ devices: ["ttyUSB0"] }, /service a: invalid devices "ttyUSB0": it must be a host device/],
    [reserved({ count: 1 }), /reservations.devices: capabilities must include gpu/],
    [
      reserved({ capabilities: ["gpu"], count: 1, device_ids: ["0"] }),
      /count and device_ids are mutually exclusive/,
    ],
    [{ gpus: [{ count: 0 }] }, /gpus: count must be all, or 1 or more/],
    [{ shm_size: "much" }, /invalid shm_size "much"/],
  ];
  for (const [service, expected] of refusals) {
    t.match(
      refusalOf(() => labelsOf(service)),
      expected,
    );
  }
});
