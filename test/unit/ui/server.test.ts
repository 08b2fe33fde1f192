import { once } from "node:events";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import t, { type Test } from "tap";
import { WebSocket } from "ws";
import { ApiClient } from "../../../cli/client.ts";
import { isAllowed, isOwnRequest } from "../../../cli/ui/access.ts";
import { addUiCommand } from "../../../cli/ui/command.ts";
import { UiServer } from "../../../cli/ui/server.ts";
import { answerStack } from "../../../cli/ui/stacks.ts";
import { specChanges } from "../../../src/model/service/spec-changes.ts";
import { runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { CONTAINER_ID, PageCluster } from "../../support/page-cluster.ts";

const TOKEN = "t".repeat(43);
const PAGE = { type: "text/html; charset=utf-8", bytes: Buffer.from("<!doctype html>") };

interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly text: string;
}

class World {
  readonly cluster: PageCluster;
  readonly port: number;

  constructor(cluster: PageCluster, port: number) {
    this.cluster = cluster;
    this.port = port;
  }

  static async start(t: Test, { mayWrite = false } = {}): Promise<World> {
    const cluster = await PageCluster.start({ hosts: 3, tasks: 6 });
    const client = new ApiClient(`unix://${cluster.socketPath}`);
    const files = new Map([["/", PAGE]]);
    const server = new UiServer({ port: 0, token: TOKEN, mayWrite, files, user: "ann" }, client);
    const port = await server.listen();
    t.teardown(async () => {
      server.close();
      client.close();
      await cluster.close();
    });
    return new World(cluster, port);
  }

  ask(path: string, headers: Record<string, string> = {}, method = "GET"): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const asked = request({ host: "127.0.0.1", port: this.port, path, method, headers });
      asked.on("error", reject);
      asked.on("response", response => {
        const { statusCode: status = 0, headers: got } = response;
        text(response).then(body => resolve({ status, headers: got, text: body }), reject);
      });
      asked.end();
    });
  }

  open(path: string, token = TOKEN, headers: Record<string, string> = {}): WebSocket {
    const url = `ws://127.0.0.1:${this.port}/api${path}`;
    return new WebSocket(url, ["swarmd", `token.${token}`], { headers });
  }
}

const BEARER = { Authorization: `Bearer ${TOKEN}` };

t.test("the page's own requests pass, with the token", async t => {
  const world = await World.start(t);
  const page = await world.ask("/");
  t.match(page, { status: 200, text: "<!doctype html>" });
  t.match(page.headers["content-security-policy"], /^default-src 'none'; script-src 'self';/);
  const path = "/api/services/web";
  t.match(JSON.parse((await world.ask(path, BEARER)).text), { Spec: { Name: "web" } });
  t.equal((await world.ask(path)).status, 401);
  t.equal((await world.ask(path, { Authorization: "Bearer x" })).status, 401);
  t.equal(
    (await world.ask("/api/services/none", BEARER)).status,
    404,
    "the answer is that of the daemon",
  );
});

t.test("pages of other sites are refused, also with the token", async t => {
  const world = await World.start(t);
  for (const headers of [
    { Host: `rebound.example:${world.port}` },
    { Host: "127.0.0.1:1" },
    { Origin: "http://other.example" },
    { Origin: "null" },
  ]) {
    t.equal((await world.ask("/", headers)).status, 403, JSON.stringify(headers));
    const answer = await world.ask("/api/swarmd/v1/status", { ...BEARER, ...headers });
    t.equal(answer.status, 403, JSON.stringify(headers));
  }
  const own = { Origin: `http://127.0.0.1:${world.port}` };
  t.equal((await world.ask("/api/swarmd/v1/status", { ...BEARER, ...own })).status, 200);
  t.ok(isOwnRequest({ host: "localhost:80", origin: "http://localhost:80" }, 80));
  t.notOk(isOwnRequest({ host: "localhost:80", origin: "http://127.0.0.1:80" }, 80));
  t.notOk(isOwnRequest({}, 80));
});

