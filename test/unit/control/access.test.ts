import t from "tap";
import type { Right } from "../../../src/model/access/person.ts";
import type { Mount, NamedSpec, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import type { NodeQuestion } from "../../../src/model/node/questions.ts";
import { withNetworks } from "../../../src/model/service/edit-spec.ts";
import { toolIn } from "../../../src/model/service/foreign-labels.ts";
import { asOneOff } from "../../../src/model/service/one-off.ts";
import { serviceSpecDto } from "../../../src/model/service/spec-json.ts";
import { fillProjects } from "../../support/access-samples.ts";
import { anId, aSpec, create, never, refused, update } from "../../support/control-calls.ts";
import { type ControlRig, controlRig, SELF_ID } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import type { OperationArgs, OperationName } from "../../support/operations.ts";
import { aStatus, aTask } from "../../support/rows.ts";
import { DESCRIPTION } from "../../support/sim-node.ts";

/** What people may do to the cluster's objects. */

const LATER = 8e15;

/** A rig whose client speaks for somebody with these rights. */
function as(rig: ControlRig, ...rights: readonly string[]): ControlRig {
  const name = rights.join("+");
  const ids = rights.map(right => {
    const [role = "", project = ""] = right.split(" ");
    const id = `${name}/${right}`;
    if (rig.store.view.table("access").get(id) === undefined) {
      const right = { role: role as Right["role"], project };
      const row = { id, name, ...right, address: "", expiresAtMs: LATER, usedAtMs: 0 };
      rig.store.put({ op: "create", table: "access", row });
    }
    return id;
  });
  return { ...rig, client: rig.client.as(ids[0] ?? "") as ControlRig["client"] };
}

const ask = <K extends OperationName>(
  rig: ControlRig,
  op: K,
  args: OperationArgs<K>,
): Promise<string> => refused(rig.client.call(op, args, never));

const withMount = (name: string, Source: string, Type: "bind" | "volume" = "bind"): NamedSpec =>
  aSpec(name, {
    TaskTemplate: {
      ContainerSpec: {
        Image: "app:1",
        Env: ["KEY=secret"],
        Mounts: [{ Type, Source, Target: "/x" }],
      },
    },
  });

async function service(rig: ControlRig, ref: string): Promise<ServiceSpec> {
  return (await rig.client.call("service.get", { ref }, never)).spec;
}

t.test("a project has the objects with its name and those that begin with it", async t => {
  const rig = controlRig();
  for (const name of ["shop", "shop_web", "shopping", "shop-2", "blog_web"]) {
    await create(rig, aSpec(name));
  }
  const filters = {};
  const names = async (one: ControlRig): Promise<unknown> => {
    const list = await one.client.call("service.list", { filters, status: false }, never);
    return list.map(({ service }) => service.spec.Name).sort();
  };
  t.strictSame(await names(as(rig, "view shop")), ["shop", "shop_web"]);
  t.strictSame(await names(as(rig, "view shop", "view blog")), ["blog_web", "shop", "shop_web"]);
  t.equal(((await names(as(rig, "view"))) as unknown[]).length, 5, "without a project: all");
  const colleague = as(rig, "deploy shop");
  t.equal(
    await ask(colleague, "service.get", { ref: "blog_web" }),
    "404 service blog_web not found",
  );
  t.equal(
    await ask(colleague, "service.remove", { ref: "shopping" }),
    "404 service shopping not found",
  );
  t.match(await refused(create(colleague, aSpec("blog_db"))), /^403 service blog_db is outside/);
  t.match(await refused(create(colleague, aSpec(""))), /^403 .* use the names shop or shop_…/);
  t.equal(await refused(create(colleague, aSpec("shop_db"))), "done");
});

t.test("operate takes another version of the image, scales, restarts and rolls back", async t => {
  const rig = controlRig();
  const spec = aSpec("shop_web", {
    Labels: { "com.docker.stack.namespace": "shop", "com.docker.stack.image": "reg.io/app:1" },
    TaskTemplate: { ContainerSpec: { Image: "reg.io/app:1", Env: ["KEY=secret", "A=1"] } },
  });
  await create(rig, spec);
  const ci = as(rig, "operate shop");
  const shown = await service(ci, "shop_web");
  t.strictSame(shown.TaskTemplate?.ContainerSpec?.Env, ["KEY=(hidden)", "A=(hidden)"]);
  const withImage = (Image: string, more = {}): ServiceSpec => ({
    ...shown,
    Labels: { ...shown.Labels, "com.docker.stack.image": Image },
    TaskTemplate: { ContainerSpec: { ...shown.TaskTemplate?.ContainerSpec, Image }, ...more },
  });
  const next = withImage("reg.io/app:2", { ForceUpdate: 1 });
  const Mode = { Replicated: { Replicas: 5 } };
  await update(ci, "shop_web", { ...next, Mode });
  const stored = await service(rig, "shop_web");
  t.strictSame(
    stored.TaskTemplate?.ContainerSpec?.Env,
    ["KEY=secret", "A=1"],
    "an update keeps the values that the client may not see",
  );
  t.match(stored, { Mode, TaskTemplate: { ContainerSpec: { Image: "reg.io/app:2" } } });
  await update(ci, "shop_web", shown, { rollback: "previous" });
  t.match(await service(rig, "shop_web"), spec);

  await update(as(rig, "deploy shop"), "shop_web", shown);
  const kept = (await service(rig, "shop_web")).TaskTemplate?.ContainerSpec?.Env;
  t.strictSame(kept, ["KEY=secret", "A=1"], "somebody with a new role sends what she read before");

  const needs = /^403 .* needs the role deploy for shop_web: an admin can grant it/;
  const others: readonly ServiceSpec[] = [
    withImage("other.io/app:2"),
    withImage("reg.io/app2:1"),
    { ...shown, Labels: { ...shown.Labels, more: "1" } },
    { ...shown, Mode: { Global: {} } },
    { ...shown, EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] } },
    withImage("reg.io/app:2", { Placement: { Constraints: ["node.role==manager"] } }),
  ];
  for (const one of others) t.match(await refused(update(ci, "shop_web", one)), needs);
  const command = { ...shown.TaskTemplate?.ContainerSpec, Command: ["sh"] };
  const changed = { ...shown, TaskTemplate: { ContainerSpec: command } };
  t.match(await refused(update(ci, "shop_web", changed)), needs);
  t.match(await ask(ci, "service.remove", { ref: "shop_web" }), needs);
  t.match(await refused(update(as(rig, "view shop"), "shop_web", next)), /needs the role operate/);
});

