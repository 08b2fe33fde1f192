import t from "tap";
import { networkCopy, serviceCopy, withDataLabels } from "../../../cli/from-swarm/core/copies.ts";
import {
  type Finding,
  type SeenEngine,
  surveyFindings,
} from "../../../cli/from-swarm/core/findings.ts";
import {
  holdFor,
  type Present,
  placesOf,
  takeoverHoldOf,
  withHold,
} from "../../../cli/from-swarm/core/holds.ts";
import { pastTasks } from "../../../cli/from-swarm/core/slots.ts";
import { containerCopy } from "../../../cli/from-swarm/core/standalone.ts";
import type {
  ApiNetwork,
  Choices,
  ListedContainer,
  OldSwarm,
} from "../../../cli/from-swarm/core/swarm.ts";
import { findingsOfReturn } from "../../../cli/from-swarm/core/way-back.ts";
import { checkSameChoices } from "../../../cli/from-swarm/switch.ts";
import type { ApiNode, ApiService, ApiTask } from "../../../cli/types.ts";
import type { VolumeView } from "../../../src/model/answers/slot-views.ts";
import type { ContainerSpec, ServiceSpec, TaskSpec } from "../../../src/model/api/service-spec.ts";
import { FORMER_ID_LABEL } from "../../../src/model/state/old-swarm.ts";
import { fingerprint } from "../../../src/system/fingerprint.ts";
import { exactly } from "../../support/exactly.ts";

const META = { Version: { Index: 1 }, CreatedAt: "2026-01-01T00:00:00Z", UpdatedAt: "" };
const NONE: Choices = { socket: null, without: [], allowEmpty: [], givenSecrets: [] };
const FRONT: ApiNetwork = {
  Id: "f".repeat(25),
  Name: "front",
  Driver: "overlay",
  IPAM: { Config: [{ Subnet: "10.0.1.0/24", Gateway: "10.0.1.1" }] },
};

function service(
  Name: string,
  container: ContainerSpec = {},
  task: TaskSpec = {},
  spec: ServiceSpec = {},
): ApiService {
  const TaskTemplate = { ContainerSpec: { Image: "app:1", ...container }, ...task };
  return {
    ID: Name,
    ...META,
    Spec: { Name, Mode: { Replicated: { Replicas: 1 } }, TaskTemplate, ...spec },
  };
}

function withVolume(name: string, Source = "data", Replicas = 1, task: TaskSpec = {}): ApiService {
  return service(name, { Mounts: [{ Type: "volume", Source, Target: "/data" }] }, task, {
    Mode: { Replicated: { Replicas } },
  });
}

let tasks = 0;
/** Each is newer than the one before. `states` is the desired and the present one. */
function task(
  ServiceID: string,
  Slot: number,
  NodeID: string,
  states = "running running",
): ApiTask {
  const [DesiredState, State] = states.split(" ") as [
    ApiTask["DesiredState"],
    ApiTask["DesiredState"],
  ];
  const ContainerStatus = { ContainerID: ["pending", "rejected"].includes(State) ? "" : "c" };
  tasks += 1;
  const CreatedAt = `2026-01-01T00:00:00.${String(tasks).padStart(3, "0")}Z`;
  return {
    ID: `t${tasks}`,
    ...META,
    CreatedAt,
    ServiceID,
    Slot,
    NodeID,
    Spec: {},
    DesiredState,
    Status: { Timestamp: "", State, ContainerStatus },
  };
}

function node(ID: string, former?: string): ApiNode {
  const Labels = former === undefined ? {} : { [FORMER_ID_LABEL]: former };
  return {
    ID,
    ...META,
    Spec: { Role: "worker", Availability: "active", Labels },
    Description: { Hostname: ID },
    Status: { State: "ready" },
  };
}

function swarm(parts: Partial<OldSwarm>): OldSwarm {
  const lists = {
    services: [],
    tasks: [],
    networks: [FRONT],
    secrets: [],
    configs: [],
    plugins: [],
  };
  const nodes = ["a", "b", "c"].map(id => node(id));
  return {
    swarm: { ID: "s", ...META, Spec: {} },
    predefined: new Map(),
    nodes,
    ...lists,
    ...parts,
  };
}

function cluster(parts: Partial<Present>): Present {
  const nodes = [node("A", "a"), node("B", "b"), node("C", "c"), node("D")];
  return { nodes, services: [], tasks: [], volumes: [], ...parts };
}

