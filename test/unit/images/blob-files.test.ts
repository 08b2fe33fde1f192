import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Server, ServerCredentials, status } from "@grpc/grpc-js";
import t, { type Test } from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { ContainerdContent } from "../../../src/engine/containerd.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { filesOfBlobs, layerBlobs, repositoriesOf } from "../../../src/images/blob-files.ts";
import type { ImageAnswer } from "../../../src/images/content.ts";
import { ImageStore } from "../../../src/images/store.ts";
import {
  type ContentServer,
  ContentService,
  type Info,
} from "../../../src/rpc/gen/containerd/content.ts";
import {
  type IntrospectionServer,
  IntrospectionService,
} from "../../../src/rpc/gen/containerd/introspection.ts";
import { realClock } from "../../../src/system/real.ts";
import { exactly } from "../../support/exactly.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { lonePuller } from "../../support/lone-puller.ts";
import { writtenArchive } from "../../support/written-archive.ts";

const LARGE = Buffer.alloc(300_001, "large");

/** containerd's content store, with its API on a socket. */
class FakeContainerd {
  readonly #root = mkdtempSync(join(tmpdir(), "fake-containerd-"));
  readonly #infos = new Map<string, Info>();

  readonly address = join(this.#root, "containerd.sock");

  constructor() {
    mkdirSync(join(this.#root, "blobs/sha256"), { recursive: true });
  }

  add(content: string | Buffer | object, labels: Record<string, string> = {}): string {
    const isBytes = typeof content === "string" || Buffer.isBuffer(content);
    const bytes = Buffer.from(isBytes ? content : JSON.stringify(content));
    const hex = createHash("sha256").update(bytes).digest("hex");
    const digest = `sha256:${hex}`;
    writeFileSync(join(this.#root, "blobs/sha256", hex), bytes);
    this.#infos.set(digest, { digest, size: bytes.length, labels });
    return digest;
  }

  async start(test: Test): Promise<ContainerdContent> {
    const { address } = this;
    const server = new Server();
    const content: ContentServer = {
      info: ({ request: { digest }, metadata }, answer) => {
        const isMoby = metadata.get("containerd-namespace")[0] === "moby";
        const info = isMoby ? this.#infos.get(digest) : undefined;
        if (info === undefined) answer({ code: status.NOT_FOUND, details: "not found" });
        else answer(null, { info });
      },
    };
    const introspection: IntrospectionServer = {
      plugins: ({ request: { filters } }, answer) => {
        const isContent = filters.includes("type==io.containerd.content.v1");
        answer(null, { plugins: isContent ? [{ exports: { root: this.#root } }] : [] });
      },
    };
    server.addService(ContentService, content);
    server.addService(IntrospectionService, introspection);
    const credentials = ServerCredentials.createInsecure();
    await new Promise(resolve => server.bindAsync(`unix:${address}`, credentials, resolve));
    const client = new ContainerdContent({ address, namespace: "moby" }, { clock: realClock });
    test.teardown(() => {
      client.close();
      server.forceShutdown();
      rmSync(this.#root, { recursive: true });
    });
    return client;
  }
}

function imageOf(id: string, layers: readonly string[]): ImageAnswer {
  return {
    Id: id,
    Architecture: "amd64",
    Os: "linux",
    Size: 1,
    Config: {},
    RootFS: { Layers: layers },
  };
}

t.test("the repositories of an image, as containerd notes them", async t => {
  const store = new FakeContainerd();
  const id = store.add("image", {
    "containerd.io/distribution.source.docker.io": "library/app,team/app",
    "containerd.io/gc.ref.content.0": "sha256:aa",
  });
  const built = store.add("built here");
  const content = await store.start(t);
  t.strictSame(await repositoriesOf(content, imageOf(id, [])), [
    "docker.io/library/app",
    "docker.io/team/app",
  ]);
  t.strictSame(await repositoriesOf(content, imageOf(built, [])), []);
});

t.test("an image for several processors, without the layers that a node has", async t => {
  const store = new FakeContainerd();
  const [base, last] = [store.add(LARGE), store.add("last")];
  const config = store.add({ rootfs: { diff_ids: ["sha256:1", "sha256:2"] } });
  const manifest = store.add({
    config: { digest: config },
    layers: [{ digest: base }, { digest: last }],
  });
  const note = store.add("statement");
  const noteConfig = store.add({ rootfs: { diff_ids: ["sha256:3"] } });
  const notes = store.add({ config: { digest: noteConfig }, layers: [{ digest: note }] });
  const manifests = [manifest, `sha256:${"0".repeat(64)}`, notes].map(digest => ({ digest }));
  const id = store.add({ mediaType: "index", manifests });
  const image = imageOf(id, ["sha256:1", "sha256:2"]);
  const content = await store.start(t);
  t.strictSame(await layerBlobs(content, image), [{ digest: base }, { digest: last }]);

  const whole = await writtenArchive(await filesOfBlobs(content, image, "app:2", 0));
  const nameOf = (digest: string): string => digest.replace("sha256:", "blobs/sha256/");
  t.ok(whole[nameOf(base)]?.equals(LARGE));
  t.strictSame(JSON.parse(String(whole["manifest.json"])), [
    { Config: nameOf(config), RepoTags: ["app:2"], Layers: [nameOf(base), nameOf(last)] },
  ]);
  t.match(JSON.parse(String(whole["index.json"])), {
    manifests: exactly([
      {
        digest: id,
        mediaType: "index",
        annotations: { "io.containerd.image.name": "docker.io/library/app:2" },
      },
    ]),
  });
  const part = await writtenArchive(await filesOfBlobs(content, image, "app:2", 1));
  const { [nameOf(base)]: _base, ...others } = whole;
  t.strictSame(Object.keys(part).sort(), Object.keys(others).sort());
  t.ok(nameOf(note) in part);
});

t.test("a layer that an image has twice", async t => {
  const store = new FakeContainerd();
  const [empty, base] = [store.add("no files"), store.add("base")];
  const diffIds = ["sha256:0", "sha256:1", "sha256:0"];
  const config = { digest: store.add({ rootfs: { diff_ids: diffIds } }) };
  const layers = [empty, base, empty].map(digest => ({ digest }));
  const image = imageOf(store.add({ config, layers }), diffIds);
  const content = await store.start(t);
  const namesAfter = async (skip: number): Promise<readonly string[]> =>
    (await filesOfBlobs(content, image, "app:2", skip)).map(({ name }) => name);
  const emptyName = empty.replace("sha256:", "blobs/sha256/");
  t.ok((await namesAfter(2)).includes(emptyName), "the node lacks it above the others");
  t.notOk((await namesAfter(3)).includes(emptyName));
});

t.test("images for several processors with the same layers, and without types", async t => {
  const store = new FakeContainerd();
  const layer = { digest: store.add("static files") };
  const rootfs = { diff_ids: ["sha256:1"] };
  const configs = ["arm64", "amd64", "riscv64"].map(architecture => ({
    digest: store.add({ architecture, os: "linux", rootfs }),
  }));
  const manifests = configs.map(config => ({ digest: store.add({ config, layers: [layer] }) }));
  const content = await store.start(t);
  const indexOf = async (id: string): Promise<Readonly<Record<string, string>>> => {
    const files = await filesOfBlobs(content, imageOf(id, rootfs.diff_ids), "app:2", 0);
    const { "manifest.json": manifest, "index.json": index } = await writtenArchive(files);
    const [{ mediaType }] = JSON.parse(String(index)).manifests;
    return { config: JSON.parse(String(manifest))[0].Config, mediaType };
  };
  const config = configs[1]?.digest.replace("sha256:", "blobs/sha256/");
  t.strictSame(await indexOf(store.add({ manifests })), {
    config,
    mediaType: "application/vnd.oci.image.index.v1+json",
  });
  t.strictSame(await indexOf(manifests[1]?.digest ?? ""), {
    config,
    mediaType: "application/vnd.oci.image.manifest.v1+json",
  });
});

t.test("a configuration that the Engine does not show is read from the store", async t => {
  const store = new FakeContainerd();
  const variant = (architecture: string, os: string, path: string) => {
    const config = { digest: store.add({ architecture, os, config: { Volumes: { [path]: {} } } }) };
    return { digest: store.add({ config, layers: [{ digest: `sha256:${"0".repeat(64)}` }] }) };
  };
  const [own, other] = [variant("amd64", "linux", "/data"), variant("arm64", "linux", "/arm")];
  const note = variant("unknown", "unknown", "/note");
  await store.start(t);
  const engine = new FakeEngine();
  await engine.start();
  t.teardown(() => engine.close());
  engine.json("GET /version", { Version: "28.5.2", ApiVersion: "1.43", Arch: "amd64" });
  engine.json("GET /info", { Containerd: { Address: store.address } });
  const puller = lonePuller(new DockerEngine(engine, { clock: realClock }));
  const volumesIn = (Id: string): Promise<readonly string[]> => {
    const empty = { Architecture: "", Os: "", RootFS: {}, Config: { Volumes: null } };
    engine.json("GET /images/db:1/json", { Id, RepoTags: ["db:1"], ...empty });
    return puller.volumesOf("db:1", [], "", new AbortController().signal);
  };
  t.strictSame(await volumesIn(own.digest), ["/data"]);
  t.strictSame(await volumesIn(store.add({ manifests: [own, other, note] })), ["/data"]);
  t.strictSame(await volumesIn(store.add({ manifests: [other, note] })), ["/arm"]);
  for (const unreadable of [{ manifests: [note] }, "no JSON"])
    await t.rejects(volumesIn(store.add(unreadable)), {
      message: /does not show the configuration of image db:1/,
    });
});

t.test("a layer without its blob is no base for another image", async t => {
  const containerd = new FakeContainerd();
  const diffIds = ["sha256:1", "sha256:2"];
  const config = { digest: containerd.add({ rootfs: { diff_ids: diffIds } }) };
  const layers = [containerd.add("base"), `sha256:${"0".repeat(64)}`].map(digest => ({ digest }));
  const id = containerd.add({ config, layers });
  await containerd.start(t);
  const engine = new FakeEngine();
  await engine.start();
  t.teardown(() => engine.close());
  engine.json("GET /info", { Containerd: { Address: containerd.address } });
  engine.json("GET /images/db:1/json", { ...imageOf(id, diffIds), RepoDigests: [`db@${id}`] });
  const deps = { clock: realClock, logger: silentLogger };
  const store = new ImageStore(new DockerEngine(engine, deps), deps);
  const { signal } = new AbortController();
  t.strictSame(await store.bestBase(diffIds, ["db:1"], signal), { image: "db:1", count: 1 });
  await t.rejects(store.firstLayers("db:1", 2, signal), { code: "not_found" });
});

t.test("a containerd that does not answer", async t => {
  const address = join(tmpdir(), "no-containerd.sock");
  const content = new ContainerdContent({ address, namespace: "moby" }, { clock: realClock });
  t.teardown(() => content.close());
  await t.rejects(content.info("sha256:aa"), { code: "unavailable", message: /^containerd: / });
});
