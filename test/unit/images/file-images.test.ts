import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import t, { type Test } from "tap";
import { pack } from "tar-stream";
import { packFiles } from "../../../cli/compose/files-image.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { MS_PER_DAY } from "../../../src/base/units.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { layerReader } from "../../../src/features/project-files/host/layer-reader.ts";
import { CheckedArchive } from "../../../src/images/checked-archive.ts";
import { FileImages } from "../../../src/images/file-images.ts";
import { ImageStore } from "../../../src/images/store.ts";
import { nameOnNode } from "../../../src/model/service/options/cluster-image.ts";
import { asReadable } from "../../../src/system/files/tar-streams.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const { signal } = new AbortController();
const NAME = "shop_files/conf:swarmd-files";
/** Longer than the buffer that an archive uses again and again. */
const LONG = Array.from({ length: 100_000 }, (_, i) => i).join();
const dir = t.testdir();
const newDirectory = (): string => {
  const path = join(dir, String(readdirSync(dir).length));
  mkdirSync(path);
  return path;
};

function filesWith(content: string) {
  const path = newDirectory();
  writeFileSync(join(path, "a"), content);
  return packFiles({ name: NAME, path, shown: "./conf", covered: [] }, path, "amd64");
}

/** A node whose Engine has no images. `restart` starts its daemon again. */
async function aNode(t: Test, root = newDirectory()) {
  const fake = new FakeEngine();
  fake.json("GET /info", { DockerRootDir: root });
  fake.json("GET /images/json", []);
  fake.json("GET /containers/json", []);
  await fake.start();
  t.teardown(() => fake.close());
  const deps = { clock: new VirtualClock(), logger: silentLogger };
  const engine = new DockerEngine(fake, deps);
  const restart = () => {
    const files = new FileImages(engine, deps);
    return { files, store: new ImageStore(engine, deps, null, undefined, files) };
  };
  const stored = (): readonly string[] =>
    readdirSync(root, { recursive: true, withFileTypes: true })
      .filter(entry => entry.isFile())
      .map(entry => join(entry.parentPath, entry.name));
  return { ...restart(), restart, fake, stored, clock: deps.clock };
}

function archiveOf(files: Readonly<Record<string, unknown>>): Readable {
  const archive = pack();
  for (const [name, content] of Object.entries(files))
    archive.entry({ name }, typeof content === "string" ? content : JSON.stringify(content));
  archive.finalize();
  return asReadable(archive);
}

t.test("the image of a path travels from node to node without an Engine", async t => {
  const { image, archive } = await filesWith(LONG);
  const [first, second, third] = [await aNode(t), await aNode(t), await aNode(t)];
  await first.store.loadPushed(await archive(true), signal, 0, NAME);
  t.ok(await first.store.hasNamed(image, signal));
  t.notOk(await first.store.hasNamed(image.replace("shop", "blog"), signal), "only by its name");
  const { store } = first.restart();
  const found = await store.find(image, signal);
  if (found === null) throw new Error("the image is lost");
  await second.store.load(image, await store.archive(image, found, 0, signal), signal);
  const rescued = new PassThrough();
  const written = store.writeArchive(image, found, rescued, signal).then(() => rescued.end());
  const copied = Readable.from(rescued.map(chunk => Buffer.from(chunk)));
  const checked = new CheckedArchive(copied, async () => undefined);
  await Promise.all([written, third.store.load(image, checked, signal)]);

  const noEngine = { has: async () => false, open: () => Promise.reject(new Error("asked")) };
  const reader = layerReader(second.files, noEngine);
  const entries = await reader.open(nameOnNode(image), signal, read =>
    Array.fromAsync(read("/files"), async ({ header, content }) => [
      header.name,
      await text(content),
    ]),
  );
  t.strictSame(Object.fromEntries(entries), { "files/": "", "files/a": LONG });
  for (const node of [first, second, third]) {
    t.strictSame(await node.store.held(signal), [nameOnNode(image)]);
    t.equal(node.stored().length, 2);
    t.notOk(node.fake.requests.includes("POST /images/load"));
  }
});

t.test("a push stays until a service has used it, or the next one comes", async t => {
  const { store, stored } = await aNode(t);
  const [old, next] = [await filesWith("1"), await filesWith("2")];
  await store.loadPushed(await old.archive(), signal, 0, NAME);
  t.equal(await store.release(nameOnNode(old.image), signal), false);
  await store.loadPushed(await next.archive(), signal, 0, NAME);
  t.equal(await store.release(nameOnNode(old.image), signal), true);
  const found = await store.find(next.image, signal);
  if (found !== null) await store.markUsed(next.image, found);
  t.equal(await store.release(nameOnNode(next.image), signal), true);
  t.strictSame(stored(), []);
});

t.test("a push that no service uses goes after a day", async t => {
  const { store, clock } = await aNode(t);
  const { image, archive } = await filesWith("1");
  await store.loadPushed(await archive(), signal, 0, NAME);
  clock.advance(MS_PER_DAY);
  t.equal(await store.release(nameOnNode(image), signal), true);
});

t.test("a damaged copy is not used, and can be replaced", async t => {
  const { image, archive } = await filesWith("1");
  for (const suffix of [".tar", ".json"]) {
    const node = await aNode(t);
    await node.store.load(image, await archive(), signal);
    writeFileSync(node.stored().find(path => path.endsWith(suffix)) ?? "", "damaged");
    const { store } = node.restart();
    t.equal(await store.has(image, signal), false);
    await store.load(image, await archive(), signal);
    t.equal(await node.restart().store.has(image, signal), true);
  }
});

t.test("a bad archive leaves nothing", async t => {
  const { store, stored } = await aNode(t);
  const [{ image, archive }, other] = [await filesWith(LONG), await filesWith("2")];
  const load = (source: Readable): Promise<void> => store.load(image, source, signal);
  await t.rejects(load(await other.archive()), { code: "data_loss" });
  const start = (await buffer(await archive())).subarray(0, LONG.length);
  await t.rejects(load(Readable.from([start])), { code: "failed_precondition" });
  async function* brokenOff(): AsyncGenerator<Buffer> {
    yield start;
    throw new SwarmError("unavailable", "the connection was lost");
  }
  await t.rejects(load(Readable.from(brokenOff())), { code: "unavailable" });
  const digest = `sha256:${createHash("sha256").update("layer").digest("hex")}`;
  const config = { architecture: "amd64", rootfs: { diff_ids: [digest] } };
  const withLayers = (Layers: readonly string[], layer = "layer"): Readable =>
    archiveOf({ layer, config, "manifest.json": [{ Config: "config", Layers }] });
  await t.rejects(load(withLayers(["layer", "layer"])), /one image with one layer/);
  await t.rejects(load(withLayers(["../layer"])), /lacks the file/);
  await t.rejects(load(withLayers(["layer"], "other")), /differs from its configuration/);
  t.strictSame(stored(), []);
});

t.test("the Engine keeps the image if its folder is out of reach", async t => {
  const { store, fake } = await aNode(t, join(dir, "elsewhere"));
  fake.on("POST /images/load", (request, response) => {
    request.resume().on("end", () => response.end('{"stream":"from the Engine"}'));
  });
  const { archive } = await filesWith("1");
  t.strictSame(await store.loadPushed(await archive(), signal, 0, NAME), [
    { stream: "from the Engine" },
  ]);
});