t.test("only listed reads reach the daemon, and changes need --write", async t => {
  const reads = ["GET /services/web", "GET /tasks/x/logs", "POST /swarmd/v1/network-doctor"];
  const writes = [
    "POST /services/web/update",
    "POST /nodes/m1/update",
    "POST /swarmd/v1/nodes/m1/prepare-drain",
    "POST /swarmd/v1/plan",
    "POST /swarmd/v1/cron/web/run",
    "POST /stacks/shop/deploy",
  ];
  const never = [
    ...[
      "GET /services",
      "GET /secrets/x",
      "GET /swarm",
      "GET /swarm/unlockkey",
      "POST /swarm/leave",
    ],
    ...["GET /swarmd/v1/backup", "DELETE /services/web", "POST /containers/create"],
    ...["GET /services/../swarm", "GET /services/a/../../swarm", "GET /services/%2e%2e", "GET //x"],
    ...["GET /containers/x/archive", "GET /services/a\n", "GET /v1.41/services/a"],
  ];
  const allowed = (requests: readonly string[], mayWrite: boolean): string[] =>
    requests.filter(line => {
      const [method = "", ...path] = line.split(" ");
      return isAllowed(method, path.join(" "), mayWrite);
    });
  t.strictSame(allowed([...reads, ...writes, ...never], false), reads);
  t.strictSame(allowed([...reads, ...writes, ...never], true), [...reads, ...writes]);
  const world = await World.start(t);
  const managers = JSON.parse((await world.ask("/api/swarmd/v1/managers", BEARER)).text);
  t.match(
    managers,
    exactly([{ leader: true, lagEntries: 0 }, { leader: false, lagEntries: 4 }, {}]),
  );
  const refused = await world.ask("/api/services/web/update?version=1", BEARER, "POST");
  t.match(refused, { status: 403, text: /--write allows changes/ });
});

