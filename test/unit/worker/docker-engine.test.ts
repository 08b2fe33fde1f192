import type { ServerResponse } from "node:http";
import t from "tap";
import { isSwarmError } from "../../../src/base/errors.ts";
import { createContainer } from "../../../src/engine/create-container.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { eventually } from "../../support/eventually.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const LIST = "GET /containers/json";

/** An Engine that sends the first part of a list and no more. */
async function halfAnswer(test: { teardown(done: () => Promise<void>): void }) {
  const fake = new FakeEngine();
  let answer: ServerResponse | undefined;
  fake.on(LIST, (_request, response) => {
    answer = response;
    response.writeHead(200, { "Content-Type": "application/json" });
    response.write(`[${'{"Id":"c"},'.repeat(500)}`);
  });
  await fake.start();
  test.teardown(() => fake.close());
  const clock = new VirtualClock();
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock });
  const { signal } = new AbortController();
  const called = engine
    .docker(signal)
    .listContainers()
    .then(
      () => "done",
      (error: unknown) => (isSwarmError(error) ? error.code : error),
    );
  await eventually(() => answer?.headersSent === true, { what: "half of the answer" });
  return { fake, clock, engine, signal, called, kill: () => answer?.destroy() };
}

t.test("a call ends when the Engine dies in the middle of its answer", async t => {
  const { fake, engine, signal, called, kill } = await halfAnswer(t);
  kill();
  t.equal(await called, "unavailable");
  fake.json(LIST, [{ Id: "c" }]);
  t.strictSame(
    await engine.docker(signal).listContainers(),
    [{ Id: "c" }],
    "the next call reaches the new Engine",
  );
});

t.test("a call ends at its deadline in the middle of an answer", async t => {
  const { clock, called } = await halfAnswer(t);
  clock.advance(30_000);
  t.equal(await called, "deadline_exceeded");
});

t.test("answers without a body, and refusals", async t => {
  const fake = new FakeEngine();
  fake.on("POST /containers/c/start", (_request, response) => response.writeHead(304).end());
  fake.json("DELETE /containers/c", { message: "No such container: c" }, 404);
  await fake.start();
  t.teardown(() => fake.close());
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock: new VirtualClock() });
  const { signal } = new AbortController();
  const container = engine.docker(signal).getContainer("c");
  t.equal(await container.start(), undefined);
  await t.rejects(container.remove(), {
    code: "not_found",
    message: "No such container: c",
  });
  // As the Engine answers a path with `..`. Nothing listens at this port.
  fake.on("GET /volumes/odd", (_request, response) => {
    response.writeHead(301, { Location: "http://127.0.0.1:1/volumes" }).end();
  });
  await t.rejects(engine.docker(signal).getVolume("odd").inspect(), { message: /redirects/ });
});

t.test("the variables of Docker's command line have no effect", async t => {
  const before = { ...process.env };
  t.teardown(() => Object.assign(process.env, before));
  process.env["DOCKER_CERT_PATH"] = "/nowhere";
  for (const host of ["tcp://10.0.0.1:2376", "no URL"]) {
    process.env["DOCKER_HOST"] = host;
    const fake = new FakeEngine();
    fake.json(LIST, []);
    await fake.start();
    t.teardown(() => fake.close());
    const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock: new VirtualClock() });
    t.strictSame(await engine.docker(new AbortController().signal).listContainers(), []);
  }
});

t.test("the URL of a request has its query, and nothing of its body", async t => {
  const fake = new FakeEngine();
  const urls: string[] = [];
  fake.all = ({ url = "" }, response) => {
    urls.push(url.replace(/^\/v[\d.]+/, ""));
    response.end('{"Id": "c"}');
  };
  await fake.start();
  t.teardown(() => fake.close());
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock: new VirtualClock() });
  const docker = engine.docker(new AbortController().signal);
  t.equal(await createContainer(docker, "web", { Env: ["PASSWORD=secret"] }), "c");
  await docker.getImage("app:2").inspect({ manifests: true });
  t.strictSame(urls, ["/containers/create?name=web", "/images/app:2/json?manifests=true"]);
});
