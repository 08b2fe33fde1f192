import { createHash } from "node:crypto";
import { PassThrough, Readable } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import t from "tap";
import { extract, type Header, pack } from "tar-stream";
import { SwarmError } from "../../../src/base/errors.ts";
import { blobName } from "../../../src/images/archive-index.ts";
import { CheckedArchive, type KnownLayers } from "../../../src/images/checked-archive.ts";
import { exactly } from "../../support/exactly.ts";

type Entry = readonly [header: string | (Partial<Header> & { name: string }), content?: string];

function archiveOf(...entries: readonly Entry[]): Promise<Buffer> {
  const tar = pack();
  for (const [header, content = ""] of entries) {
    tar.entry(typeof header === "string" ? { name: header } : header, content);
  }
  tar.finalize();
  return buffer(tar);
}

/** The files that an Engine would get. Only names that begin with `shop` are accepted. */
async function passed(archive: Buffer, known: KnownLayers = []): Promise<Record<string, string>> {
  const parts = Array.from({ length: Math.ceil(archive.length / 65_536) }, (_, i) =>
    archive.subarray(i * 65_536, (i + 1) * 65_536),
  );
  const request = new PassThrough();
  new CheckedArchive(
    Readable.from(parts),
    async name => {
      if (!name.startsWith("shop")) throw new SwarmError("permission_denied", `not ${name}`);
    },
    known,
  )
    .on("error", error => request.destroy(error))
    .pipe(request);
  const result = await buffer(request);
  const files: Record<string, string> = {};
  const entries = extract().on("entry", async ({ name }, content, next) => {
    files[name] = await text(content);
    next();
  });
  await new Promise<void>(resolve => entries.on("finish", resolve).end(result));
  return files;
}

function manifest(...RepoTags: readonly string[]): Entry {
  const Layers = ["a/layer.tar", "b/layer.tar"];
  return ["manifest.json", JSON.stringify([{ Config: "c.json", RepoTags, Layers }])];
}

const LAYER = "x".repeat(5_000_000);
const IMAGE: readonly Entry[] = [
  ["c.json", "config"],
  ["./a/layer.tar", LAYER],
  [{ name: "b/layer.tar", type: "symlink", linkname: "../a/layer.tar" }],
];

t.test("the Engine finds names only in a new manifest", async t => {
  const other = '{"blog": {"1": "a"}}';
  const files = await passed(
    await archiveOf(manifest("shop:1"), ...IMAGE, ["index.json", other], ["repositories", other]),
  );
  t.strictSame(Object.keys(files), ["2", "3", "5", "6", "manifest.json"]);
  t.strictSame(JSON.parse(files["manifest.json"] ?? ""), [
    { Config: "2", RepoTags: ["shop:1"], Layers: ["3", "3"] },
  ]);
  t.ok(files["2"] === "config" && files["3"] === LAYER);
});

t.test("layers that the manager has are only named", async t => {
  const archive = await archiveOf(manifest("shop:1"), ["c.json", "config"], ["b/layer.tar", "new"]);
  const listed = '[{"Config":"2","RepoTags":["shop:1"],"Layers":["known-0","3"]}]';
  const files = { 2: "config", 3: "new", "manifest.json": listed };
  t.strictSame(await passed(archive, [null]), files);
  const blob = { mediaType: "its own", digest: "sha256:base", size: 1e9 };
  const layout = await passed(archive, [blob]);
  const { manifests } = JSON.parse(layout["index.json"] ?? "");
  const annotations = { "io.containerd.image.name": "docker.io/library/shop:1" };
  t.match(manifests, exactly([{ annotations }]));
  const digestOf = (content: string): string =>
    `sha256:${createHash("sha256").update(content).digest("hex")}`;
  t.match(JSON.parse(layout[blobName(manifests[0].digest)] ?? ""), {
    config: { digest: digestOf("config"), size: 6 },
    layers: exactly([blob, { mediaType: /\.tar$/, digest: digestOf("new"), size: 3 }]),
  });
  await t.rejects(passed(archive), /it lacks the file a\/layer.tar/);
});

t.test("fields that only an Engine would read do not reach it", async t => {
  const item = { Config: "c.json", RepoTags: ["shop:1"], repotags: ["blog:1"], Parent: "sha256:1" };
  const files = await passed(await archiveOf(...IMAGE, ["manifest.json", JSON.stringify([item])]));
  t.equal(files["manifest.json"], '[{"Config":"1","RepoTags":["shop:1"],"Layers":[]}]');
});

t.test("one name of others refuses the whole archive", async t => {
  const refused = { code: "permission_denied", message: "not blog:1" };
  await t.rejects(passed(await archiveOf(...IMAGE, manifest("shop:1", "blog:1"))), refused);
  await t.rejects(
    passed(await archiveOf(manifest("shop:1"), ...IMAGE, manifest("blog:1"))),
    refused,
  );
});

t.test("an archive that is not valid is refused with the reason", async t => {
  const whole = await archiveOf(...IMAGE, manifest("shop:1"));
  for (const [archive, message] of [
    [await archiveOf(...IMAGE), /no manifest.json lists an image/],
    [await archiveOf(...IMAGE, manifest()), /an image has no tag/],
    [await archiveOf(manifest("shop:1")), /lacks the file a\/layer.tar/],
    [await archiveOf(["manifest.json", "{"]), /not valid .*JSON/],
    [await archiveOf(["manifest.json", LAYER]), /has more than 1048576 bytes/],
    [await archiveOf([LAYER, ""]), /Header exceeds max size/],
    [Buffer.alloc(2_000, "not tar"), /send the uncompressed output of `docker save/],
    [whole.subarray(0, 100_000), /not valid/],
  ] as const) {
    await t.rejects(passed(archive), { code: "invalid_argument", message });
  }
});
