import { createHash } from "node:crypto";
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import t, { type Test } from "tap";
import { pack } from "tar-stream";
import { silentLogger } from "../../../src/base/logger.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import type { ImageAnswer } from "../../../src/images/content.ts";
import { DamagedCopies } from "../../../src/images/damaged-copies.ts";
import { filesOfImage, layersOf, truncatedFile } from "../../../src/images/layer-files.ts";
import { exactly } from "../../support/exactly.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { writtenArchive } from "../../support/written-archive.ts";

const BLOCK_BYTES = 512;
const SIZE_AT = 124;
/** Larger than the writer's buffer, and no multiple of it. */
const LARGE = Buffer.from(new Uint32Array(150_001).map((_, index) => index).buffer);

/** In ISO 8859-1, as old archives have it. */
const NO_UTF8 = "caf\xe9";

type Files = Readonly<Record<string, string | Buffer>>;

function sha256(content: string | Buffer): string {
  return createHash("sha256").update(content).digest("hex");
}

function tarOf(files: Files): Promise<Buffer> {
  const tar = pack();
  // Other names would get a second header, which `splitOf` does not expect.
  const add = (name: string, content: string | Buffer) => tar.entry({ name }, content);
  for (const [name, content] of Object.entries(files)) add(encodeURI(name), content);
  tar.finalize();
  return buffer(tar);
}

/** The lines that Docker keeps for a layer: all bytes, with a line for the content of each file. */
function splitOf(tar: Buffer, files: Files): string {
  const lines: object[] = [];
  let at = 0;
  for (const name of Object.keys(files)) {
    const size = Number.parseInt(tar.toString("latin1", at + SIZE_AT, at + SIZE_AT + 11), 8);
    const end = at + BLOCK_BYTES + size;
    lines.push({ type: 2, payload: tar.subarray(at, at + BLOCK_BYTES).toString("base64") });
    lines.push({
      type: 1,
      ...(name === NO_UTF8
        ? { name_raw: Buffer.from(name, "latin1").toString("base64") }
        : { name }),
      ...(size > 0 && { size }),
      payload: size > 0 ? "AAAAAAAAAAA=" : null,
    });
    at = Math.ceil(end / BLOCK_BYTES) * BLOCK_BYTES;
    lines.push({ type: 2, payload: tar.subarray(end, at).toString("base64") });
  }
  lines.push({ type: 2, payload: tar.subarray(at).toString("base64") });
  return lines.map(line => `${JSON.stringify(line)}\n`).join("");
}

/** Writes an image as an Engine with overlay2 keeps it. */
async function imageIn(root: string, layers: readonly Files[]): Promise<ImageAnswer> {
  const write = (path: string, content: string | Buffer): void => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(Buffer.from(path, path.endsWith(NO_UTF8) ? "latin1" : "utf8"), content);
  };
  const digests: string[] = [];
  let chain = "";
  for (const [i, files] of layers.entries()) {
    const tar = await tarOf(files);
    const digest = `sha256:${sha256(tar)}`;
    digests.push(digest);
    chain = chain === "" ? digest : `sha256:${sha256(`${chain} ${digest}`)}`;
    const folder = join(root, "image/overlay2/layerdb", chain.replace(":", "/"));
    write(join(root, `overlay2/l${i}/link`), "LINK");
    write(join(folder, "tar-split.json.gz"), gzipSync(splitOf(tar, files)));
    for (const [name, content] of Object.entries(files)) {
      write(join(root, `overlay2/l${i}/diff`, name), content);
    }
  }
  const config = '{"os":"linux"}';
  write(join(root, "image/overlay2/imagedb/content/sha256", sha256(config)), config);
  const [upper = "", ...lower] = layers.map((_, i) => join(root, `overlay2/l${i}/diff`)).reverse();
  return {
    Id: `sha256:${sha256(config)}`,
    Architecture: "amd64",
    Os: "linux",
    Size: 1,
    Config: {},
    RootFS: { Layers: digests },
    GraphDriver: {
      Name: "overlay2",
      Data: { UpperDir: upper, ...(lower.length > 0 && { LowerDir: lower.join(":") }) },
    },
  };
}

async function written(
  image: ImageAnswer,
  skip: number,
): Promise<Readonly<Record<string, Buffer>>> {
  return writtenArchive((await filesOfImage(image, "app:2", skip)) ?? []);
}

