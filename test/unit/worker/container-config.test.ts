import * as fc from "fast-check";
import t from "tap";
import { isSwarmError } from "../../../src/base/errors.ts";
import type { Mount } from "../../../src/model/api/service-spec.ts";
import { type NodeFacts, taskName } from "../../../src/model/service/task-context.ts";
import type { Config, Secret } from "../../../src/model/state/rows.ts";
import { expandTemplate, placeholderContext } from "../../../src/model/text/template.ts";
import {
  type ContainerCreateBody,
  containerConfig,
} from "../../../src/worker/core/container-config.ts";
import { type TaskWork, taskFiles } from "../../../src/worker/core/task-work.ts";
import { volumeNote } from "../../../src/worker/core/volume-check.ts";
import { assertProperty } from "../../support/properties.ts";
import { aTask, type TaskParts } from "../../support/tasks.ts";

const NODE: NodeFacts = {
  nodeId: "node1",
  clusterId: "cluster1",
  hostname: "host-a",
  os: "linux",
  architecture: "x86_64",
};

function aWork(parts: TaskParts = {}): TaskWork {
  return { assigned: aTask(parts), node: NODE, files: [], registryAuth: "" };
}

function build(parts: TaskParts = {}): ContainerCreateBody {
  return containerConfig(aWork(parts), []);
}

const SYSTEM_LABELS = {
  "com.docker.swarm.task": "",
  "com.docker.swarm.task.id": "task1",
  "com.docker.swarm.task.name": "web.1.task1",
  "com.docker.swarm.node.id": "node1",
  "com.docker.swarm.service.id": "service1",
  "com.docker.swarm.service.name": "web",
  "swarmd.cluster.id": "cluster1",
};

t.test("variables of a compose project are not templates", async t => {
  const container = { Env: ["FORMAT={{.Name}}"] };
  t.throws(() => build({ container }));
  t.strictSame(
    build({ container, spec: { Labels: { "swarmd.compose": "true" } } }).Env,
    container.Env,
  );
});

t.test("a task without options", async t => {
  t.strictSame(build(), {
    Image: "busybox:latest",
    Labels: SYSTEM_LABELS,
    Cmd: ["sleep", "1000"],
    HostConfig: { RestartPolicy: { Name: "no" }, Init: true },
  });
  t.equal(taskName(aTask().task), "web.1.task1");
  t.equal(
    taskName(aTask({ task: { slot: 0 } }).task),
    "web.node1.task1",
    "the name of a global task contains its node's id",
  );
});

t.test("a companion joins the network of its main task's container", async t => {
  const work = aWork({ task: { mainTaskId: "main1" } });
  t.strictSame(containerConfig({ ...work, mainContainerId: "abc" }, []).HostConfig, {
    RestartPolicy: { Name: "no" },
    Init: true,
    NetworkMode: "container:abc",
  });
  t.throws(() => containerConfig(work, []), /the task whose network it shares does not run/);
  const oneOff = { ...aWork({ task: { joinedTaskId: "main1" } }), mainContainerId: "abc" };
  t.match(containerConfig(oneOff, []).HostConfig, { NetworkMode: "container:abc" });
});

t.test("options of the process", async t => {
  const body = build({
    container: {
      Command: ["/bin/app"],
      Args: ["--serve"],
      Env: ["A=1", "ON={{.Node.Hostname}}"],
      Dir: "/srv",
      User: "70:70",
      Groups: ["wheel", "audio"],
      TTY: true,
      OpenStdin: true,
      Hostname: "{{.Service.Name}}-{{.Task.Slot}}",
      StopSignal: "SIGINT",
      StopGracePeriod: 1_500_000_000,
      Labels: { tier: "front", "com.docker.swarm.task.id": "forged" },
      Healthcheck: { Test: ["CMD", "true"], Interval: 1_000_000_000, Retries: 2 },
    },
    task: {
      assignedGeneric: [
        { NamedResourceSpec: { Kind: "gpu", Value: "uuid1" } },
        { NamedResourceSpec: { Kind: "gpu", Value: "uuid2" } },
        { DiscreteResourceSpec: { Kind: "fpga", Value: 3 } },
      ],
    },
  });
  t.strictSame(body, {
    Image: "busybox:latest",
    Labels: { tier: "front", ...SYSTEM_LABELS },
    Entrypoint: ["/bin/app"],
    Cmd: ["--serve"],
    WorkingDir: "/srv",
    User: "70:70",
    Tty: true,
    OpenStdin: true,
    StopSignal: "SIGINT",
    StopTimeout: 2,
    Healthcheck: { Test: ["CMD", "true"], Interval: 1_000_000_000, Retries: 2 },
    Env: [
      "A=1",
      "ON=host-a",
      "DOCKER_RESOURCE_FPGA=3",
      "DOCKER_RESOURCE_GPU=uuid1,uuid2",
      "NVIDIA_VISIBLE_DEVICES=uuid1,uuid2",
    ],
    Hostname: "web-1",
    HostConfig: { RestartPolicy: { Name: "no" }, GroupAdd: ["wheel", "audio"], Init: true },
  });
});