t.test("the feed continues after a break of the WebSocket", async t => {
  const world = await World.start(t);
  const first = world.open("/swarmd/v1/watch");
  const whole = await linesUntil(first, /"kind":"ready"/);
  t.equal(whole.filter(line => line.includes('"type":"task"')).length, 6);
  first.terminate();
  const { index } = JSON.parse(whole.at(-1) ?? "") as { readonly index: number };
  const [task] = world.cluster.rig.store.view.table("tasks").all();
  world.cluster.setTask(task?.id ?? "", "complete");
  const second = world.open(`/swarmd/v1/watch?since=${index}`);
  const missed = await linesUntil(second, /"state":"complete"/);
  t.match(missed[0], /^{"kind":"resumed"/);
  t.equal(missed.length, 2);
  second.terminate();
});

t.test("a WebSocket is refused without a token or for a missing object", async t => {
  const world = await World.start(t);
  const statusOf = (socket: WebSocket): Promise<unknown> =>
    new Promise(resolve => {
      socket.on("error", () => undefined);
      socket.on("unexpected-response", (_request, response) => {
        response.resume();
        resolve(response.statusCode);
      });
    });
  t.equal(await statusOf(world.open("/swarmd/v1/watch", "x")), 401);
  t.equal(await statusOf(world.open("/swarm")), 403);
  const foreign = { Origin: "http://other.example" };
  t.equal(await statusOf(world.open("/swarmd/v1/watch", TOKEN, foreign)), 403);
  const unknown = world.open("/services/none");
  const [code, reason] = await new Promise<[number, Buffer]>(resolve =>
    unknown.on("close", (...end) => resolve(end)),
  );
  t.strictSame([code, String(reason)], [4404, "service none not found"]);
});

t.test("a shell in a container needs --write", async t => {
  const path = `/terminal/${CONTAINER_ID}`;
  const reader = (await World.start(t)).open(path);
  await t.rejects(linesUntil(reader, /./), /403/);
  const world = await World.start(t, { mayWrite: true });
  const terminal = world.open(path);
  terminal.on("open", () => {
    terminal.send("30x100");
    terminal.send(Buffer.from("echo hello\n"));
  });
  t.match((await linesUntil(terminal, /hello/)).at(-1), /echo hello/);
  terminal.send("wide");
  const [code] = await once(terminal, "close");
  t.equal(code, 1003, "an unknown message ends this terminal only");
});

/** Returns all lines up to the first that matches. */
function linesUntil(socket: WebSocket, wanted: RegExp): Promise<string[]> {
  return new Promise((resolve, reject) => {
    let all = "";
    socket.on("error", reject);
    socket.on("close", (code, reason) => reject(new Error(`closed: ${code} ${reason}`)));
    socket.on("message", data => {
      all += String(data);
      const lines = all.split("\n");
      const at = lines.findIndex(line => wanted.test(line));
      if (at >= 0 && at < lines.length - 1) resolve(lines.slice(0, at + 1));
    });
  });
}

t.test("a node that is not a manager refuses to serve the page, and says what to do", async t => {
  const cluster = await PageCluster.start({ hosts: 1, tasks: 0 });
  t.teardown(() => cluster.close());
  for (const [state, advice] of [
    ["worker", /run this command on a manager node/],
    ["inactive", /"swarmd init" or "swarmd join"/],
  ] as const) {
    cluster.rig.lifecycle.become(state);
    const ran = await runProgram(cluster.socketPath, ["ui", "--port", "0"], addUiCommand);
    t.match(ran.error?.message, advice);
    t.equal(ran.out, "", "without a cluster no address is printed");
  }
});

t.test("a stack is planned without a change, deployed as planned, and removed", async t => {
  const { cluster } = await World.start(t);
  const client = new ApiClient(`unix://${cluster.socketPath}`);
  t.teardown(() => client.close());
  // This Engine would ignore the filter and return its own network.
  cluster.engine.json("GET /networks", []);
  const { store } = cluster.rig;
  const names = (): readonly string[] =>
    [...store.view.table("services").all()]
      .filter(({ pendingDelete }) => !pendingDelete)
      .flatMap(({ spec }) => (spec.Name?.startsWith("shop_") ? spec.Name : []))
      .sort();
  const file = (...services: readonly string[]): string =>
    JSON.stringify({
      services: Object.fromEntries(
        services.map(name => [name, { image: "web:1", configs: ["motd"], ports: ["9000:80"] }]),
      ),
      configs: { motd: { content: "hello" } },
    });
  const ask = (action: "plan" | "deploy" | "remove", text = "", prune = false) =>
    answerStack(client, { stack: "shop", action, file: text, prune, user: "ann" });
  const planned = await ask("plan", file("web"));
  t.match(planned, {
    created: exactly(["network shop_default", "config shop_motd"]),
    services: exactly([{ name: "shop_web", before: null, after: { Name: "shop_web" } }]),
  });
  t.strictSame([names(), store.view.table("configs").size], [[], 0], "a plan changes nothing");
  await ask("deploy", file("web"));
  t.strictSame(names(), ["shop_web"]);
  const again = await ask("plan", file("web"));
  t.strictSame(
    [again.created, again.services],
    [[], []],
    "deploying the same file changes nothing",
  );
  const edited = await ask("plan", file("web").replace("hello", "goodbye"));
  t.strictSame(
    edited.created,
    ["config shop_motd"],
    "a config with other content gets a new version",
  );
  t.strictSame(
    edited.services.flatMap(({ before, after }) => specChanges(before, after)).map(one => one.what),
    ["Configs[0].ConfigID"],
    "the service that has the config is updated",
  );
  const moved = await ask("plan", file("api"), true);
  t.match(
    moved.services.map(({ name, before, after }) => [name, before === null, after === null]),
    exactly([exactly(["shop_web", false, true]), exactly(["shop_api", true, false])]),
  );
  t.strictSame(names(), ["shop_web"]);
  await ask("remove");
  t.strictSame(names(), []);
});

t.test("a stack's file from the page gets no files and variables of this machine", async t => {
  const { cluster } = await World.start(t);
  const client = new ApiClient(`unix://${cluster.socketPath}`);
  t.teardown(() => client.close());
  const ask = (service: object, more: object = {}) => {
    const file = JSON.stringify({ services: { web: { image: "web:1", ...service } }, ...more });
    return answerStack(client, { stack: "shop", action: "plan", file, prune: false, user: "ann" });
  };
  const refusal = /the web UI cannot read files/;
  await t.rejects(ask({ env_file: "/etc/hostname" }), { message: refusal });
  const secrets = { key: { file: "/etc/hostname" } };
  await t.rejects(ask({ secrets: ["key"] }, { secrets }), { message: refusal });
  await t.rejects(ask({ volumes: ["./data:/data"] }), { message: /^\.\/data: .* absolute path/ });
  const { services } = await ask({ environment: ["HOME"], command: "echo $PATH." });
  t.notMatch(JSON.stringify(services), process.env["PATH"]);
  t.notMatch(JSON.stringify(services), /HOME=\//);
});

t.test("a variable or label with the value false is a change, unlike a switch", async t => {
  const ContainerSpec = { Env: ["DEBUG=false"], Labels: { public: "false" }, TTY: false };
  const changes = specChanges({}, { TaskTemplate: { ContainerSpec } });
  t.strictSame(
    changes.map(({ what }) => what),
    ["Env DEBUG", "Labels.public"],
  );
});
