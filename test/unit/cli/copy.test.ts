import { spawnSync } from "node:child_process";
import {
  chmodSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import t, { type Test } from "tap";
import { addContainerCommands } from "../../../cli/commands/container.ts";
import { type Ran, runProgram } from "../../support/cli-rig.ts";

const GO_MODE_DIR = 2 ** 31;
const GO_MODE_SYMLINK = 2 ** 27;

interface Copier {
  /** The root folder of the container web.1. */
  readonly root: string;
  /** The user's folder. */
  readonly own: string;
  cp(...args: string[]): Promise<Ran>;
}

/** The path of a socket may have 107 bytes. */
function socketPath(t: Test): string {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-copy-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  return join(dir, "s");
}

/** A daemon that copies files of one container as Docker Engine does (moby daemon/archive.go). */
async function copier(t: Test): Promise<Copier> {
  const dir = t.testdir({ root: { etc: {}, usr: { bin: {} } }, own: {} });
  const root = join(dir, "root");
  const socket = socketPath(t);
  const server = createServer((request, response) => void answer(root, request, response));
  await new Promise<void>(resolve => server.listen(socket, resolve));
  t.teardown(() => server.close());
  return {
    root,
    own: join(dir, "own"),
    cp: (...args) => runProgram(socket, ["cp", ...args], addContainerCommands),
  };
}

async function answer(
  root: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { searchParams } = new URL(request.url ?? "", "http://d");
  const path = join(root, searchParams.get("path") ?? "");
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (stat === undefined) {
    response.writeHead(404).end(JSON.stringify({ message: "no such file" }));
    return;
  }
  if (request.method === "PUT") {
    const input = await buffer(request);
    // The Engine replaces whatever is in the place of an entry, links too.
    const args = ["-x", "-p", "--unlink-first", "-C", path];
    const { status, stderr } = spawnSync("tar", args, { input });
    response.writeHead(status === 0 ? 200 : 500);
    response.end(JSON.stringify({ message: stderr.toString() }));
    return;
  }
  const kind =
    (stat.isDirectory() ? GO_MODE_DIR : 0) + (stat.isSymbolicLink() ? GO_MODE_SYMLINK : 0);
  const linkTarget = stat.isSymbolicLink() ? realpathSync(path).slice(root.length) : "";
  const header = JSON.stringify({ name: basename(path), mode: kind, linkTarget });
  response.setHeader("X-Docker-Container-Path-Stat", Buffer.from(header).toString("base64"));
  if (request.method === "HEAD") response.end();
  else response.end(spawnSync("tar", ["-c", "-C", dirname(path), basename(path)]).stdout);
}

t.test("a file goes to where the link leads", async t => {
  const { root, own, cp } = await copier(t);
  symlinkSync("usr/bin", join(root, "bin"));
  writeFileSync(join(own, "strace"), "program");
  t.equal((await cp(join(own, "strace"), "web.1:/bin")).error, null);
  t.equal(readlinkSync(join(root, "bin")), "usr/bin", "the copy does not replace the link");
  t.equal(readFileSync(join(root, "usr/bin/strace"), "utf8"), "program");
  symlinkSync("usr/bin/strace", join(root, "current"));
  writeFileSync(join(own, "strace"), "newer");
  t.equal((await cp(join(own, "strace"), "web.1:/current")).error, null);
  t.equal(readFileSync(join(root, "usr/bin/strace"), "utf8"), "newer");
});

t.test("files keep their modes whatever the umask", async t => {
  const { root, own, cp } = await copier(t);
  writeFileSync(join(own, "app.conf"), "x");
  chmodSync(join(own, "app.conf"), 0o664);
  const umask = process.umask(0o077);
  t.teardown(() => process.umask(umask));
  t.equal((await cp(join(own, "app.conf"), "web.1:/etc")).error, null);
  t.equal(statSync(join(root, "etc/app.conf")).mode & 0o777, 0o664);
  t.equal((await cp("web.1:/etc/app.conf", join(own, "back"))).error, null);
  t.equal(statSync(join(own, "back")).mode & 0o777, 0o664);
});

t.test("links are copied as links, also those that lead out of the folder", async t => {
  const { root, own, cp } = await copier(t);
  symlinkSync("/usr/share/zoneinfo/UTC", join(root, "etc/localtime"));
  symlinkSync("../proc/mounts", join(root, "etc/mtab"));
  symlinkSync("hosts", join(root, "etc/names"));
  writeFileSync(join(root, "etc/hosts"), "127.0.0.1 localhost");
  t.equal((await cp("web.1:/etc", own)).error, null);
  t.equal(readlinkSync(join(own, "etc/localtime")), "/usr/share/zoneinfo/UTC");
  t.equal(readlinkSync(join(own, "etc/mtab")), "../proc/mounts");
  t.equal(readFileSync(join(own, "etc/names"), "utf8"), "127.0.0.1 localhost");
  t.equal((await cp("web.1:/etc", own)).error, null, "a second copy replaces the first");
  t.equal((await cp("web.1:/etc/names", join(own, "link"))).error, null);
  t.equal(readlinkSync(join(own, "link")), "hosts");
  t.equal((await cp("-L", "web.1:/etc/names", own)).error, null);
  t.equal(readFileSync(join(own, "names"), "utf8"), "127.0.0.1 localhost");
});

t.test("nothing is written through a link of the archive", async t => {
  const { root, own, cp } = await copier(t);
  const outside = join(own, "outside");
  mkdirSync(outside);
  mkdirSync(join(own, "to"));
  // An archive with the link `d`, and then a file and a link below `d`.
  for (const inner of ["file", "link"]) {
    const first = join(root, `first-${inner}`);
    const second = join(root, `second-${inner}`);
    mkdirSync(join(first, "x"), { recursive: true });
    mkdirSync(join(second, "x/d"), { recursive: true });
    symlinkSync(outside, join(first, "x/d"));
    if (inner === "file") writeFileSync(join(second, "x/d/inner"), "x");
    else symlinkSync("target", join(second, "x/d/inner"));
    const archive = spawnSync("tar", ["-c", "-C", first, "x/d", "-C", second, "x/d/inner"]).stdout;
    const server = createServer(({ method }, response) => {
      const stat = JSON.stringify({ name: "x", mode: GO_MODE_DIR });
      response.setHeader("X-Docker-Container-Path-Stat", Buffer.from(stat).toString("base64"));
      response.end(method === "HEAD" ? undefined : archive);
    });
    const socket = socketPath(t);
    await new Promise<void>(resolve => server.listen(socket, resolve));
    t.teardown(() => server.close());
    const args = ["cp", "web.1:/x", join(own, "to", inner)];
    const { error } = await runProgram(socket, args, addContainerCommands);
    t.match(error, { message: /^the copy in .* is incomplete: / }, inner);
    t.strictSame(lstatSync(join(outside, "inner"), { throwIfNoEntry: false }), undefined, inner);
  }
  t.equal((await cp("web.1:/etc", own)).error, null, "an ordinary archive is accepted");
});

t.test("a new folder, the content of a folder, and things that are not files", async t => {
  const { root, own, cp } = await copier(t);
  mkdirSync(join(own, "site/css"), { recursive: true });
  writeFileSync(join(own, "site/css/a"), "a");
  spawnSync("mkfifo", [join(own, "site/pipe")]);
  symlinkSync("site", join(own, "now"));
  const { error, err } = await cp(join(own, "site"), "web.1:/www/");
  t.equal(error, null);
  t.match(err, /site\/pipe is skipped: it is a device, a pipe or a socket/);
  t.equal(readFileSync(join(root, "www/css/a"), "utf8"), "a");
  t.equal((await cp(`${join(own, "now")}/.`, "web.1:/usr")).error, null);
  t.equal(
    readFileSync(join(root, "usr/css/a"), "utf8"),
    "a",
    "the file arrives in the folder to which the link leads",
  );
  t.match((await cp(join(own, "none"), "web.1:/usr")).error, { message: /^cannot read .*none/ });
});
