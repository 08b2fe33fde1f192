import { createHash } from "node:crypto";
import { once } from "node:events";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import t, { type Test } from "tap";
import { mayNeed } from "../../../cli/compose/core/build-order.ts";
import type { Build, ImageSource, Sources } from "../../../cli/compose/core/sources.ts";
import { packFiles } from "../../../cli/compose/files-image.ts";
import { inspectPath } from "../../../cli/compose/path-content.ts";
import { type PrepareOptions, prepareSources } from "../../../cli/compose/prepare-sources.ts";
import { contentDigest } from "../../../src/images/content.ts";
import { tarEntries } from "../../../src/images/tar-entries.ts";
import { FILES_MAX_BYTES } from "../../../src/model/service/options/project-files.ts";
import { newUnlockKey } from "../../../src/tls/unlock-key.ts";
import { runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";

function aProject(t: Test, files: Readonly<Record<string, string>>): string {
  const dir = mkdtempSync(join(tmpdir(), "swarmd project "));
  t.teardown(() => rmSync(dir, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true, mode: 0o755 });
    writeFileSync(join(dir, path), text, { mode: 0o644 });
  }
  return dir;
}

t.test("a mounted path is classified", async t => {
  const dir = aProject(t, {
    "conf/a": "abc",
    "data/.gitkeep": "",
    "db/pg/PG_VERSION": "16",
    "big/sub/file": "",
  });
  const inspect = (path: string, covered?: string[]) => inspectPath(join(dir, path), dir, covered);
  truncateSync(join(dir, "big/sub/file"), FILES_MAX_BYTES + 1);
  symlinkSync("conf", join(dir, "inner"));
  symlinkSync("..", join(dir, "outer"));
  t.strictSame(inspect("conf/a"), { is: "file", bytes: 3 });
  t.strictSame(
    ["none", "conf/a/b", "data", "conf", "inner"].map(path => inspect(path).is),
    ["missing", "missing", "empty directory", "directory", "directory"],
  );
  t.strictSame(inspect("db"), { is: "local data", why: "it has a database of PostgreSQL" });
  t.strictSame(inspect("big"), { is: "local data", why: "it has more than 100 MB" });
  t.strictSame(inspect("big", ["sub"]), { is: "directory" });
  t.throws(() => inspect("outer"), /leads out of the project through a link/);
  t.strictSame(
    inspectPath(join(dir, "conf"), join(dir, "data")),
    { is: "directory" },
    "a path beside the project",
  );
  const server = createServer();
  await once(server.listen(join(dir, "socket")), "listening");
  t.throws(() => inspect("socket"), /is a socket or a device/);
  server.close();
  writeFileSync(join(dir, "conf/.wh.a"), "");
  t.throws(() => inspect("conf"), /its name begins with \.wh\./);
});

async function unpacked(archive: Readable): Promise<Map<string, Buffer>> {
  const files = new Map<string, Buffer>();
  for await (const { header, content } of tarEntries(archive)) {
    const { name, mode = 0, linkname, uid, mtime } = header;
    const key = uid === 0 && mtime?.getTime() === 0 ? name : "";
    files.set([key, mode.toString(8), linkname].filter(Boolean).join(" "), await buffer(content));
  }
  return files;
}