t.test("options of resources and rights", async t => {
  const { HostConfig } = build({
    container: {
      Init: false,
      ReadOnly: true,
      Sysctls: { "net.core.somaxconn": "1024" },
      CapabilityAdd: ["CAP_NET_ADMIN"],
      CapabilityDrop: ["ALL"],
      Ulimits: [
        { Name: "nofile", Soft: 10, Hard: 20 },
        { Name: "memlock", Soft: 1, Hard: 2 ** 63 },
      ],
      OomScoreAdj: 500,
      Hosts: ["10.0.0.9 db database", "10.0.0.8 cache"],
      DNSConfig: { Nameservers: ["1.1.1.1"], Search: ["lan"], Options: ["ndots:1"] },
      Privileges: {
        NoNewPrivileges: true,
        SELinuxContext: { Type: "svirt_t", Level: "s0" },
        Seccomp: { Mode: "unconfined" },
        AppArmor: { Mode: "disabled" },
      },
    },
    spec: {
      TaskTemplate: {
        Resources: {
          Limits: { NanoCPUs: 500_000_000, MemoryBytes: 64_000_000, Pids: 50 },
          Reservations: { NanoCPUs: 1 },
          SwapBytes: 1_000_000,
          MemorySwappiness: 10,
        },
        LogDriver: { Name: "json-file", Options: { "max-size": "1m" } },
      },
    },
  });
  t.strictSame(HostConfig, {
    RestartPolicy: { Name: "no" },
    NanoCpus: 500_000_000,
    Memory: 64_000_000,
    PidsLimit: 50,
    MemorySwap: 65_000_000,
    MemorySwappiness: 10,
    Ulimits: [
      { Name: "nofile", Soft: 10, Hard: 20 },
      { Name: "memlock", Soft: 1, Hard: -1 },
    ],
    OomScoreAdj: 500,
    ReadonlyRootfs: true,
    Init: false,
    Sysctls: { "net.core.somaxconn": "1024" },
    CapAdd: ["CAP_NET_ADMIN"],
    CapDrop: ["ALL"],
    SecurityOpt: [
      "label=type:svirt_t",
      "label=level:s0",
      "seccomp=unconfined",
      "apparmor=unconfined",
      "no-new-privileges=true",
    ],
    ExtraHosts: ["db:10.0.0.9", "database:10.0.0.9", "cache:10.0.0.8"],
    Dns: ["1.1.1.1"],
    DnsSearch: ["lan"],
    DnsOptions: ["ndots:1"],
    LogConfig: { Type: "json-file", Config: { "max-size": "1m" } },
  });
  const unlimited = build({ spec: { TaskTemplate: { Resources: { SwapBytes: -1 } } } });
  t.equal(
    unlimited.HostConfig["MemorySwap"],
    -1,
    "without a limit for swap, the container may use all of it",
  );
});

t.test("a custom seccomp profile reaches the Engine as JSON", async t => {
  const profile = '{"defaultAction":"SCMP_ACT_ALLOW","x":"é"}';
  const Profile = Buffer.from(profile).toString("base64");
  const { HostConfig } = build({
    container: { Privileges: { Seccomp: { Mode: "custom", Profile } } },
  });
  t.strictSame(HostConfig["SecurityOpt"], [`seccomp=${profile}`]);
});

