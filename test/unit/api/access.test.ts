import t from "tap";
import { UserFeedFilter } from "../../../src/api/access/own-feed.ts";
import { seesEvent, shownEngineEvent } from "../../../src/api/access/sight.ts";
import type { Person, Role } from "../../../src/model/access/person.ts";
import { snapshotOf } from "../../../src/state/feed/core/changes.ts";
import { fillProjects } from "../../support/access-samples.ts";
import { anId } from "../../support/control-calls.ts";
import { controlRig, NO_OFFERS } from "../../support/control-rig.ts";
import { peoplePort } from "../../support/people-port.ts";
import { aStatus } from "../../support/rows.ts";

/** What people see of the cluster, and of the Engines. */

const inShop = (
  role: Role,
  name: string = role,
): { name: string; role: Role; project: string } => ({
  name,
  role,
  project: "shop",
});
const somebody = (role: Role, project: string): Person => ({
  name: "ada",
  rights: [{ role, project }],
});
const containerOf = (project: string): string => `${project}${"c".repeat(64)}`.slice(0, 64);

t.test("people reach the containers of their tasks, and no others", async t => {
  const port = await peoplePort(t, [inShop("view"), inShop("deploy"), inShop("deploy", "other")]);
  const { engine } = port;
  const rig = port.freshRig();
  fillProjects(rig);
  const id = containerOf("shop");
  const labels = (service: string): object => ({ "com.docker.swarm.service.name": service });
  const list = [
    { Id: "1", Labels: labels("blog_web") },
    { Id: "2", Labels: labels("shop_web"), Command: "redis-server --requirepass secret" },
    { Id: "3", Labels: {} },
  ];
  engine.on("GET /containers/json", (request, response) => {
    const limit = Number(/limit=(\d+)/.exec(request.url ?? "")?.[1]) || list.length;
    response.end(JSON.stringify(list.slice(0, limit)));
  });
  engine.json(`GET /containers/${id}/json`, { Id: id, Config: { Env: ["KEY=secret"], User: "u" } });
  engine.json(`POST /containers/${id}/exec`, { Id: "e1" }, 201);
  engine.json("GET /exec/e1/json", { ID: "e1", ContainerID: id });
  const get = async (who: string, path: string): Promise<string> =>
    (await port.ask(who, { method: "GET", path })).text;
  const seen = [{ ...list[1], Command: "(hidden)" }];
  t.strictSame(JSON.parse(await get("view", "/containers/json?all=1")), seen);
  t.strictSame(JSON.parse(await get("view", "/containers/json?limit=1")), seen);
  t.strictSame(JSON.parse(await get("deploy", "/containers/json")), [list[1]]);
  t.match(await get("deploy", "/containers/shop_web.1/json"), /"KEY=secret"/);
  t.strictSame(JSON.parse(await get("view", `/v1.43/containers/${id}/json`)), {
    Id: id,
    Config: { Env: ["KEY=(hidden)"], User: "(hidden)" },
  });
  // `docker inspect` goes on to services.
  t.match(await get("deploy", "/containers/shop_web/json"), /No such container: shop_web/);
  t.match(await get("deploy", "/containers/plain/json"), /No such container: plain/);

  const exec = (who: string, json: object): Promise<{ status: number; text: string }> =>
    port.ask(who, { method: "POST", path: `/containers/${id}/exec`, json });
  for (const json of [{ Privileged: true }, { privileged: "x" }, { Cmd: [], PRIVILEGED: 1 }]) {
    t.match(await exec("deploy", json), {
      status: 403,
      text: /--privileged is only allowed for cluster admins/,
    });
  }
  t.match(await get("deploy", "/exec/e1/json"), /No such exec instance/);
  const { Id } = JSON.parse((await exec("deploy", { Cmd: ["sh"] })).text);
  t.match(await get("other", `/exec/${Id}/json`), /"ID":"e1"/);
  t.match(await get("view", `/exec/${Id}/json`), /needs the role deploy/);
  engine.json("GET /exec/e2/json", { ID: "e2", ContainerID: containerOf("blog") });
  const guessed = await get("deploy", `/exec/${id}e2/json`);
  t.match(guessed, /No such exec instance/, "a command in a container of others");
  const asked = engine.requests.filter(one => one.includes("plain") || one.includes("blog"));
  t.strictSame(asked, [], "the Engine is not asked about others");
});

t.test("the networks of the Engine are not for people", async t => {
  const port = await peoplePort(t, [inShop("deploy")]);
  fillProjects(port.freshRig());
  const ask = async (method: string, path: string, json?: object): Promise<string> => {
    const { status, text } = await port.ask("deploy", { method, path, json });
    return `${status} ${text}`;
  };
  const list = JSON.parse((await port.ask("deploy", { method: "GET", path: "/networks" })).text);
  t.strictSame(list.map((one: { Name: string }) => one.Name).sort(), [
    "ingress",
    "shop_free",
    "shop_net",
  ]);
  t.match(await ask("GET", "/networks/bridge"), /^404/);
  t.match(await ask("DELETE", "/networks/bridge"), /^404/);
  const create = await ask("POST", "/networks/create", { Name: "shop_x", Driver: "bridge" });
  t.match(create, /^403 .*only allowed for cluster admins/);
  t.strictSame(
    port.engine.requests.filter(one => one.includes("/networks")),
    [],
  );
});