t.test("the same files give the same image", async t => {
  const dir = aProject(t, {
    "app/b": "b",
    "app/run": "r",
    "app/key": "k",
    "app/.git/HEAD": "",
    "app/modules/x": "x",
    "app/env": "e",
  });
  const path = join(dir, "app");
  chmodSync(join(path, "run"), 0o775);
  chmodSync(join(path, "key"), 0o640);
  symlinkSync("../secret", join(path, "link"));
  const source = {
    name: "shop/app:swarmd-files",
    path,
    shown: "./app",
    covered: ["modules", "env", "new/cache", "link/x"],
  };
  const packed = await packFiles(source, dir, "arm64");
  t.match(packed, { bytes: 3, leftOut: exactly([".git"]) });
  const archive = await unpacked(await packed.archive());
  const layer = archive.get("layer.tar 644") ?? Buffer.alloc(0);
  const small = (await unpacked(await packed.archive(true))).get("layer.tar 644") ?? "";
  t.ok(gunzipSync(small).equals(layer));
  const files = [...(await unpacked(Readable.from([layer])))].map(
    ([key, text]) => `${key}=${text}`,
  );
  t.strictSame(files, [
    "files/ 755=",
    "files/b 644=b",
    "files/env 644=",
    "files/key 600=k",
    "files/link 777 ../secret=",
    "files/modules/ 755=",
    "files/new/ 755=",
    "files/new/cache/ 755=",
    "files/run 755=r",
  ]);
  const Layers = [`sha256:${createHash("sha256").update(layer).digest("hex")}`];
  t.match(JSON.parse(String(archive.get("config.json 644"))), {
    rootfs: { diff_ids: exactly(Layers) },
  });
  const Config = { Cmd: null, Env: null, Labels: null, User: "", Volumes: null, WorkingDir: "" };
  t.equal(
    packed.image,
    `${source.name}@${contentDigest({ Architecture: "arm64", Os: "linux", RootFS: { Layers }, Config })}`,
  );

  utimesSync(join(path, "b"), 5, 5);
  chmodSync(join(path, "b"), 0o664);
  writeFileSync(join(path, "modules/x"), "other");
  t.equal((await packFiles(source, dir, "arm64")).image, packed.image);
  writeFileSync(join(path, "b"), "c");
  t.not((await packFiles(source, dir, "arm64")).image, packed.image);
  t.match(await packFiles({ ...source, path: join(dir, "none") }, dir, "arm64"), { bytes: 0 });
});

const FOUND = {
  Id: "id",
  Created: "2026-02-01T00:00:00Z",
  Architecture: "amd64",
  Os: "linux",
  Size: 2_048,
  RootFS: { Layers: ["sha256:a"] },
  Config: { Volumes: { "/data": {} } },
};
const BUILT = `shop_web:swarmd-build@${contentDigest(FOUND)}`;
const DOCKER = `#!/bin/sh
echo "$*" >> "$CALLS"
[ "\${ONLY_HOST:-$DOCKER_HOST}" = "$DOCKER_HOST" ] || { echo "Cannot connect" >&2; exit 1; }
case "$*" in
  version*) echo "$BUILDER" ;;
  build*broken) echo "no such step" >&2; exit 1 ;;
  build*cached) echo "#5 CACHED" >&2 ;;
  build*) echo "#5 0.1 step $TOKEN$DOCKER_DEFAULT_PLATFORM" >&2 ;;
  "image inspect -- $REPLACED") echo '${JSON.stringify([{ ...FOUND, Id: "other" }])}' ;;
  image*nowhere*) echo "No such image" >&2; exit 1 ;;
  image*) echo '${JSON.stringify([FOUND])}' ;;
  save*) printf saved ;;
esac
`;
const BUILD: Build = {
  context: "web",
  flags: ["--build-arg", "TOKEN"],
  environment: { TOKEN: "t" },
  tags: ["shop-web"],
};
const WEB: ImageSource = {
  name: "shop_web:swarmd-build",
  services: ["shop_web"],
  pull: "missing",
  build: BUILD,
};