t.test("services with power over their hosts belong to admins", async t => {
  const rig = controlRig();
  const serviceId = await create(rig, withMount("shop_agent", "/srv"));
  const task = aTask({ id: "t1", serviceId, serviceName: "shop_agent", slot: 1 });
  rig.store.put({
    op: "create",
    table: "tasks",
    row: { ...task, status: { ...task.status, state: "running", containerId: "c0ffee" } },
  });
  const colleague = as(rig, "deploy shop");
  const power =
    /^403 service shop_\w+ (has|would get) host privileges \(.+\): only a cluster admin/;
  const shown = await service(colleague, "shop_agent");
  t.strictSame(shown.TaskTemplate?.ContainerSpec?.Env, ["KEY=(hidden)"]);
  await update(colleague, "shop_agent", { ...shown, Mode: { Replicated: { Replicas: 3 } } });
  t.match(await service(rig, "shop_agent"), { ...withMount("shop_agent", "/srv") });
  const command = { ...shown.TaskTemplate?.ContainerSpec, Args: ["sh"] };
  const changed = { ...shown, TaskTemplate: { ContainerSpec: command } };
  t.match(await refused(update(colleague, "shop_agent", changed)), power);
  t.match(await ask(colleague, "service.remove", { ref: "shop_agent" }), power);
  const look = { ref: "shop_agent.1" };
  t.match(
    await ask(colleague, "task.container", { ...look, role: "deploy" }),
    /^403 container .* \(mount of \/srv\):/,
  );
  const found = await colleague.client.call("task.container", look, never);
  t.match(found, { containerId: "c0ffee", hidesValues: true });
  const companion = aSpec("shop_spy", { Labels: { "swarmd.with": "shop_agent" } });
  t.match(await refused(create(colleague, companion)), power);
  t.match(await refused(create(colleague, asOneOff(companion, false))), power);
  t.match(await refused(create(colleague, withMount("shop_x", "/etc"))), power);
  t.match(await refused(create(as(rig, "deploy"), withMount("shop_x", "/etc"))), power);
  t.match(await refused(create(as(rig, "admin shop"), withMount("shop_x", "/etc"))), power);
  t.equal(await refused(create(as(rig, "admin"), withMount("shop_x", "/etc"))), "done");
});

