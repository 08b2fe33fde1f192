import t from "tap";
import { ApiClient } from "../../../cli/client.ts";
import { ownRequest } from "../../../cli/own-request.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import { hideServices } from "../../../src/model/access/projects.ts";
import { SELF_ID } from "../../support/control-rig.ts";
import { managerRig, SPEC } from "../../support/manager-rig.ts";

t.test("parameters stay text in the path and the query", async t => {
  const input = { params: { name: "a/b?c" }, query: { count: 5, after: undefined } };
  t.match(ownRequest("GET /swarmd/v1/edge/requests/{name}", input), {
    method: "GET",
    path: /^\/swarmd\/v1\/edge\/requests\/a%2Fb%3Fc\?count=5$/,
  });
});

t.test("a wrong body is refused with the field and what it must be", async t => {
  const { ask } = await managerRig(t);
  for (const [path, json, message] of [
    ["edge/on", { Email: 1 }, "Email must be a string"],
    ["edge/on", { Constraints: "a" }, "Constraints must be a list"],
    ["edge/on", [], "the body must be an object"],
    ["privileged", {}, "Allowed is required"],
    [
      "services/ports",
      { Services: [{ ID: "a", Version: "1" }] },
      "Services.Version must be an integer",
    ],
  ] as const) {
    t.match(await ask("POST", `/swarmd/v1/${path}`, { json }), { status: 400, body: { message } });
  }
});

t.test("clients learn of silent nodes once, and of refusals by their names", async t => {
  const silent = (): never => {
    throw new SwarmError("unavailable", "it is away\n\u00fc");
  };
  const asker = { ask: silent, progress: () => null, expected: () => null };
  const { api, ask } = await managerRig(t, { asker });
  const warnings: string[] = [];
  const client = new ApiClient(`unix://${api.socketPath}`, { warn: text => warnings.push(text) });
  t.teardown(() => client.close());
  await client.own("GET /swarmd/v1/usage", { isQuiet: true });
  t.strictSame(warnings, []);
  t.strictSame(await client.own("GET /swarmd/v1/images"), []);
  await client.own("POST /swarmd/v1/images/prune");
  t.match(warnings, { length: 1, 0: /^no answer from node .*: it is away\n\u00fc$/ });

  await ask("POST", "/services/create", { json: SPEC });
  const { headers } = await ask("POST", "/services/web/update?version=1", { json: SPEC });
  t.equal(headers["swarmd-refusal"], "outdated");
});

t.test("services of others are hidden whatever words stand around them", async t => {
  const person = { name: "ci", rights: [{ role: "view", project: "shop" }] } as const;
  const services = ["blog_web", "shop_web", "proxy"];
  const shown = (text: string) => hideServices(person, text, name => services.includes(name));
  t.equal(
    shown("waits for blog_web.1, shop_web and 'proxy'."),
    "waits for (hidden).1, shop_web and '(hidden)'.",
  );
  const others = "no image shop/proxy or proxy:2 at proxy.example.com, and no reverse-proxy";
  t.equal(shown(others), others);
});

t.test("objects of a swarm keep their ids, and a repetition changes nothing", async t => {
  const { ask, store } = await managerRig(t);
  const id = "7".repeat(25);
  const put = (path: string, json: object) => ask("PUT", `/swarmd/v1/from-swarm/${path}`, { json });
  const Tasks = [{ Slot: 1, NodeID: SELF_ID, State: "shutdown", Continues: true }];
  for (const _ of ["first", "again"]) {
    t.equal((await put(`secrets/${id}`, { Name: "token", Data: "eA==" })).status, 204);
    t.equal((await put(`services/${id}`, { Spec: SPEC, Tasks })).status, 200);
  }
  t.equal(store.view.table("secrets").get(id)?.spec.Name, "token");
  t.equal(store.view.tasksOfService(id).length, 2);
  t.match(await put("configs/short", {}), {
    status: 400,
    body: { message: /short is not a valid id/ },
  });
  t.match(await put(`services/${id}`, { Spec: SPEC, Tasks: [{ State: "running" }] }), {
    status: 400,
  });
  await ask("DELETE", `/services/${id}`);
  t.match(await put(`services/${id}`, { Spec: SPEC }), {
    body: { message: /is still being removed/ },
  });
});