/** A laptop with a fake docker, and a manager that has each image after any load. */
async function aLaptop(t: Test, machines = ["x86_64"], variables = {}) {
  const directory = aProject(t, { "conf/a": "abc", calls: "" });
  writeFileSync(join(directory, "docker"), DOCKER, { mode: 0o755 });
  const requests: string[] = [];
  const loaded = new Set<string>();
  const daemon = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://manager");
    const body = String(await buffer(request));
    const answer = (value: unknown): unknown => response.end(JSON.stringify(value));
    if (pathname === "/nodes")
      return answer(
        machines.map(Architecture => ({ Description: { Platform: { Architecture } } })),
      );
    if (pathname === "/images/load")
      return answer({ stream: `${loaded.add(searchParams.get("image") ?? "").size}` });
    if (pathname.endsWith("/images/base")) return answer({ Base: null });
    if (pathname.endsWith("/stacks/shop")) return answer({ release: null });
    if (pathname.endsWith("/stacks/undone"))
      return answer({ release: { returnsTo: 1, atMs: Date.parse("2999") } });
    const { Image } = JSON.parse(body);
    requests.push(`${Image} ${request.headers["x-registry-auth"] ?? ""}`.trim());
    const Platforms = [{ Architecture: "amd64", OS: "linux" }];
    if (Image === "db:1")
      return answer({ Found: { Image: "db:1@sha256:d", Platforms, Volumes: [] }, Reason: "" });
    if (Image === "was:1") {
      const Last = ["blog_web", "shop_web"].map(Service => {
        return { Service, Found: { Image: `was:1@sha256:${Service}`, Platforms, Volumes: [] } };
      });
      return answer({ Found: null, Reason: "denied", Last });
    }
    const Created = /^shop_sent:.*@sha384:(\d{4})/.exec(Image)?.[1];
    if (Created) return answer({ Found: { Image, Platforms, Volumes: [], Created }, Reason: "" });
    const isOther = "REPLACED" in variables && Image.includes("@");
    const isTagged = "IS_MANAGER" in variables && /^tag /m.test(readFileSync(CALLS, "utf8"));
    const Found =
      (isTagged || loaded.has(Image.split("@")[0])) && !isOther
        ? { Image, Platforms, Volumes: ["/data"] }
        : null;
    return answer({ Found, Reason: "denied", ...(Found && { InUse: { Image, Layers: [] } }) });
  });
  await once(daemon.listen(join(directory, "s")), "listening");
  t.teardown(() => daemon.close().closeAllConnections());
  const CALLS = join(directory, "calls");
  const before = { ...process.env };
  Object.assign(process.env, { DOCKER_HOST: "", DOCKER_CONTEXT: "", DOCKER_CONFIG: directory });
  t.teardown(() => {
    for (const name of ["DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG"]) delete process.env[name];
    Object.assign(process.env, before);
  });
  const environment = { PATH: directory, CALLS, BUILDER: "amd64", ...variables };
  const up = async (sources: Partial<Sources>, more: Partial<PrepareOptions> = {}) => {
    writeFileSync(CALLS, "");
    requests.length = 0;
    const options = {
      directory,
      environment,
      held: new Map(),
      authOf: () => "auth",
      quiet: false,
      noBuild: false,
      stack: "shop",
      ...more,
    };
    let result = {};
    const ran = await runProgram(join(directory, "s"), [], (program, context) => {
      program.action(async () => {
        const loadsBefore = loaded.size;
        const { lines, ready, send } = await prepareSources(
          context,
          { images: [], files: [], ...sources },
          options,
        );
        const isEarly = loaded.size > loadsBefore;
        result = {
          lines,
          isEarly,
          ready: Object.fromEntries(ready),
          sent: Object.fromEntries(await send()),
        };
      });
    });
    return {
      ...ran,
      ...result,
      requests,
      calls: readFileSync(CALLS, "utf8").split("\n").slice(0, -1),
    };
  };
  return { directory, environment, loaded, up };
}

t.test("images are built and files are packed first, and sent once", async t => {
  const { directory, loaded, up } = await aLaptop(t);
  const files = [
    { name: "shop/conf:swarmd-files", path: join(directory, "conf"), shown: "./conf", covered: [] },
  ];
  const ready = {
    image: BUILT,
    platforms: [{ Architecture: "amd64", OS: "linux" }],
    volumes: ["/data"],
  };
  t.match(await up({ images: [WEB], files }), {
    error: null,
    err: "Building web\nweb | #5 0.1 step t\n",
    lines: exactly(["web: built, send up to 2 KiB", "./conf: send 3 B"]),
    isEarly: false,
    ready: { [WEB.name]: ready },
    sent: { [WEB.name]: ready, "shop/conf:swarmd-files": { image: /@sha384:/ } },
  });
  t.equal(loaded.size, 2);
  const held = new Map([["shop_web", { name: WEB.name, ready }]]);
  const again = await up({ images: [WEB], files }, { held, quiet: true });
  t.match(again, { err: /^$/, lines: exactly(["web: built, unchanged", "./conf: unchanged"]) });
  const [ownTag] = /shop_web:swarmd-build-\w+/.exec(again.calls[1] ?? "") ?? [];
  t.strictSame(again.calls.slice(1), [
    `build --build-arg TOKEN --tag=${WEB.name} --tag=${ownTag} --tag=shop-web -- web`,
    `image inspect -- ${ownTag}`,
    `rmi -- ${ownTag}`,
  ]);
  const kept = await up({ images: [WEB] }, { held, noBuild: true });
  t.match(kept, { sent: { [WEB.name]: ready } });
  t.notMatch(kept.calls.join("\n"), /^build/m);
});