t.test("a rollback brings back nothing that the person could not set", async t => {
  const rig = controlRig();
  await create(rig, withMount("shop_web", "/srv"));
  await update(rig, "shop_web", withMount("shop_web", "shop_data", "volume"));
  for (const role of ["operate", "deploy"]) {
    const colleague = as(rig, `${role} shop`);
    const shown = await service(colleague, "shop_web");
    t.match(
      await refused(update(colleague, "shop_web", shown, { rollback: "previous" })),
      /^403 service shop_web would get host privileges \(mount of \/srv\)/,
    );
  }
});

t.test("a service cannot name what belongs to another project", async t => {
  const rig = controlRig();
  const colleague = as(rig, "deploy shop");
  as(rig, "deploy blog");
  const networks = new Map<string, string>();
  for (const [Name, Attachable] of [
    ["blog_default", true],
    ["backend", false],
    ["edge", true],
    ["shop_default", false],
  ] as const) {
    const spec = { Name, Driver: "overlay", Attachable };
    const { id } = await rig.client.call("network.create", { id: anId(), spec }, never);
    networks.set(Name, id);
  }
  const on = (name: string, Target: string, Aliases: readonly string[] = []): ServiceSpec =>
    aSpec(name, {
      TaskTemplate: { ContainerSpec: { Image: "app:1" }, Networks: [{ Target, Aliases }] },
    });
  await create(rig, on("blog_web", networks.get("edge") ?? ""));
  const refusals: readonly (readonly [ServiceSpec, RegExp])[] = [
    [withMount("shop_a", "blog_data", "volume"), /volume blog_data is outside/],
    [withMount("shop_a", "{{.Node.ID}}", "volume"), /volume {{.Node.ID}} is outside/],
    [aSpec("shop_a", { Labels: { "swarmd.with": "blog_web" } }), /service blog_web is outside/],
    [
      asOneOff(aSpec("shop_a", { Labels: { "swarmd.with": "blog_web" } }), false),
      /service blog_web is outside/,
    ],
    [aSpec("shop_a", { Labels: { "swarmd.after": "blog_web" } }), /blog_web is outside/],
    [aSpec("shop_a", { Labels: { "com.docker.stack.namespace": "blog" } }), /stack blog is/],
    [on("shop_a", "blog_default"), /^404 network blog_default not found/],
    [on("shop_a", "backend"), /^404 network backend not found/],
    [on("shop_a", "missing"), /network missing not found/],
    [on("shop_a", "edge", ["blog_web"]), /alias blog_web on network edge is outside/],
    [on("shop_a", "edge", ["tasks.BLOG_web.edge"]), /alias tasks.BLOG_web.edge on network/],
    [on("shop_a", "edge", ["blog_later"]), /alias blog_later on network edge is outside/],
    [on("shop_a", "edge", ["blog.example.com"]), /alias blog.example.com on network edge/],
    [
      aSpec("shop_a", {
        TaskTemplate: {
          ContainerSpec: { Image: "app:1", Hostname: "blog.example.com" },
          Networks: [{ Target: "edge" }],
        },
      }),
      /hostname blog.example.com on network edge is outside/,
    ],
  ];
  for (const [spec, text] of refusals) t.match(await refused(create(colleague, spec)), text);
  t.equal(
    await refused(create(colleague, on("shop_a", "edge", ["a", "blog", "shop.example.com"]))),
    "done",
  );
  t.equal(await refused(create(colleague, on("shop_b", "shop_default", ["blog_web"]))), "done");
  t.match(await ask(colleague, "network.remove", { ref: "edge" }), /^403 .* needs the role deploy/);
  t.match(await ask(colleague, "network.remove", { ref: "backend" }), /^404/);
  const list = await colleague.client.call("network.list", {}, never);
  t.strictSame(list.map(({ network }) => network.spec.Name).sort(), [
    "edge",
    "ingress",
    "shop_default",
  ]);
  const edge = await colleague.client.call("network.get", { ref: "edge" }, never);
  t.strictSame(edge.services, []);
});