t.test("log options without a driver apply to the Engine's driver", async t => {
  const { HostConfig } = build({
    spec: { TaskTemplate: { LogDriver: { Options: { "max-size": "10m" } } } },
  });
  t.strictSame(HostConfig["LogConfig"], { Type: "", Config: { "max-size": "10m" } });
  t.notOk("LogConfig" in build({ spec: { TaskTemplate: { LogDriver: {} } } }).HostConfig);
});

t.test("mounts, with placeholders", async t => {
  const { HostConfig } = build({
    container: {
      Mounts: [
        { Type: "bind", Source: "/srv/{{.Task.Slot}}", Target: "/data", ReadOnly: true },
        {
          Source: "vol-{{.Service.Name}}",
          Target: "/{{.Node.ID}}",
          VolumeOptions: {
            NoCopy: true,
            Labels: { of: "{{.Task.Name}}" },
            DriverConfig: { Name: "local", Options: { device: ":/{{.Node.Hostname}}" } },
          },
        },
        { Type: "tmpfs", Target: "/tmp", TmpfsOptions: { SizeBytes: 1024, Mode: 0o1777 } },
      ],
    },
  });
  t.strictSame(HostConfig["Mounts"], [
    { Type: "bind", Source: "/srv/1", Target: "/data", ReadOnly: true },
    {
      Source: "vol-web",
      Target: "/node1",
      VolumeOptions: {
        NoCopy: true,
        Labels: { of: "web.1.task1" },
        DriverConfig: { Name: "local", Options: { device: ":/host-a" } },
      },
      Type: "volume",
    },
    { Type: "tmpfs", Target: "/tmp", TmpfsOptions: { SizeBytes: 1024, Mode: 0o1777 } },
  ]);
});

t.test("ports that the node publishes", async t => {
  const body = build({
    spec: {
      EndpointSpec: {
        Ports: [
          { TargetPort: 80, PublishedPort: 8080, PublishMode: "host" },
          { TargetPort: 53, Protocol: "udp", PublishMode: "host" },
          { TargetPort: 443, PublishedPort: 8443, PublishMode: "ingress" },
        ],
      },
    },
  });
  t.strictSame(body.ExposedPorts, { "80/tcp": {}, "53/udp": {} });
  t.strictSame(body.HostConfig["PortBindings"], {
    "80/tcp": [{ HostPort: "8080" }],
    "53/udp": [{ HostPort: "" }],
  });
});

t.test("networks", async t => {
  const host = build({ spec: { TaskTemplate: { Networks: [{ Target: "host" }] } } });
  t.equal(host.HostConfig["NetworkMode"], "host");
  const work = aWork({});
  const body = containerConfig(work, [], {
    endpoints: [
      { networkId: "e1", endpoint: { IPAMConfig: { IPv4Address: "10.0.1.5" } } },
      { networkId: "e2", endpoint: { IPAMConfig: { IPv4Address: "10.0.2.5" } } },
    ],
    nameservers: ["10.0.1.1"],
    resolverOptions: ["timeout:1"],
  });
  const resolver = { Dns: ["10.0.1.1"], DnsOptions: ["timeout:1"] };
  t.match(body.HostConfig, { NetworkMode: "e1", ...resolver });
  t.strictSame(body.NetworkingConfig, {
    EndpointsConfig: { e1: { IPAMConfig: { IPv4Address: "10.0.1.5" } } },
  });
});

function meta(id: string): {
  id: string;
  version: number;
  createdAtMs: number;
  updatedAtMs: number;
} {
  return { id, version: 1, createdAtMs: 1, updatedAtMs: 1 };
}