function container(name: string, fields: Partial<ListedContainer> = {}): ListedContainer {
  const rest = { ImageID: "", Labels: null, State: "running", Mounts: null, HostConfig: {} };
  return {
    Id: name,
    Names: [`/${name}`],
    ...rest,
    NetworkSettings: { Networks: { front: {} } },
    ...fields,
  };
}

function blocking(findings: readonly Finding[]): string {
  return findings
    .filter(({ blocks }) => blocks)
    .map(({ text }) => text)
    .join("\n");
}

function blockers(
  parts: Partial<OldSwarm>,
  choices: Partial<Choices> = {},
  engine: Partial<SeenEngine> = {},
): string {
  const engines = [
    { hostname: "a", containers: [], filledVolumes: [], autoRemoved: [], ...engine },
  ];
  return blocking(surveyFindings({ old: swarm(parts), engines, choices: { ...NONE, ...choices } }));
}

t.test("each blocker is named, and leaving its service out resolves it", async t => {
  const macvlan = { Id: "m", Name: "lan", Driver: "macvlan" };
  const File = { Name: "x", UID: "0", GID: "0", Mode: 0o400 };
  const secrets = [{ ID: "x", ...META, Spec: { Name: "x", Driver: { Name: "vault" } } }];
  const cases: readonly (readonly [RegExp, Partial<OldSwarm>])[] = [
    [/is being updated/, { services: [{ ...service("s"), UpdateStatus: { State: "updating" } }] }],
    [
      /has a paused update/,
      {
        services: [{ ...service("s"), UpdateStatus: { State: "rollback_paused" } }],
        tasks: [task("s", 1, "a")],
      },
    ],
    [
      /job that has not ended/,
      {
        services: [service("s", {}, {}, { Mode: { GlobalJob: {} } })],
        tasks: [task("s", 0, "a", "complete running")],
      },
    ],
    [
      /CSI volume/,
      { services: [service("s", { Mounts: [{ Type: "cluster", Source: "v", Target: "/v" }] })] },
    ],
    [/after the node's id/, { services: [withVolume("s", "v-{{.Node.ID}}")] }],
    [
      /publishes port 2378/,
      {
        services: [
          service(
            "s",
            {},
            {},
            { EndpointSpec: { Ports: [{ TargetPort: 1, PublishedPort: 2378 }] } },
          ),
        ],
      },
    ],
    [
      /not valid for swarmd: .*swarmd.data/,
      { services: [service("s", {}, {}, { Labels: { "swarmd.data": "odd" } })] },
    ],
    [
      /network lan .* driver macvlan/,
      { networks: [macvlan], services: [service("s", {}, { Networks: [{ Target: "m" }] })] },
    ],
    [
      /secret x comes from a driver/,
      {
        secrets,
        services: [service("s", { Secrets: [{ SecretID: "x", SecretName: "x", File }] })],
      },
    ],
    [/installs a plugin/, { plugins: ["s"] }],
    [
      /docker.sock is mounted by s/,
      {
        services: [
          service("s", { Mounts: [{ Type: "bind", Source: "/run/docker.sock", Target: "/s" }] }),
        ],
      },
    ],
  ];
  for (const [text, parts] of cases) {
    t.match(blockers(parts), text);
    t.equal(blockers(parts, { without: ["s"] }), "", `${text} is resolved`);
  }
  t.equal(blockers({ services: [withVolume("s")], tasks: [task("s", 1, "a")] }), "");
  const ranOnce = {
    services: [{ ...service("s"), UpdateStatus: { State: "paused" } }],
    tasks: [task("s", 1, "a", "shutdown complete")],
  };
  t.equal(blockers(ranOnce), "");
  t.match(blockers({}, { without: ["typo"] }), /the swarm has no service typo/);
});

t.test("standalone containers that a copy would harm are blockers", async t => {
  const tool = container("tool");
  t.equal(blockers({}, {}, { containers: [tool] }), "");
  t.match(blockers({}, {}, { containers: [tool], autoRemoved: ["tool"] }), /started with --rm/);
  const sharer = container("vpn", {
    HostConfig: { NetworkMode: "container:tool" },
    NetworkSettings: null,
  });
  t.match(blockers({}, {}, { containers: [tool, sharer] }), /shares its network with vpn/);
  const networks = [{ ...FRONT, Driver: "macvlan" }];
  t.match(
    blockers({ networks }, {}, { containers: [tool] }),
    /is on network front, which cannot be moved/,
  );
});

t.test("copies differ only where they must", async t => {
  const Options = { "com.docker.network.driver.overlay.vxlanid_list": "4097", encrypted: "" };
  t.strictSame(networkCopy({ ...FRONT, Options }).Options, { encrypted: "" });
  const Mounts = [{ Type: "bind", Source: "/var/run/docker.sock", Target: "/s" }] as const;
  const agent = service("agent", { Mounts });
  t.strictSame(serviceCopy(agent, swarm({}), { socket: "engine" }), agent.Spec);
  t.match(
    serviceCopy(agent, swarm({}), { socket: "swarmd" }).TaskTemplate?.ContainerSpec?.Mounts,
    exactly([{ Source: "/run/swarmd/swarmd.sock", Target: "/s" }]),
  );
});

t.test("a replica's node is the last one on which it ran", async t => {
  const newIds = new Map([
    ["a", "A"],
    ["b", "B"],
  ]);
  const past = (...all: ApiTask[]) => pastTasks(withVolume("db"), all, { newIds, seenUntil: "" });
  const failed = task("db", 1, "a", "shutdown failed");
  const continues = [{ Slot: 1, NodeID: "A", State: "shutdown", Continues: true }];
  const elsewhere = [task("db", 1, "b", "shutdown rejected"), task("db", 1, "b", "ready ready")];
  t.strictSame(past(failed, ...elsewhere), [{ ...continues[0], State: "failed" }]);
  const drained = [task("db", 1, "a", "shutdown shutdown"), task("db", 1, "", "running pending")];
  t.strictSame(
    past(...drained),
    [{ ...continues[0], Continues: false }],
    "the scheduler finds it a node",
  );
  const seen = pastTasks(withVolume("db"), [failed], { newIds, seenUntil: "2026-02" });
  t.match(seen, exactly([{ NodeID: "" }]), "swarmd knows better where the volume is by now");
  t.strictSame(
    past(task("db", 1, "a"), task("db", 1, "b", "running starting")),
    continues,
    "start-first",
  );
  t.strictSame(past(task("db", 1, "", "running pending")), []);
  t.match(past(failed), exactly([{ State: "failed", Continues: false }]));
  t.match(
    past(task("db", 1, "gone", "shutdown complete")),
    exactly([{ NodeID: "", State: "complete" }]),
  );
});

t.test(
  "a container's copy keeps its volumes and aliases, and not swarmd's name server",
  async t => {
    const mount = { Type: "volume", Source: "", RW: true };
    const original = {
      Id: "0123456789abcdef",
      Config: { Env: ["A=1"] },
      HostConfig: {
        Dns: ["10.0.1.1", "9.9.9.9"],
        Binds: ["named:/named/", "/run/swarmd/swarmd.sock:/s:ro"],
        Mounts: [{ Type: "volume", Target: "/second" }],
      },
      Mounts: ["named", "first", "second"].map(Name => ({
        ...mount,
        Name,
        Destination: `/${Name}`,
      })),
      NetworkSettings: {
        Networks: {
          bridge: {},
          [`front-${"f".repeat(12)}`]: { Aliases: ["helper", "0123456789ab"] },
        },
      },
    };
    t.strictSame(JSON.parse(JSON.stringify(containerCopy(original, [FRONT], "swarm"))), {
      body: {
        Env: ["A=1"],
        HostConfig: {
          Dns: ["9.9.9.9"],
          Binds: ["named:/named/", "/var/run/docker.sock:/s:ro", "first:/first", "second:/second"],
          Mounts: [],
          NetworkMode: "front",
        },
        NetworkingConfig: { EndpointsConfig: { front: { Aliases: ["helper"] } } },
      },
      further: [["bridge", { Aliases: [] }]],
    });
  },
);

/** After the switch, the swarm's task waits for a node. */
function waiting(one: ApiService): OldSwarm {
  return swarm({
    services: [one],
    tasks: [task(one.ID, 1, "a", "shutdown shutdown"), task(one.ID, 1, "", "running pending")],
  });
}

t.test("on the way back, a service goes where its data is now", async t => {
  const db = withVolume("db");
  const nodesOf = (parts: Partial<Present>, free: string[] = []) =>
    placesOf(waiting(db), cluster(parts), free)[0]?.nodes;
  const volume = (nodeId: string, state: VolumeView["state"]) => ({
    name: "data",
    nodeId,
    hostname: "",
    service: "db",
    slot: 1,
    state,
  });
  const moved = { services: [db], tasks: [task("db", 1, "B")] };
  t.strictSame(nodesOf(moved), ["b"]);
  t.strictSame(nodesOf(moved, ["db"]), ["b"], "--allow-empty gives up no known place");
  t.strictSame(nodesOf({}), ["a"], "swarmd never had it");
  t.strictSame(
    nodesOf({ volumes: [volume("A", "left"), volume("C", "in use")] }),
    ["c"],
    "it has stopped since a move",
  );
  t.strictSame(nodesOf({ volumes: [volume("B", "left")] }), ["b"], "it was removed");
  const both = cluster({ volumes: [volume("A", "left"), volume("B", "left")] });
  t.match(
    blocking(findingsOfReturn(waiting(db), both, NONE)),
    /not known on which host service db has its data/,
  );
  t.strictSame(
    placesOf(
      swarm({ services: [db], tasks: [task("db", 1, "a", "shutdown complete")] }),
      cluster({}),
      [],
    ),
    [],
    "what has ended is left alone",
  );
});

t.test("a hold leaves nothing behind", async t => {
  const db = withVolume("db", "data", 1, { Placement: { Constraints: ["node.id != c"] } });
  const old = waiting(db);
  const [hold = null] = placesOf(
    old,
    cluster({ services: [db], tasks: [task("db", 1, "B")] }),
    [],
  ).map(place => holdFor(place, old));
  const held = withHold(withHold(db.Spec, hold), hold);
  t.strictSame(takeoverHoldOf(held), hold);
  t.strictSame(held.Mode, { Replicated: { Replicas: 0 } });
  t.strictSame(
    held.TaskTemplate?.Placement?.Constraints?.map(text => text.trim()),
    ["node.id != c", "node.id != a", "node.id != c"],
  );
  t.equal(fingerprint(withHold(held, null)), fingerprint(db.Spec));
  t.not(fingerprint(held), fingerprint(db.Spec));
});

t.test("the labels that protect data go back to the swarm, and no others", async t => {
  const labelled = (Labels: Record<string, string>) => service("db", {}, {}, { Labels });
  const inSwarm = labelled({ own: "1", "swarmd.backup": "off" });
  const kept = labelled({ own: "1", "swarmd.data": "keep" });
  const other = labelled({ own: "2", "swarmd.data": "keep" });
  t.strictSame(withDataLabels(inSwarm.Spec, other.Spec), kept.Spec);
  t.equal(withDataLabels(kept.Spec, other.Spec), kept.Spec);
  const notes = (copy: ApiService): string =>
    JSON.stringify(findingsOfReturn(waiting(inSwarm), cluster({ services: [copy] }), NONE));
  t.notMatch(notes(kept), /were changed/);
  t.match(notes(other), /were changed/);
});

t.test("blockers of the way back", async t => {
  const found = (old: OldSwarm, parts: Partial<Present>): string =>
    blocking(findingsOfReturn(old, cluster(parts), NONE));
  const db = withVolume("db");
  t.equal(found(waiting(db), { services: [db], tasks: [task("db", 1, "B")] }), "");
  t.match(
    found(waiting(db), { services: [db], tasks: [task("db", 1, "D")] }),
    /data on D, which is not in the swarm/,
  );
  const shards = withVolume("db", "v-{{.Task.Slot}}", 3);
  const gap = [task("db", 1, "A"), task("db", 2, "", "running pending"), task("db", 3, "C")];
  t.match(
    found(waiting(shards), { services: [shards], tasks: gap }),
    /some slots of service db are missing/,
  );
  const on = (host: string) =>
    withVolume("db", "data", 1, { Placement: { Constraints: [`node.hostname==${host}`] } });
  t.match(
    found(waiting(on("a")), { services: [on("b")], tasks: [task("db", 1, "B")] }),
    /with other constraints/,
  );
  const Endpoint = { Ports: [{ TargetPort: 80, PublishedPort: 80 }] };
  t.match(
    found(waiting({ ...service("web"), Endpoint }), {
      services: [{ ...service("new"), Endpoint }],
    }),
    /new publishes a port/,
  );
  const job = service("job", {}, {}, { Mode: { GlobalJob: {} } });
  const after = (states: string) =>
    found(swarm({ services: [job], tasks: [task("job", 0, "a", states)] }), {});
  t.equal(after("complete complete"), "");
  t.match(after("shutdown complete"), /would run the global job job again/);
});

t.test("an incomplete switch is not continued against the flags", async t => {
  const none: Choices = { socket: null, without: [], allowEmpty: [], givenSecrets: [] };
  const earlier: Choices = { ...none, socket: "swarmd", without: ["db"] };
  for (const given of [earlier, none]) t.doesNotThrow(() => checkSameChoices(earlier, given));
  t.throws(() => checkSameChoices(earlier, { ...none, without: ["web"] }), /--without web/);
  t.throws(() => checkSameChoices(earlier, { ...none, socket: "engine" }), /--socket engine/);
});