const LAYERS: readonly Files[] = [
  { "./etc/name": "first", large: LARGE, empty: "" },
  Object.fromEntries(Array.from({ length: 700 }, (_, i) => [`many/${i % 7}/${i}`, `file ${i}`])),
  { "last/file": "x", "été/file": "y", [NO_UTF8]: "z" },
];

t.test("an image from the files of an Engine, byte by byte", async t => {
  const image = await imageIn(t.testdir(), LAYERS);
  const files = await written(image, 0);
  const nameOf = (digest: string): string => digest.replace("sha256:", "blobs/sha256/");
  const digests = image.RootFS.Layers ?? [];
  for (const digest of [image.Id, ...digests]) {
    t.equal(`sha256:${sha256(files[nameOf(digest)] ?? "")}`, digest);
  }
  t.strictSame(JSON.parse(String(files["manifest.json"])), [
    { Config: nameOf(image.Id), RepoTags: ["app:2"], Layers: digests.map(nameOf) },
  ]);
  const { manifests } = JSON.parse(String(files["index.json"]));
  const manifest = files[nameOf(manifests[0].digest)] ?? "";
  t.equal(`sha256:${sha256(manifest)}`, manifests[0].digest);
  t.match(JSON.parse(String(manifest)), {
    config: { digest: image.Id },
    layers: exactly(digests.map(digest => ({ digest, size: files[nameOf(digest)]?.length }))),
  });
  const [first = "", second = ""] = digests.map(nameOf);
  const { [first]: _first, [second]: _second, ...others } = files;
  const last = await written(image, 2);
  t.strictSame(Object.keys(last), Object.keys(others), "without layers that the node has");
});

/** An image whose layer has a link in the place of a file or folder. */
async function withLink(test: Test, link: string, target: string): Promise<ImageAnswer> {
  const root = test.testdir({ [link]: { secret: "key" } });
  const image = await imageIn(root, [{ [`${link}.old`]: "x" }, { "a/secret": "old" }]);
  const diff = join(root, "overlay2/l1/diff");
  rmSync(join(diff, link), { recursive: true });
  symlinkSync(join(root, target), join(diff, link));
  return image;
}

t.test("links in an image do not lead to other files of the host", async t => {
  await t.rejects(written(await withLink(t, "a", "."), 0), { message: /points outside its layer/ });
  await t.rejects(written(await withLink(t, "a/secret", "secret"), 0), { code: "ELOOP" });
});

t.test("other drivers, and files that are missing", async t => {
  const image = await imageIn(t.testdir(), LAYERS);
  t.equal(await filesOfImage({ ...image, GraphDriver: { Name: "zfs", Data: {} } }, "app", 0), null);
  const lost = { ...image, RootFS: { Layers: ["sha256:aa"] } };
  await t.rejects(filesOfImage(lost, "app", 0), { code: "ENOENT" });
});

t.test("files that a power cut has truncated are found", async t => {
  const root = t.testdir();
  const layers = layersOf(await imageIn(root, LAYERS))?.layers ?? [];
  t.strictSame(await Promise.all(layers.map(truncatedFile)), [null, null, null]);
  const paths = ["l0/link", "l1/diff/many/2/100", "l2/diff/last/file"];
  for (const path of paths) writeFileSync(join(root, "overlay2", path), "");
  t.match(await Promise.all(layers.map(truncatedFile)), exactly(paths));
});

t.test("after a load, only the layers that the Engine has reused are examined", async t => {
  const root = t.testdir();
  const fake = new FakeEngine();
  await fake.start();
  t.teardown(() => fake.close());
  fake.json("GET /info", { Driver: "overlay2", DockerRootDir: root });
  const engine = new DockerEngine(fake, { clock: new VirtualClock() });
  const damaged = new DamagedCopies(engine, silentLogger);
  await imageIn(root, [{ a: "old" }]);
  const isNew = await damaged.layersFromNow(new AbortController().signal);
  const image = await imageIn(root, [{ a: "old" }, { b: "new" }]);
  const damageAfter = (truncated: string): Promise<string | null> => {
    writeFileSync(join(root, "overlay2", truncated), "");
    damaged.trust(image, isNew, 0);
    return damaged.damageOf(image);
  };
  t.equal(await damageAfter("l1/diff/b"), null);
  t.match(await damageAfter("l0/diff/a"), "l0/diff/a is too short");
});
