import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import t, { type Test } from "tap";
import { type Header, pack } from "tar-stream";
import { silentLogger } from "../../../../src/base/logger.ts";
import { MIB } from "../../../../src/base/units.ts";
import { DockerEngine } from "../../../../src/engine/docker-engine.ts";
import { FEW_FILES } from "../../../../src/features/project-files/host/file-batch.ts";
import {
  manifestPathOf,
  packManifest,
} from "../../../../src/features/project-files/host/manifest-place.ts";
import { ProjectFiles } from "../../../../src/features/project-files/host/project-files.ts";
import type { Mount } from "../../../../src/model/api/service-spec.ts";
import { traitLabels } from "../../../../src/model/project-files/file-traits.ts";
import { MANIFEST } from "../../../../src/model/project-files/fill-manifest.ts";
import { nameOnNode } from "../../../../src/model/service/options/cluster-image.ts";
import {
  FILES_LABEL,
  FILES_MAX_BYTES,
} from "../../../../src/model/service/options/project-files.ts";
import { asReadable } from "../../../../src/system/files/tar-streams.ts";
import type { ContainerCreateBody } from "../../../../src/worker/core/container-config.ts";
import { ownerOf } from "../../../../src/worker/core/file-owner.ts";
import { DockerExecutor } from "../../../../src/worker/docker/executor.ts";
import { TaskFileStore } from "../../../../src/worker/docker/task-files.ts";
import { NoNetworks } from "../../../../src/worker/networks.ts";
import { exactly } from "../../../support/exactly.ts";
import { FakeEngine } from "../../../support/fake-engine.ts";
import { aTask } from "../../../support/tasks.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

type Entry = Partial<Header> & { readonly name: string; readonly text?: string };

const { signal } = new AbortController();
const NODE = { clusterId: "c", nodeId: "n", hostname: "n", os: "linux", architecture: "x86_64" };
const isRoot = process.getuid?.() === 0;

/** Null is a directory. */
function tree(files: Readonly<Record<string, string | null>>): Entry[] {
  return Object.entries({ "": null, ...files }).map(([path, text]) =>
    text === null
      ? { name: join("files", path, "/"), type: "directory", mode: 0o755 }
      : { name: join("files", path), mode: 0o644, text },
  );
}

function contentOf(dir: string): Record<string, string | null> {
  const paths = readdirSync(dir, { recursive: true, encoding: "utf8" });
  const read = (path: string): string | null =>
    lstatSync(path).isFile() ? readFileSync(path, "utf8") : null;
  return Object.fromEntries(paths.map(path => [path, read(join(dir, path))]));
}

