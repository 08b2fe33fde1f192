import { join } from "node:path";
import t from "tap";
import { errorMessage, SwarmError } from "../../../src/base/errors.ts";
import { type Logger, silentLogger } from "../../../src/base/logger.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import {
  type ImagePuller,
  REGISTRY_PATIENCE_MS,
  REGISTRY_REST_MS,
  WARNING_REST_MS,
} from "../../../src/images/puller.ts";
import { eventually } from "../../support/eventually.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { lonePuller, NO_MANAGERS } from "../../support/lone-puller.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;
const INSPECT = (image: string): string => `GET /images/${image}/json`;
const PULL = "POST /images/create";

interface Rig {
  readonly engine: FakeEngine;
  readonly clock: VirtualClock;
  readonly puller: ImagePuller;
  readonly warnings: readonly unknown[];
  /** Returns the result of a pull: "done" or the error. */
  pull(image: string): Promise<string>;
  /** Returns the new requests, without the one for the Engine's version. Each inspection counts once. */
  asked(): string[];
}

async function rig(test: { teardown(done: () => Promise<void>): void }): Promise<Rig> {
  const engine = new FakeEngine();
  await engine.start();
  test.teardown(() => engine.close());
  const clock = new VirtualClock();
  const docker = new DockerEngine({ socketPath: engine.socketPath }, { clock });
  const take = async (image: string): Promise<void> => {
    engine.requests.push(`take ${image}`);
    if (image.startsWith("full:")) throw new SwarmError("resource_exhausted", "no room");
  };
  const warnings: unknown[] = [];
  const logger: Logger = {
    ...silentLogger,
    warn: (_message, fields) => void warnings.push(fields),
  };
  const puller = lonePuller(docker, { clock, logger, taker: { ...NO_MANAGERS, take } });
  const { signal } = new AbortController();
  return {
    engine,
    clock,
    puller,
    warnings,
    pull: image => puller.pull(image, "", signal).then(() => "done", errorMessage),
    asked: () =>
      engine.requests
        .splice(0)
        .filter(
          (request, i, all) =>
            request === PULL || (request !== "GET /version" && all.indexOf(request) === i),
        ),
  };
}

function answerPull(engine: FakeEngine, ...messages: object[]): void {
  engine.on(PULL, (_request, response) => {
    response.end(messages.map(message => `${JSON.stringify(message)}\n`).join(""));
  });
}

t.test("images are pulled unless they cannot have changed", async t => {
  const { engine, pull, asked } = await rig(t);
  answerPull(engine, { status: "Pulling from library/web" });
  t.equal(await pull("web:1"), "done");
  t.strictSame(asked(), [INSPECT("web:1"), PULL], "a missing image is pulled");
  engine.json(INSPECT("web:1"), {});
  t.equal(await pull("web:1"), "done");
  t.strictSame(
    asked(),
    [INSPECT("web:1"), PULL],
    "an image with a tag is pulled again, because the tag may have moved",
  );
  engine.json(INSPECT(`web:1@${DIGEST}`), {});
  t.equal(await pull(`web:1@${DIGEST}`), "done");
  t.strictSame(asked(), [INSPECT(`web:1@${DIGEST}`)], "an image with a digest is not pulled again");
  await Promise.all([pull("web:1"), pull("web:1"), pull("web:1")]);
  t.strictSame(asked(), [INSPECT("web:1"), PULL], "tasks with the same image share a pull");
});

t.test("a registry that does not answer delays only the first task", async t => {
  const { engine, clock, pull, asked } = await rig(t);
  for (const image of ["web", "db", "host:5000/web"]) engine.json(INSPECT(image), {});
  engine.on(PULL, () => undefined);
  const silent = pull("web");
  await eventually(() => engine.requests.includes(PULL), { what: "the pull" });
  clock.advance(REGISTRY_PATIENCE_MS);
  t.equal(await silent, "the registry docker.io does not answer");
  asked();
  t.equal(await pull("db"), "the registry docker.io does not answer");
  t.strictSame(asked(), [INSPECT("db")]);
  const lookup = { message: "dial tcp: lookup host: no such host" };
  engine.json(PULL, lookup, 500);
  t.equal(
    await pull("host:5000/web"),
    lookup.message,
    "a failure of one registry does not stop requests to another",
  );
  clock.advance(REGISTRY_REST_MS);
  engine.json(PULL, { message: "pull access denied for web" }, 404);
  t.equal(await pull("web"), "pull access denied for web");
  answerPull(engine, { errorDetail: { message: "unexpected EOF" } });
  t.equal(await pull("web"), "unexpected EOF");
});