t.test("a private image of others does not start without credentials", async t => {
  const port = await peoplePort(t, [
    inShop("deploy"),
    { name: "blogger", role: "view", project: "blog" },
  ]);
  const rig = port.freshRig();
  fillProjects(rig);
  const { engine } = port;
  engine.json("GET /distribution/reg.io/private:1/json", { message: "denied" }, 403);
  engine.json("GET /distribution/app:1/json", { Descriptor: { digest: "sha256:1" } });
  const create = async (Image: string, Mounts: readonly object[] = []): Promise<string> => {
    const json = { Name: `shop_${anId()}`, TaskTemplate: { ContainerSpec: { Image, Mounts } } };
    const { status, text } = await port.ask("deploy", {
      method: "POST",
      path: "/services/create",
      json,
    });
    return `${status} ${text}`;
  };
  t.match(await create("app:1"), /^201/);
  t.match(
    await create("reg.io/private:1"),
    /^403 .*send your credentials with --with-registry-auth/,
  );
  const mount = { Type: "image", Source: "reg.io/private:1", Target: "/x" };
  t.match(await create("app:1", [mount]), /^403/);

  const path = "/distribution/..%2Fimages%2Fjson%3Fall=1/json";
  t.match(await port.ask("deploy", { method: "GET", path }), { status: 400, text: /reference/ });

  const offered: string[] = [];
  rig.lifecycle.offers = {
    ...NO_OFFERS,
    mayOffer: async () => true,
    offer: async name => {
      offered.push(name);
      return null;
    },
  };
  await create("blog/app:1");
  await create("shop/app:1");
  await create("busybox:1");
  t.strictSame(offered, ["shop/app:1", "busybox:1"], "no image of another project is offered");
});

t.test("the feed shows a project's people only the project", async t => {
  const rig = controlRig();
  fillProjects(rig);
  const lines = [...snapshotOf(rig.store.view)].map(line => `${JSON.stringify(line)}\n`);
  const shown = (person: Person): readonly string[] => {
    const feed = new UserFeedFilter(person);
    const text = feed.select(lines.join(""));
    const gone = (id: string): string => `${JSON.stringify({ kind: "gone", type: "task", id })}\n`;
    t.equal(feed.select(gone("shop-task") + gone("blog-task")), gone("shop-task"));
    t.equal(feed.select(gone("shop-task")), "", "objects that are gone take no memory");
    return text.split("\n").filter(line => line !== "");
  };
  const ids = shown(somebody("view", "shop")).map(line => JSON.parse(line).object.id);
  t.strictSame(ids.filter(id => !id.startsWith("shop")).length, 1, "the node");
  t.equal(ids.length, 9);
  t.notMatch(shown(somebody("view", "shop")).join(), /10\.0\.0\.1/);
  const taken = "address 10.0.1.9 of network edge is in use by service 'blog_web'";
  const status = aStatus("failed", { err: taken });
  rig.store.put({ op: "patch", table: "tasks", id: "shop-task", fields: { status } });
  const all = [...snapshotOf(rig.store.view)].map(line => `${JSON.stringify(line)}\n`).join("");
  t.match(
    new UserFeedFilter(somebody("view", "shop")).select(all),
    /in use by service '\(hidden\)'/,
  );
});

t.test("events show a project's people only the project", async t => {
  const [ada, all] = [somebody("view", "shop"), somebody("view", "")];
  const event = (type: "node" | "service", name: string): Parameters<typeof seesEvent>[1] => ({
    type,
    action: "update",
    id: "x",
    timeMs: 0,
    attributes: { name },
  });
  t.strictSame(
    [event("service", "shop_web"), event("service", "blog_web"), event("node", "shop")].map(one => [
      seesEvent(ada, one),
      seesEvent(all, one),
    ]),
    [
      [true, true],
      [false, true],
      [false, true],
    ],
  );
  const line = (Type: string, service?: string): string =>
    JSON.stringify({ Type, Actor: { Attributes: { "com.docker.swarm.service.name": service } } });
  t.strictSame(
    [
      line("container", "shop_web"),
      line("container", "blog_web"),
      line("container"),
      line("image"),
    ].map(one => shownEngineEvent(ada, one) !== null),
    [true, false, false, false],
  );
});

t.test("events show the role view neither labels nor the commands of health checks", async t => {
  const line = (command: string, label: string): string =>
    `{"status":"exec_start: ${command}","Type":"container","Action":"exec_start: ${command}",` +
    `"Actor":{"Attributes":{"com.docker.swarm.service.name":"shop_db","name":"db","login":"${label}"}},` +
    '"timeNano":1800000000123456789}';
  const real = line("mysqladmin -psecret ping", "ada:secret");
  const shownTo = (role: "view" | "deploy") =>
    shownEngineEvent({ name: "ada", rights: [{ role, project: "shop" }] }, real);
  t.equal(shownTo("view"), line("(hidden)", "(hidden)"));
  t.equal(shownTo("deploy"), real);
});