t.test("the files of a service with power are not mounted elsewhere", async t => {
  const rig = controlRig();
  const Mounts: Mount[] = [
    { Type: "bind", Source: "/srv", Target: "/srv" },
    { Type: "volume", Source: "shop_plugins", Target: "/plugins" },
    { Type: "volume", Source: "shop_state-{{.Task.Slot}}", Target: "/state" },
  ];
  const TaskTemplate = { ContainerSpec: { Image: "app:1", Mounts } };
  await create(rig, aSpec("shop_agent", { TaskTemplate }));
  const colleague = as(rig, "deploy shop");
  for (const name of ["shop_plugins", "shop_state-1", "shop_{{.Node.ID}}"]) {
    const spec = withMount("shop_spy", name, "volume");
    t.match(
      await refused(create(colleague, spec)),
      /^403 volume shop_.* is mounted by a service with host privileges/,
    );
  }
  t.equal(await refused(create(colleague, withMount("shop_db", "shop_data", "volume"))), "done");
});

t.test("a project has the host names with its name as one part", async t => {
  const rig = controlRig();
  await rig.client.call("edge.on", {}, never);
  const withHost = (name: string, host: string): ServiceSpec =>
    aSpec(name, { Labels: { "swarmd.host": host } });
  const colleague = as(rig, "deploy shop");
  const foreign = /^403 host name www\.example\.com is outside .* as in shop\.example\.com/;
  t.match(await refused(create(colleague, withHost("shop_a", "www.example.com"))), foreign);
  t.match(await refused(create(colleague, withHost("shop_a", "shopping.example.com"))), /^403/);
  const own = withHost("shop_a", "shop.example.com,api.shop.example.com:8080/v1");
  t.equal(await refused(create(colleague, own)), "done");
  t.match(await ask(colleague, "edge.retry", { name: "www.example.com" }), foreign);
  await update(rig, "shop_a", withHost("shop_a", "www.example.com"));
  const TaskTemplate = { ContainerSpec: { Image: "app:1", Env: ["A=1"] } };
  const kept = { ...withHost("shop_a", "www.example.com"), TaskTemplate };
  t.equal(await refused(update(colleague, "shop_a", kept)), "done", "what an admin set stays");
});

t.test("wildcards are for admins, and passwords and maintenance stay in a project", async t => {
  const rig = controlRig();
  await rig.client.call("edge.on", {}, never);
  const shop = as(rig, "deploy shop");
  const adds = (Labels: Record<string, string>) =>
    refused(create(shop, aSpec("shop_a", { Labels })));
  t.match(await adds({ "swarmd.host": "*.shop.example.com" }), /^403 .*admin/);
  await create(rig, aSpec("blog_any", { Labels: { "swarmd.host": "*.example.com" } }));
  t.match(await adds({ "swarmd.host": "shop.example.com" }), /^403 .*belongs to another project/);
  const own = { "swarmd.host": "shop.example.org" };
  t.match(await adds({ ...own, "swarmd.host.redirect": "blog.example.org" }), /^403/);
  t.match(await adds({ ...own, "swarmd.host.users": "blog_users" }), /^403/);
  t.equal(await adds({ ...own, "swarmd.host.users": "shop_users" }), "done");
  const closes = (name: string) => ask(shop, "edge.maintenance", { name, isOn: true });
  t.equal(await closes("shop.example.org"), "done");
  t.match(await closes("*.example.com"), /^403/);
  await create(rig, aSpec("blog_b", { Labels: { "swarmd.host": "shop.example.org/blog" } }));
  t.match(await closes("shop.example.org"), /^403/);
});

