import { join } from "node:path";
import { text } from "node:stream/consumers";
import t from "tap";
import { type Header, pack } from "tar-stream";
import { silentLogger } from "../../src/base/logger.ts";
import { DockerEngine } from "../../src/engine/docker-engine.ts";
import { ProjectFiles } from "../../src/features/project-files/host/project-files.ts";
import { tarEntries } from "../../src/images/tar-entries.ts";
import type { Mount } from "../../src/model/api/service-spec.ts";
import { asReadable } from "../../src/system/files/tar-streams.ts";
import { realClock } from "../../src/system/real.ts";
import type { TaskWork } from "../../src/worker/core/task-work.ts";
import { DockerExecutor } from "../../src/worker/docker/executor.ts";
import type { TaskProjectFiles } from "../../src/worker/docker/project-files.ts";
import { TaskFileStore } from "../../src/worker/docker/task-files.ts";
import { NoNetworks } from "../../src/worker/networks.ts";
import { labUnavailable } from "../support/e2e.ts";
import { PrivateEngine } from "../support/engine.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { lonePuller } from "../support/lone-puller.ts";
import { aTask } from "../support/tasks.ts";

/** What a real Engine makes of the label `swarmd.assets`. */

/** A text is a file's content. A name that ends with a slash is a directory. */
type Files = Readonly<Record<string, string | (Partial<Header> & { readonly text?: string })>>;

const { signal } = new AbortController();
const NODE = { nodeId: "n", clusterId: "c", hostname: "h", os: "linux", architecture: "x86_64" };
const link = (linkname: string) => ({ type: "symlink", linkname }) as const;

t.setTimeout(NO_TIMEOUT);