/** A node whose Engine keeps one volume in a real directory. */
async function aNode(t: Test) {
  const dir = mkdtempSync(join(tmpdir(), "project-files-"));
  const data = join(dir, "volume/_data");
  const fake = new FakeEngine();
  await fake.start();
  t.teardown(async () => {
    await fake.close();
    rmSync(dir, { recursive: true });
  });
  const archives = new Map<string, Entry[]>([
    ["app:1", [{ name: "passwd", text: "root:x:0:0::/:/bin/sh\nweb:x:33:44::/:/bin/sh\n" }]],
  ]);
  const state = {
    reading: "",
    breaksOff: false,
    volume: null as unknown,
    mounts: [] as readonly (Mount & { readonly Name?: string })[],
  };
  fake.all = async (request, response) => {
    const { pathname } = new URL(request.url ?? "", "http://engine");
    const [, , kind, name = "", action] = decodeURI(pathname).split("/");
    const answer = (body: unknown): unknown =>
      response
        .writeHead(body === null ? 404 : 200)
        .end(JSON.stringify(body ?? { message: "No such image" }));
    if (kind === "images") return answer(archives.has(name) ? { Id: name, Config: {} } : null);
    if (name === "v.replaced") return answer({ Driver: "local", Mountpoint: dir });
    if (kind === "volumes" && name !== "create")
      return answer(state.volume && { Driver: "local", Mountpoint: data });
    if (kind === "volumes") {
      mkdirSync(data, { recursive: true });
      state.volume = await json(request);
    } else if (name === "json") return answer([{ Labels: {}, Mounts: state.mounts }]);
    else if (name === "create") {
      const { Image, HostConfig } = (await json(request)) as ContainerCreateBody;
      state.reading = Image;
      state.mounts = HostConfig.Mounts ?? state.mounts;
    } else if (action === "archive") {
      const archive = pack();
      for (const { text = "", ...header } of archives.get(state.reading) ?? []) {
        if (header.size === undefined) archive.entry(header, text);
        else archive.entry(header).write(text);
      }
      archive.finalize();
      const body = asReadable(archive);
      if (state.breaksOff) body.once("data", () => setImmediate(() => response.destroy()));
      return body.pipe(response);
    }
    return answer({ Id: "c1" });
  };
  const clock = new VirtualClock();
  const deps = { engine: new DockerEngine(fake, { clock }), clock, logger: silentLogger };
  const unpacked = join(dir, "unpacked");
  const projectFiles = new ProjectFiles({ dir: unpacked }, deps);
  const executor = new DockerExecutor(
    { clusterId: "c" },
    {
      ...deps,
      projectFiles,
      files: new TaskFileStore({ dir }),
      networks: new NoNetworks(""),
      images: {
        pull: async () => undefined,
        fetchSpare: async () => undefined,
        onlyCopyOf: async () => null,
      },
    },
  );
  const traits = new Map<string, Readonly<Record<string, string>>>();
  const imageOf = (entries: Entry[], isTracked = false): string => {
    const image = `shop_files:swarmd-files@sha384:${String(archives.size).padEnd(96, "a")}`;
    archives.set(nameOnNode(image), entries);
    traits.set(image, traitLabels(entries.map(() => ({ isTracked }))));
    return image;
  };
  const workOf = (mount: Mount, User = "") => {
    const assigned = aTask({ container: { Image: "app:1", User, Mounts: [mount] } });
    return { node: NODE, files: [], registryAuth: "", assigned };
  };
  const volumeWork = (image: string, user = "") =>
    workOf(
      {
        Type: "volume",
        Source: "v",
        Target: "/app",
        VolumeOptions: { Labels: { a: "b", [FILES_LABEL]: image, ...traits.get(image) } },
      },
      user,
    );
  /** Starts a task with these files in its volume, and returns its note. */
  const deploy = async (files: Entry[] | string, user = ""): Promise<string> => {
    const work = volumeWork(typeof files === "string" ? files : imageOf(files), user);
    const { id, note = "" } = await executor.create(work, signal);
    await executor.start(id, work, signal);
    return note;
  };
  /** Creates a task that mounts the image, and returns the source of its mount. */
  const mount = async (Source: string, user = ""): Promise<string> => {
    await executor.create(workOf({ Type: "image", Source, Target: "/app" }, user), signal);
    return state.mounts[0]?.Source ?? "";
  };
  return {
    dir,
    data,
    unpacked,
    fake,
    state,
    archives,
    executor,
    projectFiles,
    imageOf,
    volumeWork,
    deploy,
    mount,
  };
}

t.test("a mount of an image becomes a read-only bind of its files", async t => {
  const { state, fake, imageOf, mount, unpacked, archives, projectFiles } = await aNode(t);
  const image = imageOf([
    ...tree({ conf: null, "conf/a": "one", empty: "" }),
    { name: "files/run", mode: 0o6755, text: "#!" },
    { name: "files/link", type: "symlink", linkname: "conf/a" },
  ]);
  const path = await mount(image);
  t.strictSame(state.mounts, [{ Type: "bind", Source: path, Target: "/app", ReadOnly: true }]);
  t.strictSame(contentOf(path), { conf: null, "conf/a": "one", empty: "", run: "#!", link: null });
  t.equal(readlinkSync(join(path, "link")), "conf/a");
  t.equal(lstatSync(join(path, "run")).mode & 0o7777, 0o755);
  t.equal(lstatSync(unpacked).mode & 0o777, 0o700);
  t.equal(await mount(image), path);
  t.equal(fake.requests.filter(one => one.endsWith("/archive")).length, 1, "it is unpacked once");
  if (isRoot) t.match(lstatSync(join(await mount(image, "web"), "conf/a")), { uid: 33, gid: 44 });

  await mount(image);
  await projectFiles.sweep(signal);
  archives.delete(nameOnNode(image));
  await projectFiles.sweep(signal);
  t.equal(readdirSync(unpacked).length, 1, "the files stay while a container mounts them");
  state.mounts = [];
  await projectFiles.sweep(signal);
  t.strictSame(readdirSync(unpacked), []);
});