t.test("a name that suits two projects stays with the one that has it", async t => {
  const rig = controlRig();
  await rig.client.call("edge.on", {}, never);
  const withHost = (name: string, host: string): ServiceSpec =>
    aSpec(name, { Labels: { "swarmd.host": host } });
  const [shop, api] = [as(rig, "deploy shop"), as(rig, "deploy api")];
  const imports = (one: ControlRig, name: string): Promise<string> =>
    ask(one, "edge.import", { name, certificatePem: "", keyPem: "" });
  const [inUse, allowed] = [/^403 host name .* also belongs to another project/, /^400 /];
  t.match(await imports(api, "api.shop.example.com"), inUse, "before anybody has it");
  await create(shop, withHost("shop_web", "api.shop.example.com"));
  t.match(await refused(create(api, withHost("api_a", "api.shop.example.com/v1"))), inUse);
  t.match(await imports(api, "API.shop.example.com."), inUse);
  t.match(await ask(api, "edge.retry", { name: "api.shop.example.com" }), inUse);
  t.match(await imports(shop, "api.shop.example.com"), allowed);
  t.match(await imports(shop, "*.shop.example.com"), allowed);
  await create(api, withHost("api_b", "www.api.example.com"));
  t.match(await imports(as(rig, "deploy example"), "*.api.example.com"), inUse);

  await create(rig, withHost("api_site", "example.com"));
  await create(rig, withHost("shop_cart", "example.com/shop"));
  const adds = (path: string): Promise<string> =>
    refused(
      update(shop, "shop_cart", withHost("shop_cart", `example.com/shop,example.com${path}`)),
    );
  t.match(await adds("/cgi-bin"), /^403 host name example.com\/cgi-bin is outside/);
  t.match(await adds("/shopping"), /^403/);
  t.equal(await adds("/shop/admin"), "done", "an admin gave the name with a path");
  t.match(
    await ask(shop, "edge.retry", { name: "example.com" }),
    /^404 .*no certificate was ordered/,
  );
  t.match(await imports(shop, "example.com"), /^403/);
});

t.test("projects that share a name read the log of their own paths", async t => {
  const requests = ["/", "/shop", "/shop/cart", "/shopping", "/news"].map((path, atMs) => ({
    path,
    atMs,
  }));
  const asker = {
    ask: async (_node: string, question: NodeQuestion) => ({
      requests: requests.slice("count" in question ? -question.count : 0),
    }),
    progress: () => null,
    expected: () => null,
  };
  const rig = controlRig({ asker });
  const description = { ...DESCRIPTION, edge: "" };
  rig.store.put({ op: "patch", table: "nodes", id: SELF_ID, fields: { description } });
  await rig.client.call("edge.on", {}, never);
  await create(rig, aSpec("blog_web", { Labels: { "swarmd.host": "example.com" } }));
  await create(rig, aSpec("shop_web", { Labels: { "swarmd.host": "example.com/shop" } }));
  const paths = async (one: ControlRig, count: number): Promise<readonly string[]> => {
    const args = { name: "example.com", afterMs: 0, count };
    return (await one.client.call("edge.requests", args, never)).map(({ path }) => path);
  };
  t.strictSame(await paths(as(rig, "view shop"), 2), ["/shop", "/shop/cart"]);
  t.strictSame(await paths(as(rig, "view blog"), 9), ["/", "/shopping", "/news"]);
  t.equal((await paths(rig, 9)).length, requests.length);
});

t.test("people inspect a shared network, and see their own tasks on it", async t => {
  const asker = { ask: async () => ({}), progress: () => null, expected: () => null };
  const rig = controlRig({ asker });
  const spec = { Name: "edge", Driver: "overlay", Attachable: true };
  const { id: networkId } = await rig.client.call("network.create", { id: anId(), spec }, never);
  for (const serviceName of ["shop_web", "blog_web"]) {
    const serviceId = await create(rig, aSpec(serviceName));
    const networks = [{ networkId, addresses: ["10.0.0.5/24"], aliases: [] }];
    const fields = {
      serviceId,
      serviceName,
      nodeId: SELF_ID,
      networks,
      status: aStatus("running"),
    };
    rig.store.put({ op: "create", table: "tasks", row: aTask({ id: serviceName, ...fields }) });
  }
  const status = await as(rig, "view shop").client.call("network.status", { ref: "edge" }, never);
  t.match(status, {
    services: exactly([{ name: "shop_web" }]),
    nodes: exactly([{ endpoints: exactly([{ taskId: "shop_web" }]) }]),
  });
  t.notMatch(JSON.stringify(status), /blog/);
});