t.test("a pull may wait for its turn in silence", async t => {
  const { engine, clock, pull } = await rig(t);
  let goOn = (): void => undefined;
  engine.on(PULL, (_request, response) => {
    response.write(`${JSON.stringify({ status: "Waiting" })}\n`);
    goOn = () => void response.end(`${JSON.stringify({ status: "Pull complete" })}\n`);
  });
  for (const isHere of [false, true]) {
    if (isHere) engine.json(INSPECT("web:1"), {});
    const waiting = pull("web:1");
    const hasBegun = (): boolean => engine.requests.includes(PULL) && clock.pending === 0;
    await eventually(hasBegun, { what: "the first message of the pull" });
    clock.advance(10 * 60_000);
    goOn();
    t.equal(await waiting, "done");
    engine.requests.splice(0);
  }
});

t.test("an image with a digest is pulled if only that of another processor is here", async t => {
  const { engine, pull, asked } = await rig(t);
  engine.json("GET /version", { ApiVersion: "1.51", Arch: "amd64" });
  answerPull(engine, { status: "Pull complete" });
  const pinned = `web@${DIGEST}`;
  engine.json(INSPECT(pinned), { Architecture: "amd64" });
  t.equal(await pull(pinned), "done");
  t.strictSame(asked(), [INSPECT(pinned)]);
  engine.json("GET /info", { Containerd: { Address: join(t.testdir(), "none.sock") } });
  for (const Architecture of ["arm64", ""]) {
    engine.json(INSPECT(pinned), { Architecture, RootFS: {} });
    t.equal(await pull(pinned), "done");
    t.ok(asked().includes(PULL));
  }
});

t.test("an image of the cluster comes from managers, and no registry is asked", async t => {
  const { pull, asked } = await rig(t);
  const image = `app:2@sha384:${"a".repeat(96)}`;
  t.equal(await pull(image), "done");
  t.strictSame(asked(), [`take ${image}`]);
});

t.test("a node's own image replaces that of a registry, but not one of the cluster", async t => {
  const { engine, puller } = await rig(t);
  answerPull(engine, { errorDetail: { message: "denied" } });
  const { signal } = new AbortController();
  const own = puller.pull(`full:2@sha384:${"a".repeat(96)}`, "", signal);
  await t.rejects(own, { message: "no room", details: { isRequired: true } });
  await t.rejects(puller.pull("web:1", "", signal), { message: "denied", details: {} });
});

t.test("a failed pull is logged once for all tasks", async t => {
  const { engine, clock, pull, warnings } = await rig(t);
  answerPull(engine, { errorDetail: { message: "denied" } });
  await Promise.all([pull("app:1"), pull("app:1")]);
  t.equal(await pull("app:1"), "denied");
  t.strictSame(warnings, [{ image: "app:1", error: "denied" }]);
  clock.advance(WARNING_REST_MS);
  await pull("app:1");
  t.equal(warnings.length, 2);
});

t.test("a node says why it lacks an image", async t => {
  const { engine, clock, puller, asked } = await rig(t);
  const statusOf = (image: string) =>
    puller.statusOf({ image, registryAuth: "" }, new AbortController().signal);
  answerPull(engine, { status: "done" });
  t.strictSame(await statusOf("web:1"), { lack: "" });
  engine.json(PULL, { message: "manifest unknown" }, 404);
  t.match(await statusOf("web:1"), { lack: /manifest unknown/ });
  engine.json(INSPECT("web:1"), {});
  t.strictSame(await statusOf("web:1"), { lack: "" }, "its own image needs no registry");
  asked();
  const local = { image: "web:2", registryAuth: "", skipsRegistry: true } as const;
  t.match(await puller.statusOf(local, new AbortController().signal), { lack: /policy is never/ });
  t.strictSame(asked(), [INSPECT("web:2")]);
  engine.on(PULL, () => undefined);
  const slow = statusOf("web:2");
  await eventually(() => engine.requests.includes(PULL), { what: "the pull" });
  clock.advance(REGISTRY_PATIENCE_MS);
  t.strictSame(await slow, { lack: "it is still being pulled", isPulling: true });
});