t.test("an invalid image is refused, and nothing of it stays", async t => {
  const { dir, state, imageOf, mount, unpacked } = await aNode(t);
  const link: Entry = { name: "files/out", type: "symlink", linkname: dir };
  const cases: readonly (readonly [Entry[], RegExp])[] = [
    [[{ ...link, name: "files" }], /files is not a valid entry/],
    [[...tree({}), link, { name: "files/out/x" }], /files\/out\/x is not a valid/],
    [[...tree({}), link, { name: "files/out" }], /files\/out is not a valid/],
    [[...tree({}), { name: "files/../x" }], /is not a valid/],
    [[...tree({}), { name: "files/..", type: "directory" }], /is not a valid/],
    [[{ name: "image" }], /is not a valid/],
    [[...tree({}), { name: "files/d", type: "block-device" }], /not a file, directory or symbolic/],
    [[...tree({ a: "" }), { name: "files/b", type: "link", linkname: "files/a" }], /not a file, /],
    [[{ name: "files", size: FILES_MAX_BYTES + 1, text: "x" }], /more than 100 MB/],
    [[], /it lacks \/files/],
  ];
  for (const [entries, message] of cases)
    await t.rejects(mount(imageOf(entries)), { code: "invalid_argument", message });
  state.breaksOff = true;
  await t.rejects(mount(imageOf([{ name: "files", size: 9, text: "half" }])), {
    code: "unavailable",
  });
  t.strictSame(readdirSync(unpacked), []);
  t.notOk(existsSync(join(dir, "x")));
});

t.test("a volume is filled at the start, and follows the project", async t => {
  const { data, state, executor, imageOf, volumeWork, deploy } = await aNode(t);
  const first = {
    a: "1",
    same: "s",
    old: null,
    "old/x": "x",
    turns: "file",
    back: null,
    "back/y": "y",
  };
  const work = volumeWork(imageOf(tree(first), true));
  const { id } = await executor.create(work, signal);
  t.match(state.volume, { Name: "v" });
  t.strictSame(state.mounts, [
    {
      Type: "volume",
      Source: "v",
      Target: "/app",
      VolumeOptions: { Labels: { a: "b" }, NoCopy: true },
    },
  ]);
  t.strictSame(contentOf(data), {}, "the task before it may still run");
  await Promise.all([executor.start(id, work, signal), executor.start(id, work, signal)]);
  t.strictSame(contentOf(data), first);
  const { ino } = lstatSync(join(data, "same"));
  const second = { a: "2", same: "s", turns: null, "turns/z": "z", back: "file" };
  t.equal(await deploy(tree(second)), "");
  t.strictSame(contentOf(data), second);
  t.equal(lstatSync(join(data, "same")).ino, ino);
  await deploy(tree(second).map(entry => ({ ...entry, mode: 0o700 })));
  t.strictSame(
    ["a", "turns"].map(name => lstatSync(join(data, name)).mode & 0o777),
    [0o700, 0o700],
  );
});

