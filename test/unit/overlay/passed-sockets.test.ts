import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { linkSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import t, { type Test } from "tap";
import { socketPathOf } from "../../../src/system/passed-sockets.ts";
import { request } from "../../lab/http.ts";
import { plainEnv } from "../../lab/run.ts";
import { NO_TIMEOUT } from "../../support/eventually.ts";
import { programCommand } from "../../support/program.ts";

/**
 * Tests the daemon with a socket that another process holds, as systemd does for `swarmd.socket`.
 */

const DAEMON = resolve(import.meta.dirname, "../../support/daemon-main.ts");
/**
 * Keeps the socket as file descriptor 3, starts the command again and again, and prints its process
 * ids.
 */
const HOLDER = `while :; do
  LISTEN_FDS=1 sh -c 'LISTEN_PID=$$ exec "$@"' sh "$@" 2>/dev/null & echo $! && wait || exit
done`;
/** Starts the command once, after a line on standard input, and keeps the socket. */
const GATE = `read -r line
LISTEN_FDS=1 sh -c 'LISTEN_PID=$$ exec "$@"' sh "$@" 2>/dev/null; echo $?; exec sleep 1000`;
const WAIT = { timeoutMs: 60_000 };
t.setTimeout(NO_TIMEOUT);

interface Daemon {
  /** Returns the next number that the script prints. */
  printed(): Promise<number>;
  /** Lets the script continue. */
  go(): void;
}

/** Node.js has no public method for this. */
function descriptorOf(server: net.Server): number {
  const { _handle } = server as unknown as { readonly _handle: { readonly fd: number } };
  return _handle.fd;
}

/** `held` is the socket's path, and `own` the daemon's setting. */
async function startHeld(
  t: Test,
  dir: string,
  { held, own, script = HOLDER }: { held: string; own: string; script?: string },
): Promise<Daemon> {
  const server = net.createServer();
  await new Promise<void>(resolve => server.listen(held, resolve));
  const flags = {
    "data-dir": join(dir, "data"),
    socket: own,
    "docker-host": join(dir, "none.sock"),
  };
  const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
  const command = [...(await programCommand(DAEMON)), "--network-plugin", "none", ...args];
  const holder: ChildProcess = spawn("sh", ["-c", script, "sh", ...command], {
    env: plainEnv(),
    detached: true,
    stdio: ["pipe", "pipe", "inherit", descriptorOf(server)],
  });
  const ended = new Promise(resolve => holder.on("close", resolve));
  t.teardown(async () => {
    process.kill(-(holder.pid ?? 0), "SIGKILL");
    await ended;
  });
  // Closing removes the socket's file.
  linkSync(held, `${held}.kept`);
  await new Promise(resolve => server.close(resolve));
  renameSync(`${held}.kept`, held);
  const lines = createInterface(holder.stdout as Readable)[Symbol.asyncIterator]();
  return {
    printed: async () => Number((await lines.next()).value),
    go: () => void holder.stdin?.write("\n"),
  };
}

t.test("a socket of systemd survives the daemon, and its requests wait", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-held-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  const [path, mounted] = [join(dir, "api.sock"), join(dir, "mounted.sock")];
  const daemon = await startHeld(t, dir, { held: path, own: path });
  // Like a mount in a container, a second name keeps the original file.
  linkSync(path, mounted);
  for (const signal of ["SIGKILL", "SIGTERM", null] as const) {
    const pid = await daemon.printed();
    for (const socket of [path, mounted]) {
      t.match(await request(socket, "GET", "/swarmd/v1/status", undefined, WAIT), { status: 200 });
    }
    if (signal !== null) process.kill(pid, signal);
  }
});

t.test("the daemon also answers at its own path", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-held-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  const [held, own] = [join(dir, "held.sock"), join(dir, "own.sock")];
  await startHeld(t, dir, { held, own });
  for (const socket of [held, own]) {
    t.match(await request(socket, "GET", "/swarmd/v1/status", undefined, WAIT), { status: 200 });
  }
});

t.test("a daemon that ends for good answers the requests that wait", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-held-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  const held = join(dir, "held.sock");
  mkdirSync(join(dir, "data"), { mode: 0o700 });
  writeFileSync(join(dir, "data/node.json"), "{");
  const daemon = await startHeld(t, dir, { held, own: held, script: GATE });
  const [waiting, silent] = [net.connect(held), net.connect(held)];
  await Promise.all([once(waiting, "connect"), once(silent, "connect")]);
  waiting.write("GET /_ping HTTP/1.1\r\nHost: d\r\n\r\n");
  daemon.go();
  t.match(await text(waiting), /^HTTP\/1.1 503 .*"swarmd has exited: .*node\.json/s);
  t.equal(await text(silent), "", "a connection that has asked nothing is closed");
  t.equal(await daemon.printed(), 4);
});

t.test("the path of a socket is found in the kernel's table", t => {
  const table = [
    "Num       RefCount Protocol Flags    Type St Inode Path",
    "0000000000000000: 00000002 00000000 00010000 0001 01 4711 /run/my app/api.sock",
    "0000000000000000: 00000003 00000000 00000000 0001 03 47112",
    "",
  ].join("\n");
  t.equal(socketPathOf("4711", table), "/run/my app/api.sock");
  t.equal(socketPathOf("47112", table), null, "a socket without a name has no path");
  t.equal(socketPathOf("", table), null, "a file that is not a Unix socket has no path");
  t.end();
});