t.test("secrets and configs become files", async t => {
  const secret: Secret = { ...meta("s1"), spec: { Name: "key", Data: "aGk=" } };
  const config: Config = { ...meta("c1"), spec: { Name: "conf", Data: "eW8=" } };
  const known = { secrets: new Map([["s1", secret]]), configs: new Map([["c1", config]]) };
  const assigned = aTask({
    container: {
      Secrets: [
        { SecretID: "s1", SecretName: "key", File: { Name: "key.pem", UID: "70", Mode: 0o400 } },
      ],
      Configs: [
        { ConfigID: "c1", ConfigName: "conf", File: { Name: "/etc/app.conf", GID: "5" } },
        { ConfigID: "c2", Runtime: {} },
      ],
    },
  });
  t.strictSame(
    taskFiles({ assigned, node: NODE }, known).map(file => ({
      ...file,
      data: new TextDecoder().decode(file.data),
    })),
    [
      {
        kind: "secret",
        id: "s1",
        target: "/run/secrets/key.pem",
        uid: 70,
        gid: 0,
        mode: 0o400,
        data: "hi",
      },
      {
        kind: "config",
        id: "c1",
        target: "/etc/app.conf",
        uid: 0,
        gid: 5,
        mode: 0o444,
        data: "yo",
      },
    ],
  );
  const body = containerConfig(aWork(), [{ hostPath: "/run/x/0", target: "/run/secrets/key.pem" }]);
  t.strictSame(body.HostConfig["Mounts"], [
    { Type: "bind", Source: "/run/x/0", Target: "/run/secrets/key.pem", ReadOnly: true },
  ]);
  const none = { secrets: new Map<string, Secret>(), configs: new Map<string, Config>() };
  t.throws(() => taskFiles({ assigned, node: NODE }, none), {
    message: "secret reference key not found",
  });
  const bad = aTask({
    container: { Secrets: [{ SecretID: "s1", File: { Name: "../../etc/x" } }] },
  });
  t.throws(() => taskFiles({ assigned: bad, node: NODE }, known), {
    message: /not a file name/,
  });
  const owner = aTask({
    container: { Secrets: [{ SecretID: "s1", File: { Name: "a", UID: "bob" } }] },
  });
  t.throws(() => taskFiles({ assigned: owner, node: NODE }, known), {
    message: /not a numeric id/,
  });
});

t.test(
  "templates in secrets and configs can use the task, its variables and its files",
  async t => {
    const Templating = { Name: "golang" };
    const text = (value: string): string => Buffer.from(value).toString("base64");
    const key: Secret = { ...meta("s1"), spec: { Name: "key", Data: text("{{hi}}") } };
    const conf = (Data: string, driver: Config["spec"]["Templating"] = Templating): Config => ({
      ...meta("c1"),
      spec: { Name: "conf", Data: text(Data), ...(driver && { Templating: driver }) },
    });
    const assigned = aTask({
      container: {
        Env: ["SLOT={{.Task.Slot}}", "EMPTY="],
        Secrets: [{ SecretID: "s1", SecretName: "key", File: { Name: "key.pem" } }],
        Configs: [{ ConfigID: "c1", ConfigName: "conf", File: { Name: "/app.conf" } }],
      },
    });
    const expand = (config: Config): string => {
      const known = { secrets: new Map([["s1", key]]), configs: new Map([["c1", config]]) };
      const files = taskFiles({ assigned, node: NODE }, known);
      return Buffer.from(files.find(file => file.kind === "config")?.data ?? []).toString();
    };
    t.equal(
      expand(
        conf('{{.Service.Name}} {{env "SLOT"}}{{env "EMPTY"}}{{env "none"}} {{secret "key.pem"}}'),
      ),
      "web 1 {{hi}}",
      "the result of a function is not expanded again",
    );
    t.equal(expand({ ...conf(""), spec: { Name: "conf", Data: text("{{x}}") } }), "{{x}}");
    t.throws(() => expand(conf('{{secret "key"}}')), {
      message: /secret target key not found$/,
    });
    t.throws(() => expand(conf("{{env}}")), { message: /needs one name/ });
    t.throws(() => expand(conf("x", { Name: "jinja" })), {
      message: "unrecognized template driver: jinja",
    });
  },
);

t.test("mounts that the node refuses", async t => {
  const cases: readonly (readonly [Mount, string])[] = [
    [{ Type: "volume", Source: "v" }, "invalid mount target, must be an absolute path: "],
    [{ Target: "v" }, "invalid mount target, must be an absolute path: v"],
    [
      { Type: "bind", Source: "v", Target: "/x" },
      "invalid bind mount source, must be an absolute path: v",
    ],
    [
      { Type: "volume", Source: "/v", Target: "/x" },
      "invalid volume mount source, must not be an absolute path: /v",
    ],
    [{ Type: "tmpfs", Source: "v", Target: "/x" }, "invalid tmpfs source, source must be empty"],
  ];
  for (const [mount, message] of cases) {
    t.throws(() => build({ container: { Mounts: [mount] } }), { message });
  }
  t.doesNotThrow(() =>
    build({ container: { Mounts: [{ Source: "v", Target: "/{{.Task.Slot}}" }] } }),
  );
});