t.test("many files arrive and change as few do", async t => {
  const { dir, data, deploy, imageOf, mount } = await aNode(t);
  const many = (text: string): Record<string, string | null> =>
    Object.fromEntries(
      Array.from({ length: FEW_FILES + 1 }).flatMap((_, i) => [
        [`d${i}`, null],
        [`d${i}/f`, i === 0 ? text.repeat(2 * MIB + 1) : `${text}${i}`],
      ]),
    );
  const link: Entry = { name: "files/link", type: "symlink", linkname: "d1/f" };
  const first = imageOf([...tree(many("a")), link], true);
  t.strictSame(contentOf(await mount(first)), { ...many("a"), link: null });
  // The stage of a fill that has crashed.
  mkdirSync(`${data}.swarmd-files.tmp/0/old`, { recursive: true });
  await deploy(first, "web");
  t.strictSame(contentOf(data), { ...many("a"), link: null });
  t.equal(readlinkSync(join(data, "link")), "d1/f");
  t.match(lstatSync(join(data, "d7/f")), { mode: 0o100644, ...(isRoot && { uid: 33, gid: 44 }) });

  writeFileSync(join(data, "d1/f"), "c1");
  t.match(await deploy(imageOf(tree(many("b")), true)), /container's version of d1\/f, not/);
  t.strictSame(contentOf(data), { ...many("b"), "d1/f": "c1" });
  await deploy(tree({}));
  t.strictSame(contentOf(data), { d1: null, "d1/f": "c1" });
  t.notOk(readdirSync(join(dir, "volume")).some(name => name.endsWith(".tmp")));
});

t.test("what a container wrote stays, and the task says so", async t => {
  const { data, deploy, imageOf } = await aNode(t);
  await deploy(tree({ changed: "1", deleted: "1", own: "1", plain: "1", leaves: "1" }), "web");
  writeFileSync(join(data, "changed"), "c");
  writeFileSync(join(data, "own"), "c");
  writeFileSync(join(data, "created"), "c");
  rmSync(join(data, "deleted"));
  chmodSync(join(data, "plain"), 0o600);
  const image = imageOf(tree({ changed: "2", deleted: "2", own: "1", plain: "2", created: "2" }));
  const note =
    "volume v keeps a container's version of changed, created, deleted, not the project's, and " +
    "keeps leaves, which the project no longer has";
  t.equal(await deploy(image), note);
  t.strictSame(contentOf(data), { changed: "c", own: "c", created: "c", plain: "2", leaves: "1" });
  if (isRoot)
    t.match(
      [data, join(data, "plain")].map(path => lstatSync(path).uid),
      exactly([33, 33]),
    );
  t.equal(await deploy(image), note, "also for later tasks");
});

t.test("without a valid manifest, no file is replaced", async t => {
  const { data, deploy } = await aNode(t);
  await deploy(tree({ a: "1" }));
  for (const [i, text] of ["", "{", '{"sent":[["a",{"kind":"x"}]]}', "null"].entries()) {
    writeFileSync(manifestPathOf(data), text);
    t.match(await deploy(tree({ a: "2", [`new${i}`]: "n" })), /container's version of a,/);
    t.match(contentOf(data), { a: "1", [`new${i}`]: "n" });
  }
});

t.test("the manifest of 0.5 leaves a running container's volume, which still follows", async t => {
  const { data, state, deploy, projectFiles } = await aNode(t);
  await deploy(tree({ a: "1" }));
  await packManifest(data);
  t.strictSame(readdirSync(data).sort(), [MANIFEST, "a"]);
  state.mounts = [{ Name: "shop_html-0a1b2c" }];
  await projectFiles.hideManifests(signal);
  t.strictSame(contentOf(data), { a: "1" });
  writeFileSync(join(data, MANIFEST), "a container cannot replace it");
  await deploy(tree({ a: "2" }));
  t.strictSame(contentOf(data), { a: "2" });
});

t.test("links in a volume are not followed", async t => {
  const { dir, data, deploy } = await aNode(t);
  const outside = join(dir, "outside");
  mkdirSync(outside);
  writeFileSync(join(outside, "a"), "1");
  await deploy(tree({ a: "1", sub: null, "sub/a": "1" }));
  for (const [name, target] of [
    ["a", "a"],
    ["sub", ""],
    [".swarmd-files.tmp", "a"],
  ] as const) {
    rmSync(join(data, name), { recursive: true, force: true });
    symlinkSync(join(outside, target), join(data, name));
  }
  t.match(
    await deploy(tree({ a: "2", sub: null, "sub/a": "2", "sub/b": "2" })),
    /of a, sub\/a, sub\/b,/,
  );
  t.strictSame(contentOf(outside), { a: "1" });
});

t.test("a single file is mounted by a hard link beside its volume", async t => {
  const { dir, data, state, deploy, imageOf } = await aNode(t);
  const version = (text: string): string => imageOf([{ name: "files", mode: 0o644, text }]);
  await deploy(version("1"));
  const Source = join(dir, "volume/swarmd-files/file");
  t.match(
    state.mounts,
    exactly([
      { Type: "bind", Source, Target: "/app", ReadOnly: false },
      { Type: "volume", Source: "v", Target: "/.swarmd/v", ReadOnly: true },
    ]),
  );
  await deploy(version("2"));
  t.equal(readFileSync(Source, "utf8"), "2");
  writeFileSync(Source, "c");
  const third = version("3");
  t.match(await deploy(third), /container's version of file/);
  t.strictSame(contentOf(data), { file: "c" });

  rmSync(join(data, "file"));
  symlinkSync(join(data, MANIFEST), join(data, "file"));
  await t.rejects(deploy(third), /file is not a regular file: remove it/);
  t.strictSame(contentOf(join(Source, "..")), { file: "c" });
  rmSync(join(data, "file"));
  await deploy(third);
  t.equal(readFileSync(Source, "utf8"), "3");
});

t.test("a kept volume that is missing is not created", async t => {
  const { state, executor, imageOf, volumeWork } = await aNode(t);
  const work = volumeWork(imageOf(tree({})));
  const task = { ...work.assigned.task, requiredVolumes: ["v"] };
  await t.rejects(
    executor.create({ ...work, assigned: { ...work.assigned, task } }, signal),
    /kept volume v is missing/,
  );
  t.equal(state.volume, null);
});

t.test("files belong to the user with whom the Engine runs the container", async t => {
  const read = async (path: string): Promise<string> =>
    path === "/etc/passwd" ? "web:x:33:44::/:/bin/sh\n" : "staff:x:50:\n";
  const cases = {
    "": [0, 0],
    web: [33, 44],
    33: [33, 44],
    7: [7, 0],
    "7:8": [7, 8],
    "web:staff": [33, 50],
    ":staff": [0, 50],
    nobody: [0, 0],
  };
  for (const [spec, [uid, gid]] of Object.entries(cases))
    t.strictSame(await ownerOf(spec, read), { uid, gid }, spec);
});