t.test("without a build, that of compose build counts unless it is stale", async t => {
  const { up } = await aLaptop(t);
  for (const [year, stack, tag, isUsed] of [
    ["2000", "shop", "shop-web", true],
    ["2999", "shop", "shop-web", false],
    ["2000", "undone", "shop-web", false],
    ["2000", "shop", "nowhere", false],
  ] as const) {
    const image = `shop_sent:swarmd-build@sha384:${year.padEnd(96, "0")}`;
    const held = new Map([
      ["shop_web", { name: WEB.name, ready: { image, platforms: [], volumes: [] } }],
    ]);
    const images = [{ ...WEB, build: { ...BUILD, tags: [tag] } }];
    const ran = await up({ images }, { held, stack, noBuild: true });
    t.match(ran, { sent: { [WEB.name]: { image: isUsed ? BUILT : image } } });
    t.equal(/gets the deployed image/.test(ran.err), !isUsed && tag !== "nowhere");
  }
});

t.test("the plan names the key files that a deployment leaves out", async t => {
  const { directory, loaded, up } = await aLaptop(t);
  const [conf, key] = [join(directory, "conf"), join(directory, "conf/key")];
  writeFileSync(key, newUnlockKey());
  const files = (path: string) => [{ name: "f:swarmd-files", path, shown: "./conf", covered: [] }];
  const images = [{ ...WEB, build: { ...BUILD, context: conf } }];
  const ran = await up({ images, files: files(conf) });
  t.match(ran, {
    lines: exactly([
      /^web: built/,
      /^web: leaves out key, /,
      /send 3 ?B/,
      /conf: leaves out key, /,
    ]),
  });
  t.match(ran.calls.join("\n"), /^build .* -- \S*swarmd-context-/m);
  loaded.clear();
  t.match((await up({ files: files(key) })).error?.message, /has keys of a cluster.*under secrets/);
  t.equal(loaded.size, 0);
  loaded.add("f:swarmd-files");
  t.equal((await up({ files: files(key) })).error, null, "what is deployed keeps deploying");
});

t.test("a build that only uses the cache shows no output", async t => {
  const { up } = await aLaptop(t);
  const images = [{ ...WEB, build: { ...BUILD, context: "cached" } }];
  t.equal((await up({ images })).err, "Building web\n");
  t.match((await up({ images }, { showsCachedBuilds: true })).err, "web | #5 CACHED");
});

t.test("no older image replaces the one that runs", async t => {
  const { loaded, up } = await aLaptop(t);
  const holding = (name: string, image: string, pulled?: string) => ({
    name,
    pulled,
    ready: { image, platforms: [], volumes: [] },
  });
  const deploy = (pull: ImageSource["pull"], ...all: ReturnType<typeof holding>[]) => {
    const held = new Map(all.map((one, i) => [`shop_${i}`, one]));
    const name = all[0]?.name ?? "mine:1";
    return up({ images: [{ name, services: [...held.keys()], pull }] }, { held });
  };
  const running = holding("mine:1", "mine:1@sha256:a");
  const refused = { error: { message: /^cannot pull mine:1 .*: denied\nNo service was changed/ } };
  t.match(await deploy("always", running), refused);
  t.match(await deploy("always"), refused);
  t.match(await deploy("missing", running, holding("mine:1", "mine:1@sha256:b")), refused);
  t.match(await deploy("missing", { ...running, pulled: "mine:1@sha256:b" }), {
    requests: exactly(["mine:1@sha256:b auth"]),
    lines: exactly([/keeps its image, as mine:1 cannot be pulled: denied/]),
    sent: { "mine:1": running.ready },
  });
  // The digest tells the manager of this test in which year the image was built.
  const sent = (year: number): string => `shop_sent:swarmd-build@sha384:${String(year).repeat(24)}`;
  t.match(await deploy("missing", holding("mine:1", sent(2027))), {
    lines: exactly([/keeps its image, as mine:1 of this machine is older/]),
    sent: { "mine:1": { image: sent(2027) } },
  });
  t.match(await deploy("missing", holding("nowhere:1", sent(2025))), {
    sent: { "nowhere:1": { image: sent(2025) } },
  });
  t.equal(loaded.size, 0);
  t.match(await deploy("missing", holding("mine:1", sent(2025))), {
    lines: exactly([/of this machine, as no registry gives it \(denied\), send/]),
  });
});