t.test("a tool's image takes nothing over without Docker's socket", async t => {
  const rig = controlRig();
  for (const [Name, Attachable] of [
    ["edge", true],
    ["sockets", false],
  ] as const) {
    await rig.client.call(
      "network.create",
      { id: anId(), spec: { Name, Driver: "overlay", Attachable } },
      never,
    );
  }
  const on = (spec: NamedSpec, ...names: readonly string[]): NamedSpec =>
    withNetworks(
      spec,
      names.map(Target => ({ Target })),
    );
  const running = (name: string, Image: string): NamedSpec =>
    aSpec(name, { TaskTemplate: { ContainerSpec: { Image } } });
  const tool = (): string | undefined => toolIn(rig.store.view, "cronjob")?.spec.Name;
  await create(rig, on(withMount("proxy", "/var/run/docker.sock"), "edge", "sockets"));
  await create(as(rig, "deploy shop"), on(running("shop_cron", "swarm-cronjob:1"), "edge"));
  t.equal(tool(), undefined);
  await create(rig, on(running("ops_cron", "swarm-cronjob:1"), "sockets"));
  t.equal(tool(), "ops_cron", "a proxy of the socket on a private network counts");
  const Labels = { "swarm.cronjob.enable": "true", "swarm.cronjob.schedule": "* * * * *" };
  await create(rig, aSpec("blog_job", { Labels }));
  const jobs = await as(rig, "view blog").client.call("cron.list", { ref: "" }, never);
  t.match(jobs, exactly([{ note: /handled by service \(hidden\)/ }]));
});

t.test("operate can send back what it reads, and set the canary phase of updates", async t => {
  const rig = controlRig();
  const spec = aSpec("shop_web", {
    UpdateConfig: { Order: "start-first" },
    RollbackConfig: { Parallelism: 2 },
  });
  await create(rig, spec);
  const ci = as(rig, "operate shop");
  const shown: ServiceSpec = serviceSpecDto(await service(ci, "shop_web"));
  const Labels = { "swarmd.update.canary": "10m" };
  t.equal(await refused(update(ci, "shop_web", { ...shown, Labels })), "done");
  t.equal(await refused(update(ci, "shop_web", spec)), "done", "the stack's file again");
  const UpdateConfig = { Order: "start-first", FailureAction: "continue" } as const;
  t.match(
    await refused(update(ci, "shop_web", { ...spec, UpdateConfig })),
    /needs the role deploy/,
  );
});

t.test("errors do not name the services of others", async t => {
  const rig = controlRig();
  const withPort = (name: string): ServiceSpec =>
    aSpec(name, { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] } });
  await create(rig, withPort("blog_web"));
  const taken = /port '8080' is already in use by service '(.+?)'/;
  const named = async (one: ControlRig): Promise<unknown> =>
    taken.exec(await refused(create(one, withPort("shop_web"))))?.[1];
  t.equal(await named(rig), "blog_web");
  t.equal(await named(as(rig, "deploy shop")), "(hidden)");
  t.equal(await named(as(rig, "deploy shop", "view blog")), "blog_web");
});

t.test("services of others look like unknown ones", async t => {
  const asker = { ask: async () => [], progress: () => null, expected: () => null };
  const rig = controlRig({ asker });
  fillProjects(rig);
  const colleague = as(rig, "view shop");
  const tasks = (service: string): Promise<string> =>
    ask(colleague, "task.list", { filters: { service: [service] } });
  t.equal(await tasks("shop_web"), "done");
  t.equal(await tasks("blog_web"), "404 service blog_web not found");
  t.equal(await tasks("none_web"), "404 service none_web not found");
  const requests = (project: string): Promise<string> =>
    ask(colleague, "edge.requests", { name: `${project}.example.com`, afterMs: 0, count: 1 });
  t.equal(await requests("shop"), "done");
  t.equal(await requests("blog"), (await requests("none")).replace("none", "blog"));
  const remove = (name: string): Promise<string> =>
    ask(as(rig, "deploy shop"), "volume.remove", { node: SELF_ID, name });
  t.equal(await remove("blog_old"), (await remove("none_old")).replace("none", "blog"));
});