t.test("assets of earlier images", { skip: labUnavailable() ?? false }, async t => {
  const host = await PrivateEngine.start();
  t.teardown(() => host.close());
  const engine = new DockerEngine(host, { clock: realClock });
  const docker = engine.docker(signal);
  const deps = { engine, clock: realClock, logger: silentLogger };
  const projectFiles: TaskProjectFiles = new ProjectFiles(
    { dir: join(host.dir, "unpacked") },
    deps,
  );
  const executor = new DockerExecutor(NODE, {
    ...deps,
    projectFiles,
    files: new TaskFileStore({ dir: join(host.dir, "files") }),
    networks: new NoNetworks("this test has none"),
    images: lonePuller(engine),
  });
  let count = 0;

  function tarOf(files: Files) {
    const archive = pack();
    for (const [name, file] of Object.entries(files)) {
      const { text = "", ...header } = typeof file === "string" ? { text: file } : file;
      archive.entry({ name, type: name.endsWith("/") ? "directory" : "file", ...header }, text);
    }
    archive.finalize();
    return asReadable(archive);
  }

  async function imageOf(files: Files): Promise<string> {
    const tag = String(++count);
    await text(await engine.stream(d => d.importImage(tarOf(files), { repo: "app", tag }), signal));
    return `app:${tag}`;
  }

  function workOf(assets: string, images: readonly string[], Mounts: Mount[] = []): TaskWork {
    const [Image = "", ...earlierImages] = images;
    const spec = { Labels: { "swarmd.assets": assets } };
    const assigned = aTask({ id: `task${++count}`, spec, container: { Image, Mounts } });
    return { node: NODE, files: [], registryAuth: "", assigned: { ...assigned, earlierImages } };
  }

  /** Creates a container of the first image. */
  async function create(assets: string, images: readonly Files[], mounts: Mount[] = []) {
    const names = await Array.fromAsync(images, imageOf);
    return executor.create(workOf(assets, names, mounts), signal);
  }

  async function entriesOf(id: string, path: string) {
    const archive = await engine.stream(d => d.getContainer(id).getArchive({ path }), signal);
    return Array.fromAsync(tarEntries(archive), async ({ header, content }) => ({
      ...header,
      text: header.linkname || (await text(content)),
    }));
  }

  async function contentOf(id: string, path: string): Promise<Record<string, string>> {
    return Object.fromEntries((await entriesOf(id, path)).map(({ name, text }) => [name, text]));
  }

  await t.test("only missing, visible files are added, and the newest wins", async t => {
    const { id, note } = await create("/www/a, /www/b/", [
      { "www/a/manifest": "3", "www/a/.own/x": "3", "www/b/3": "3" },
      { "www/a/manifest": "2", "www/a/logo": "2", "www/b/deep/2": "2", "www/index": "2" },
      {
        "www/a/logo": "1",
        "www/a/.env": "1",
        "www/a/.vite/manifest": "1",
        "www/a/.own/y": "1",
        "www/a/hard": { type: "link", linkname: "www/a/.vite/manifest" },
        "www/a/soft": link("/etc/passwd"),
        "www/a/pipe": { type: "fifo" },
        "www/b/deep/1": "1",
        "www/b/empty": "",
      },
    ]);
    t.equal(note, undefined);
    t.strictSame(await contentOf(id, "/www"), {
      "www/": "",
      "www/a/": "",
      "www/a/.own/": "",
      "www/a/.own/x": "3",
      "www/a/hard": "1",
      "www/a/logo": "2",
      "www/a/manifest": "3",
      "www/b/": "",
      "www/b/3": "3",
      "www/b/deep/": "",
      "www/b/deep/1": "1",
      "www/b/deep/2": "2",
      "www/b/empty": "",
    });
  });

  await t.test("owners, modes and times are those of the images", async t => {
    const traits = (n: number, mode: number) => ({
      uid: n,
      gid: n + 1,
      mode,
      mtime: new Date(n * 1e6),
    });
    const [own, old, file] = [traits(10, 0o750), traits(20, 0o2711), traits(30, 0o640)];
    const { id } = await create("/a", [
      { "a/": own, "a/both/": own },
      { "a/": old, "a/both/": old, "a/both/x": file, "a/old/": old, "a/old/x": file },
    ]);
    t.strictSame(
      (await entriesOf(id, "/a")).map(({ uid, gid, mode, mtime }) => ({
        uid,
        gid,
        mode: mode & 0o7777,
        mtime,
      })),
      [own, own, file, old, file],
    );
  });

  await t.test("a name keeps its kind, and no link is written through", async t => {
    const { id, note } = await create("/public", [
      { public: link("dist"), "dist/file": "2", "dist/dir/": "", "dist/out": link("/b"), "b/": "" },
      { "public/file/x": "1", "public/dir": "1", "public/out/x": "1", "public/old": "1" },
    ]);
    t.equal(note, undefined);
    t.strictSame(await contentOf(id, "/dist"), {
      "dist/": "",
      "dist/dir/": "",
      "dist/file": "2",
      "dist/old": "1",
      "dist/out": "/b",
    });
    t.strictSame(await contentOf(id, "/b"), { "b/": "" });
  });

  await t.test("no volume gets a file, even behind a link", async t => {
    const volume = (Target: string): Mount => ({ Type: "volume", Source: `v${++count}`, Target });
    const { id, note } = await create(
      "/www/a,/b",
      [
        { www: link("/data"), "data/a/": "", "b/up/": "", uploads: link("b/up") },
        { "www/a/x": "1", "b/up/x": "1", "b/x": "1" },
      ],
      [volume("/data"), volume("/uploads")],
    );
    t.equal(note, "/www/a gets no earlier assets: it is in the mount at /data");
    t.strictSame(await contentOf(id, "/data"), { "data/": "", "data/a/": "" });
    t.strictSame(await contentOf(id, "/b"), { "b/": "", "b/up/": "", "b/x": "1" });
  });

  await t.test("what is missing becomes a note, and the rest is copied", async t => {
    const [own = "", odd = "", old = ""] = await Array.fromAsync(
      [{ "a/": "" }, { a: "a file" }, { "a/x": "1" }] as Files[],
      imageOf,
    );
    const work = workOf("/typo,/a", [own, "app:gone", odd, old]);
    const { id, note = "" } = await executor.create(work, signal);
    t.strictSame(note.split("; "), [
      "/typo gets no earlier assets: the image has no such directory",
      "it lacks the assets of app:gone: this node could not get that image in time",
      `/a lacks assets of ${odd}: the image has no such directory`,
    ]);
    t.strictSame(await contentOf(id, "/a"), { "a/": "", "a/x": "1" });
  });

  await t.test("a directory with too many files is left out", async t => {
    const many = Object.fromEntries(Array.from({ length: 20_001 }, (_, i) => [`a/${i}`, ""]));
    const { note } = await create("/a", [many]);
    t.equal(note, "/a gets no earlier assets: it has more than 20000 files or 500 MB");
  });

  await t.test("half a file does not stay", async t => {
    const images = await Array.fromAsync([{ "a/": "" }, { "a/x": "whole" }] as Files[], imageOf);
    const damage = (id: string) =>
      docker.getContainer(id).putArchive(tarOf({ "a/x": "wh" }), { path: "/" });

    const work = workOf("/a", images);
    const { id } = await executor.create(work, signal);
    await executor.prepareStart(id, work, signal);
    await damage(id);
    await executor.prepareStart(id, work, signal);
    t.strictSame(await contentOf(id, "/a"), { "a/": "", "a/x": "whole" }, "after a crash");

    t.capture(projectFiles, "copyAssets", async ({ containerId }: { containerId: string }) => {
      await damage(containerId);
      throw new Error("no space left on device");
    });
    const failed = await executor.create(workOf("/a", images), signal);
    t.equal(failed.note, "it has no earlier assets: no space left on device");
    t.strictSame(await contentOf(failed.id, "/a"), { "a/": "" }, "after a failure");
  });

  const filters = { label: ["swarmd.reads-image"] };
  t.strictSame(await docker.listContainers({ all: true, filters }), [], "no reader is left");
});