t.test("images are built for the commonest architecture", async t => {
  const { up } = await aLaptop(t, ["x86_64", "aarch64", "aarch64"]);
  const ran = await up({ images: [WEB] });
  t.match(ran.calls[1], /--platform=linux\/arm64 /);
  t.match(ran, {
    lines: exactly([/built/, "images are built for arm64, and do not run on the hosts with amd64"]),
  });
  t.match((await up({ images: [{ ...WEB, platform: "linux/amd64" }] })).calls[1], /=linux\/amd64 /);
});

t.test("only the hosts and `platform` decide the platform", async t => {
  const { up } = await aLaptop(t, ["x86_64"], { DOCKER_DEFAULT_PLATFORM: "linux/arm64" });
  t.equal((await up({ images: [WEB] })).err, "Building web\nweb | #5 0.1 step t\n");
  t.match(await up({ images: [{ ...WEB, platform: "linux/arm64" }] }), {
    error: { message: /web has platform linux\/arm64, and the hosts have amd64/ },
    calls: { length: 0 },
  });
});

t.test("a build on the manager is announced, and a quiet one only if it fails", async t => {
  const { up } = await aLaptop(t, ["x86_64"], { BUILDER: "amd64\nswarmd" });
  const broken = { ...WEB, build: { ...BUILD, context: "broken" } };
  t.match((await up({ images: [WEB] })).err, /^No Docker Engine .* role admin.\nBuilding web\n/);
  t.equal((await up({ images: [WEB] }, { quiet: true })).err, "");
  const { error } = await up({ images: [broken] }, { quiet: true });
  t.match(error?.message, /^No Docker Engine .*\nno such step\n/);
});

t.test("without an Engine the manager builds, although docker is not set to use it", async t => {
  const { directory, environment, loaded, up } = await aLaptop(t);
  const onlyAt = (ONLY_HOST: string) => ({ ...environment, BUILDER: "amd64\nswarmd", ONLY_HOST });
  const options = { environment: onlyAt(`unix://${join(directory, "s")}`) };
  loaded.add(WEB.name);
  const sent = { [WEB.name]: { image: BUILT } };
  t.match(await up({ images: [WEB] }, options), { error: null, err: /the manager builds/, sent });
  t.match(await up({ images: [WEB] }, { ...options, noBuild: true }), { error: null, sent });
  const { error } = await up({ images: [WEB] }, { environment: onlyAt("nowhere") });
  t.equal(error?.message, "cannot build: Cannot connect");
});

t.test("a builder that keeps its results is told to load them", async t => {
  const { directory, up } = await aLaptop(t);
  writeFileSync(join(directory, "config.json"), '{ "aliases": { "builder": "buildx" } }');
  t.match((await up({ images: [WEB] })).calls[1], " --load ");
});

t.test("the calls of docker grow no faster than the builds", async t => {
  const { up } = await aLaptop(t);
  const build = { ...BUILD, dockerfile: "FROM $BASE" };
  const images = [1, 2, 3, 4, 5].map(n => ({ ...WEB, name: `shop_${n}:swarmd-build`, build }));
  const { calls } = await up({ images });
  t.equal(calls.filter(call => /^image inspect .*swarmd-build$/.test(call)).length, 4);
});

