import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import t, { type Test } from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { EngineImages } from "../../../src/images/engine-images.ts";
import { ImageStore } from "../../../src/images/store.ts";
import {
  type IntrospectionServer,
  IntrospectionService,
} from "../../../src/rpc/gen/containerd/introspection.ts";
import { realClock } from "../../../src/system/real.ts";
import { FakeEngine } from "../../support/fake-engine.ts";

const IMAGE = `app:2@sha384:${"a".repeat(96)}`;
const signal = new AbortController().signal;

async function rig(t: Test): Promise<{
  readonly engine: FakeEngine;
  readonly store: ImageStore;
  readonly images: EngineImages;
}> {
  const engine = new FakeEngine();
  await engine.start();
  t.teardown(() => engine.close());
  const deps = { clock: realClock, logger: silentLogger };
  const client = new DockerEngine({ socketPath: engine.socketPath }, deps);
  return { engine, store: new ImageStore(client, deps), images: new EngineImages(client, deps) };
}

t.test("an image that lacks a layer after loading does not stay", async t => {
  const { engine, store } = await rig(t);
  const name = "app:2.swarmd-aaaaaaaaaaaa";
  const error = `Error unpacking image ${name}: content digest sha256:1: not found`;
  engine.on("POST /images/load", (_request, response) => {
    const lines = [`Loaded image: ${name}`, error].map(line =>
      JSON.stringify({ stream: `${line}\n` }),
    );
    response.end(lines.join("\n"));
  });
  await t.rejects(store.load(IMAGE, Readable.from([]), signal), {
    code: "unavailable",
    message: error,
  });
  t.equal(engine.requests.at(-1), `DELETE /images/${name}`);
});

t.test("a node whose containerd does not answer loads all layers", async t => {
  const { engine, store } = await rig(t);
  const image = { Id: "sha256:1", RepoDigests: ["app@sha256:1"], RootFS: { Layers: ["sha256:a"] } };
  engine.json("GET /images/json", [image]);
  engine.json("GET /images/sha256:1/json", image);
  engine.json("GET /info", { Containerd: { Address: join(t.testdir(), "none.sock") } });
  t.equal(await store.countKnownLayers(["sha256:a"], ["sha256:b"], signal), 0);
});

t.test("the best base has the most first layers", async t => {
  const { engine, store } = await rig(t);
  const all = { one: ["a", "x"], two: ["a", "b", "x"], other: ["x", "b", "c"] };
  const images = Object.entries(all).map(([Id, Layers]) => ({ Id, RootFS: { Layers } }));
  engine.json("GET /images/json", images);
  for (const image of images) engine.json(`GET /images/${image.Id}/json`, image);
  const best = (among: string[] | null) => store.bestBase(["a", "b", "c"], among, signal);
  t.strictSame(await best(null), { image: "two", count: 2 });
  t.strictSame(await best(["one", "gone"]), { image: "one", count: 1 });
  t.equal(await best(["other"]), null);
  t.strictSame(await store.firstLayers("two", 2, signal), [null, null]);
  await t.rejects(store.firstLayers("one", 3, signal), { code: "not_found" });
});

t.test("a node measures its disk before containerd has made the folder for images", async t => {
  const { engine, images } = await rig(t);
  const dir = mkdtempSync(join(tmpdir(), "containerd-"));
  const [address, root] = [join(dir, "containerd.sock"), join(dir, "content")];
  const server = new Server();
  const introspection: IntrospectionServer = {
    plugins: (_call, answer) => answer(null, { plugins: [{ exports: { root } }] }),
  };
  server.addService(IntrospectionService, introspection);
  const credentials = ServerCredentials.createInsecure();
  await new Promise(resolve => server.bindAsync(`unix:${address}`, credentials, resolve));
  t.teardown(() => {
    server.forceShutdown();
    rmSync(dir, { recursive: true });
  });
  engine.json("GET /info", {
    DriverStatus: [["driver-type", "io.containerd.snapshotter.v1"]],
    Containerd: { Address: address },
  });
  t.equal(await images.folder(signal), dir);
  mkdirSync(root);
  t.equal(await images.folder(signal), root);
});
