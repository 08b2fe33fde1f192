import { NetworkTables } from "../../src/dispatcher/core/network-tables.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { asOneOff } from "../../src/model/service/one-off.ts";
import type { Change } from "../../src/model/state/change.ts";
import type { Switch } from "../../src/model/state/release-rows.ts";
import { specRowId, type Task } from "../../src/model/state/rows.ts";
import { STACK_LABEL } from "../../src/model/state/stack-names.ts";
import { type NetworkPlan, planNetwork } from "../../src/overlay/core/plan.ts";
import { OverlayTable } from "../../src/overlay/core/table.ts";
import { MemoryStore } from "./memory-store.ts";
import { aNetwork, aNode, aService, aStatus, aTask, createService } from "./rows.ts";
import { VirtualClock } from "./virtual-clock.ts";

/** A project in the middle of a switch, and the tables that its only node gets. */

/** The last number of each address. The ids of tasks are `service.specVersion`. */
const NUMBERS = {
  gateway: 1,
  api: 2,
  "api.1": 11,
  "api.2": 12,
  "front.1": 21,
  "front.2": 22,
  "worker.1": 31,
  "worker.2": 32,
  "proxy.1": 41,
  "proxy.2": 42,
  "run.1": 51,
  "guest.1": 61,
} as const;

export type Place = keyof typeof NUMBERS;
export const RELEASE_ID = "shop/2";

export function addressesAt(place: Place): readonly [string, string] {
  return [`10.0.1.${NUMBERS[place]}`, `fd00:1::${NUMBERS[place]}`];
}

function specOf(id: string, Image: string, stack = "shop"): NamedSpec {
  const TaskTemplate = {
    ContainerSpec: { Image, Hostname: `${id}-host` },
    Networks: [{ Target: "net" }],
  };
  const EndpointSpec = { Mode: id === "api" ? "vip" : "dnsrr" } as const;
  return { Name: `${stack}_${id}`, Labels: { [STACK_LABEL]: stack }, TaskTemplate, EndpointSpec };
}

function create(id: string, spec: NamedSpec): readonly Change[] {
  const virtualIps = id === "api" ? addressesAt(id).map(addr => ({ networkId: "net", addr })) : [];
  return createService(aService({ id, spec, endpoint: { spec: {}, ports: [], virtualIps } }));
}

function update(serviceId: string, spec: NamedSpec): readonly Change[] {
  const row = { id: specRowId(serviceId, 2), serviceId, specVersion: 2, spec };
  return [
    { op: "patch", table: "services", id: serviceId, fields: { spec, specVersion: 2 } },
    { op: "create", table: "serviceSpecs", row },
  ];
}

/**
 * The release switches `api` and `front`, replaces `worker`, and only scales `proxy`. `run` is a job of
 * `compose run`, and `guest` belongs to another project. At first, only the old tasks run.
 */
export class SwitchTables {
  readonly #clock = new VirtualClock();
  readonly store = new MemoryStore(this.#clock);
  readonly leader = new NetworkTables();
  readonly node = new OverlayTable();

  constructor() {
    const { store, leader, node } = this;
    const [gateway, gateway6] = addressesAt("gateway");
    const subnets = [
      { subnet: "10.0.1.0/24", gateway },
      { subnet: "fd00:1::/64", gateway: gateway6 },
    ];
    const ids = ["api", "front", "worker", "proxy"];
    store.put(
      { op: "create", table: "networks", row: aNetwork({ id: "net", subnets }) },
      { op: "create", table: "nodes", row: aNode({ id: "n1" }) },
      ...ids.flatMap(id => create(id, specOf(id, "old"))),
      ...create("guest", specOf("guest", "old", "blog")),
    );
    leader.reset(store.view);
    const item = { id: "n1", index: 1, addr: "192.0.2.1", publicKey: "" };
    node.apply([{ action: "update", kind: "host", item }, ...leader.everythingOf("net")], true);
    store.onCommit(commit => {
      node.apply(leader.observe(commit, store.view).changes.get("net") ?? [], false);
    });
    for (const id of ["api.1", "front.1", "worker.1", "proxy.1"] as const) this.start(id);
    this.#clock.advance(1_000);
    this.#deploy(ids);
  }

  #deploy(ids: readonly string[]): void {
    const specs = new Map(ids.map(id => [id, specOf(id, id === "proxy" ? "old" : "new")]));
    const services = [...specs.values()];
    const row = {
      id: RELEASE_ID,
      stack: "shop",
      number: 2,
      origin: "compose up",
      by: "",
      services,
      watched: services.map(({ Name }) => Name),
      changes: [],
      state: "deploying",
      switch: { services: ["shop_api", "shop_front"], serves: "old" },
    } as const;
    this.store.put(
      ...[...specs].flatMap(([id, spec]) => update(id, spec)),
      { op: "create", table: "releases", row },
      ...create("run", { ...asOneOff(specOf("run", "new"), false), Name: "shop_run" }),
    );
  }

  start(id: Place, fields: Partial<Task> = {}): void {
    const [serviceId = "", version] = id.split(".");
    const networks = [{ networkId: "net", addresses: addressesAt(id), aliases: [] }];
    const status = aStatus("running", { pid: 1 });
    const own = { id, serviceId, specVersion: Number(version), nodeId: "n1", networks, status };
    this.store.put({ op: "create", table: "tasks", row: aTask({ ...own, ...fields }) });
  }

  /** Gives one version the traffic. The new tasks of `api` and `front` must exist. */
  serve(serves: Switch["serves"]): void {
    const flags = (["api.1", "api.2", "front.1", "front.2"] as const).map((id): Change => {
      const isSpare = id.endsWith(".2") === (serves === "old");
      return { op: "patch", table: "tasks", id, fields: { isSpare } };
    });
    const fields = { switch: { services: ["shop_api", "shop_front"], serves } };
    this.store.put(...flags, { op: "patch", table: "releases", id: RELEASE_ID, fields });
  }

  plan(): NetworkPlan {
    const plan = planNetwork(this.node, "net", {
      nodeId: "n1",
      joined: new Map([["net", new Set(addressesAt("api.1").concat(addressesAt("api.2")))]]),
      used: new Set(),
      ipv6: true,
      publishes: true,
      resolved: new Map(),
      underlay: { mtu: 1_500, hasAddr: true },
      mesh: null,
    });
    if (plan === null) throw new Error("the node has the network");
    return plan;
  }
}