t.test("the image of another command with the same name is not deployed", async t => {
  const { loaded, up } = await aLaptop(t, ["x86_64"], { REPLACED: WEB.name });
  const replaced = /another command has replaced or removed shop_web:swarmd-build/;
  const build = { ...BUILD, dockerfile: "FROM shop-web" };
  const next = { ...WEB, name: "shop_next:swarmd-build", build };
  t.match((await up({ images: [WEB, next] })).error?.message, replaced, "as a base");
  t.equal(loaded.size, 0);
  t.match((await up({ images: [WEB] })).error?.message, replaced);
});

t.test("two targets of a Dockerfile are built one after the other", async t => {
  const { up } = await aLaptop(t);
  const target = (name: string) => ({
    ...WEB,
    name: `shop_${name}:swarmd-build`,
    build: { ...BUILD, dockerfile: "FROM alpine", flags: ["--target", name], tags: [name] },
  });
  const { calls } = await up({ images: [target("web"), target("worker")] });
  const second = calls.findIndex(call => call.includes("--target worker"));
  t.match(calls.slice(0, second).join("\n"), /image inspect .*shop_web:/);
});

t.test("a failed build shows its output, and no build starts from it", async t => {
  const { loaded, up } = await aLaptop(t);
  const next = {
    ...WEB,
    name: "shop_next:swarmd-build",
    build: { ...BUILD, dockerfile: "FROM shop-web" },
  };
  const ran = await up(
    { images: [{ ...WEB, build: { ...BUILD, context: "broken" } }, next] },
    { quiet: true },
  );
  t.equal(ran.error?.message, "no such step\nthe build of web failed");
  t.strictSame([ran.calls.length, loaded.size], [2, 0]);
  const needs = (dockerfile: string | null): boolean => mayNeed(BUILD, dockerfile, BUILD);
  t.strictSame(
    ["FROM alpine\nRUN echo $A", "COPY --from=shop-web:2 / /", "FROM $BASE", null].map(needs),
    [false, true, true, true],
  );
});

t.test("an image that is not built comes from its registry, or else from this machine", async t => {
  const { loaded, up } = await aLaptop(t);
  const images = (name: string, pull: ImageSource["pull"] = "missing") => ({
    images: [{ name, services: ["shop_web"], pull }],
  });
  const held = new Map([
    ["shop_web", { name: "db:1", ready: { image: "db:1@sha256:old", platforms: [], volumes: [] } }],
  ]);
  const kept = await up(images("db:1"), { held });
  t.match(kept, { sent: { "db:1": { image: "db:1@sha256:old" } } });
  t.strictSame([...kept.requests, ...kept.calls], []);
  t.match(await up(images("db:1", "always"), { held }), {
    sent: { "db:1": { image: "db:1@sha256:d" } },
    requests: exactly(["db:1 auth"]),
  });
  t.match(await up(images("db:1", "never"), { held }), {
    sent: { "db:1": { image: "db:1@sha256:old" } },
    requests: { length: 0 },
  });
  t.match(
    (await up(images("nowhere:1"))).error?.message,
    /image nowhere:1 of web is not available: denied/,
  );
  t.match(await up(images("was:1")), {
    sent: { "was:1": { image: "was:1@sha256:shop_web" } },
    err: /warning: cannot pull was:1 \(denied\)/,
  });
  t.match((await up(images("was:1", "always"))).error?.message, /cannot pull/);
  const local = await up(images("mine:1"));
  const name = "shop_mine-1-df0ecf:swarmd-build";
  t.match(local, { sent: { "mine:1": { image: `${name}@${contentDigest(FOUND)}` } } });
  t.ok(local.calls.includes(`tag -- id ${name}`));
  t.strictSame([...loaded], [name]);
  const manager = await aLaptop(t, ["x86_64"], { IS_MANAGER: "1" });
  t.match(await manager.up(images("mine:1")), {
    sent: { "mine:1": { image: `${name}@${contentDigest(FOUND)}` } },
  });
  t.equal(manager.loaded.size, 0, "the manager's own Engine is sent nothing");
  const other = await aLaptop(t, ["aarch64"]);
  t.match((await other.up(images("mine:1"))).error?.message, /has it only for amd64/);
});
