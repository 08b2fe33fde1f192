import t from "tap";
import {
  allocateEdgePorts,
  allocatePorts,
  edgePortsGivingWay,
} from "../../../src/allocator/core/ports.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import type { EdgePort, Service } from "../../../src/model/state/rows.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode, aService, createService } from "../../support/rows.ts";
import { DESCRIPTION } from "../../support/sim-node.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const named = (host: string): ServiceSpec => ({ Labels: { "swarmd.host": host } });

class World {
  readonly store = new MemoryStore(new VirtualClock());

  add(id: string, spec: ServiceSpec, edge: readonly EdgePort[] = []): Service {
    const endpoint = { spec: {}, ports: [], virtualIps: [], edge };
    this.store.put(...createService(aService({ id, spec: { Name: id, ...spec }, endpoint })));
    const service = this.store.view.table("services").get(id);
    if (service === undefined) throw new Error(`${id} is stored`);
    return service;
  }
}

t.test("the edge gets a port for each port of the containers", async t => {
  const world = new World();
  world.add("shop", named("a.example"), [{ published: 61_000, target: 80 }]);
  const blog = world.add("blog", named("b.example,c.example,b.example:8080/api"));
  t.strictSame(allocateEdgePorts(world.store.view, blog), [
    { published: 61_001, target: 80 },
    { published: 61_002, target: 8080 },
  ]);
  const plain = world.add("plain", {});
  t.strictSame(allocateEdgePorts(world.store.view, plain), []);
});

t.test("it gives way to ports that users publish, and keeps the others", async t => {
  const world = new World();
  const had = [
    { published: 61_000, target: 80 },
    { published: 61_001, target: 8080 },
  ];
  world.add("shop", named("a.example,a.example:8080/api"), had);
  const Ports = [{ TargetPort: 5432, PublishedPort: 61_000 }];
  const db = world.add("db", { EndpointSpec: { Ports } });
  const changes = edgePortsGivingWay(world.store.view, db);
  t.match(
    changes,
    exactly([
      {
        id: "shop",
        fields: { endpoint: { edge: exactly([{ published: 61_002, target: 80 }, had[1]]) } },
      },
    ]),
  );
});

t.test("chosen numbers avoid the ports of the cluster itself", async t => {
  const world = new World();
  const addresses = { listenAddr: "0.0.0.0:30000", apiAddr: ":30001", httpAddr: ":61000" };
  const row = aNode({ id: "m1", description: { ...DESCRIPTION, ...addresses } });
  world.store.put({ op: "create", table: "nodes", row });
  const { view } = world.store;
  const Ports = [{ TargetPort: 80 }, { TargetPort: 53, Protocol: "udp" }] as const;
  const web = world.add("web", { ...named("a.example"), EndpointSpec: { Ports } });
  t.match(allocatePorts(view, web), {
    ports: exactly([{ PublishedPort: 30_002 }, { PublishedPort: 30_000 }]),
  });
  t.strictSame(allocateEdgePorts(view, web), [{ published: 61_001, target: 80 }]);
  const ports = [{ TargetPort: 80, PublishedPort: 30_001 }];
  const kept = allocatePorts(view, { ...web, endpoint: { ...web.endpoint, ports } });
  t.match(
    kept,
    { ports: exactly([{ PublishedPort: 30_001 }, { PublishedPort: 30_000 }]) },
    "a service keeps the one that it has",
  );
});