t.test("placeholders", async t => {
  const context = placeholderContext({
    service: { id: "s1", name: "web", labels: { tier: "front", "com.example.x": "y" } },
    node: { id: "n1", hostname: "host-1", os: "linux", architecture: "x86_64" },
    task: { id: "t1", name: "web.3.t1", slot: "3" },
  });
  t.equal(expandTemplate("{{.Service.Name}}-{{ .Task.Slot }}", context), "web-3");
  t.equal(expandTemplate('{{join "-" .Service.Name .Task.Slot "z"}}', context), "web-3-z");
  t.equal(
    expandTemplate('{{"{{ .Name }}"}}', context),
    "{{ .Name }}",
    "braces in a string are kept",
  );
  t.throws(() => expandTemplate("{{join}}", context), { message: /needs a separator/ });
  t.throws(() => expandTemplate(`{{/*${"x".repeat(1_100_000)}*/}}`, context), {
    message: /is too long/,
  });
  await assertProperty(
    fc.property(fc.string({ unit: "binary", maxLength: 60 }), text => {
      try {
        return typeof expandTemplate(`{{${text}`, context) === "string";
      } catch (error) {
        return isSwarmError(error, "invalid_argument");
      }
    }),
  );
});

t.test("a volume with other options is reported", async t => {
  const nfs = (host: string) => ({ name: "local", options: { type: "nfs", o: `addr=${host}` } });
  t.equal(volumeNote("data", nfs("a"), nfs("a")), null);
  t.equal(
    volumeNote("data", { name: "", options: {} }, nfs("a")),
    null,
    "a service that asks for no driver gets no note",
  );
  t.match(volumeNote("data", nfs("b"), nfs("a")), /keeps them \(other values of o\): /);
  t.match(
    volumeNote("data", { name: "rexray", options: {} }, nfs("a")),
    /keeps them \(driver local\): /,
  );
});

t.test(
  "inline objects of a compose service are writable, and only configs leave the memory",
  async t => {
    const row = { version: 1, createdAtMs: 0, updatedAtMs: 0, spec: { Name: "x", Data: "" } };
    const inline = { ...row, id: "inline", isInline: true as const };
    const all = new Map([inline, { ...row, id: "file" }].map(object => [object.id, object]));
    const container = {
      Mounts: [{ Type: "volume" as const, Source: "data", Target: "/data" }],
      Secrets: [{ SecretID: "inline", File: { Name: "key" } }],
      Configs: [
        { ConfigID: "inline", File: { Name: "/database.conf" } },
        { ConfigID: "inline", File: { Name: "/data/app.conf" } },
        { ConfigID: "file", File: { Name: "/other.conf" } },
      ],
    };
    const formsOf = (parts: TaskParts) =>
      taskFiles(aWork(parts), { secrets: all, configs: all }).map(file => {
        if (file.isCopied) return "copy";
        return file.isWritable ? "writable" : "read-only";
      });
    const spec = { Labels: { "swarmd.compose": "true" } };
    t.strictSame(formsOf({ spec, container }), ["writable", "copy", "writable", "read-only"]);
    for (const parts of [{ container }, { spec, container: { ...container, ReadOnly: true } }])
      t.strictSame(new Set(formsOf(parts)), new Set(["read-only"]));
  },
);

t.test(
  "a task of a fork gives way to production, and gets none of the Engine's networks",
  async t => {
    const Labels = { "swarmd.fork": "shop" };
    const mount = { Type: "volume", Source: "copy_data", Target: "/data" } as const;
    const { HostConfig } = build({
      container: { OomScoreAdj: -500, Mounts: [mount] },
      spec: { Labels },
    });
    t.hasStrict(HostConfig, { OomScoreAdj: 1_000, CpuShares: 128, NetworkMode: "none" });
    t.strictSame(HostConfig.Mounts, [{ ...mount, VolumeOptions: { Labels } }]);
  },
);