t.test("reasons do not name the services of others", async t => {
  const rig = controlRig();
  fillProjects(rig);
  const err = "address 10.0.1.9 of network edge is in use by replica 1 of service 'blog_web'";
  const failed = { state: "paused", startedAtMs: 1, completedAtMs: 1, message: err } as const;
  rig.store.put(
    {
      op: "patch",
      table: "tasks",
      id: "shop-task",
      fields: { status: aStatus("failed", { err }) },
    },
    { op: "patch", table: "services", id: "shop-web", fields: { updateStatus: failed } },
    // An admin gave both services one name.
    ...["blog", "shop"].map(project => {
      const spec = aSpec(`${project}_job`, { Labels: { "swarmd.host": "www.example.com" } });
      return { op: "patch", table: "services", id: `${project}-job`, fields: { spec } } as const;
    }),
  );
  const colleague = as(rig, "view shop");
  const seen = async (one: ControlRig): Promise<string> =>
    JSON.stringify([
      await one.client.call("task.get", { ref: "shop-task" }, never),
      await one.client.call("service.get", { ref: "shop-web" }, never),
      await one.client.call("edge.get", {}, never),
    ]);
  t.equal((await seen(rig)).match(/service '?blog_\w+/g)?.length, 4);
  const shown = await seen(colleague);
  t.notMatch(shown, /blog/);
  t.equal(shown.match(/service '?\(hidden\)/g)?.length, 4);
});

t.test("the credentials of a service reach no other registry", async t => {
  const rig = controlRig();
  const of = (Image: string, mounted = ""): ServiceSpec => {
    const Mounts: Mount[] = [{ Type: "image", Source: mounted, Target: "/x" }];
    const ContainerSpec = { Image, ...(mounted !== "" && { Mounts }) };
    return aSpec("shop_web", { TaskTemplate: { ContainerSpec } });
  };
  const colleague = as(rig, "deploy shop");
  const authAfter = async (spec: ServiceSpec, registryAuth = ""): Promise<unknown> => {
    await update(colleague, "shop_web", spec, { registryAuth });
    return (await service(rig, "shop_web")).TaskTemplate?.ContainerSpec?.PullOptions?.RegistryAuth;
  };
  await create(rig, of("reg.io/app:1"), "admins");
  t.equal(await authAfter(of("reg.io/other:1")), "admins");
  t.equal(await authAfter(of("evil.io/app:1")), "e30=");
  t.equal(await authAfter(of("evil.io/app:1"), "own"), "own");
  await update(rig, "shop_web", of("reg.io/app:1"), { registryAuth: "admins" });
  t.equal(await authAfter(of("reg.io/app:1", "evil.io/app:1")), "e30=");
});

t.test("networks, secrets and configs belong to projects, too", async t => {
  const rig = controlRig();
  const colleague = as(rig, "deploy shop");
  const ci = as(rig, "operate shop");
  const network = (more: object): OperationArgs<"network.create"> => ({
    id: anId(),
    spec: { Name: "shop_net", Driver: "overlay", ...more },
  });
  t.match(await ask(colleague, "network.create", network({ Ingress: true })), /role admin/);
  const Options = { "com.docker.network.driver.overlay.vxlanid_list": "4097" };
  t.match(await ask(colleague, "network.create", network({ Options })), /role admin/);
  t.equal(await ask(colleague, "network.create", network({})), "done");
  t.match(
    await ask(colleague, "network.create", network({ Name: "blog_net" })),
    /^403 network blog/,
  );
  for (const kind of ["secret", "config"] as const) {
    const spec = { Name: "shop_a", Data: "YQ==", Labels: { a: "1" } };
    t.match(await ask(ci, `${kind}.create`, { id: anId(), spec }), /needs the role deploy/);
    t.equal(await ask(colleague, `${kind}.create`, { id: anId(), spec }), "done");
    const stack = { ...spec, Name: "shop_b", Labels: { "com.docker.stack.namespace": "blog" } };
    t.match(await ask(colleague, `${kind}.create`, { id: anId(), spec: stack }), /^403 stack blog/);
    const { version } = await rig.client.call(`${kind}.get`, { ref: "shop_a" }, never);
    const same = { ref: "shop_a", version, spec };
    t.equal(
      await ask(ci, `${kind}.update`, same),
      "done",
      "a stack may send an unchanged secret or config again",
    );
    const other = { ...same, spec: { ...spec, Labels: {} } };
    t.match(await ask(ci, `${kind}.update`, other), /needs the role deploy/);
    t.match(await ask(as(rig, "deploy blog"), `${kind}.remove`, { ref: "shop_a" }), /^404/);
  }
  const data = async (one: ControlRig): Promise<unknown> =>
    (await one.client.call("config.get", { ref: "shop_a" }, never)).spec.Data;
  t.strictSame([await data(ci), await data(colleague)], ["", "YQ=="]);
});
