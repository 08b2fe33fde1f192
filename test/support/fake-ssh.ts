import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Test } from "tap";

/**
 * An ssh whose hosts are this machine. It shares a connection and forwards sockets, and a session
 * answers only the question for its user. The host "away" is unreachable, and "guest" has no sudo. A
 * session of "joins" names its connection. The real ssh checks all arguments, and prints the settings.
 */
const PROGRAM = `#!${process.execPath}
const { execFileSync } = require("node:child_process");
const { readFileSync, writeFileSync } = require("node:fs");
const { connect, createServer } = require("node:net");
const { FAKE_SSH_FOLDER: folder, REAL_SSH: real } = process.env;
const args = process.argv.slice(2);
const after = flag => args[args.indexOf(flag) + 1];
const settings = execFileSync(real, ["-G", "-F", folder + "/config", ...args]);
if (args.includes("-G")) process.stdout.write(settings);
else if (args.includes("-M")) share();
else if (args.includes("-O")) connect(after("-S")).end(after("-L")).resume();
else if (after("--") === "joins") process.stdin.resume(), process.stdout.write("-- swarmd --\\n" + after("-S"));
else if (args.at(-1) !== "-s") process.exit(1);
else process.stdin.resume().on("end", () => console.log(after("--") === "guest" ? "no sudo" : "root"));

function share() {
  const call = { args, settings: readFileSync(after("-F"), "utf8"), pid: process.pid };
  writeFileSync(folder + "/call.json", JSON.stringify(call));
  if (after("--") === "away") {
    console.error("ssh: connect to host away port 22: No route to host");
    process.exit(255);
  }
  createServer({ allowHalfOpen: true }, request => request.on("data", paths => {
    const [own, remote] = String(paths).split(":");
    createServer(client => {
      const server = connect(remote);
      client.pipe(server).pipe(client);
      client.on("error", () => server.destroy());
      server.on("error", () => client.destroy());
    }).listen(own, () => request.end());
  })).listen(after("-S"));
}
`;

/** The last start of a shared connection. */
export interface SshCall {
  readonly args: readonly string[];
  /** The content of its configuration file. */
  readonly settings: string;
  readonly pid: number;
}

/** Puts the program first in PATH until the test ends. `config` is the user's configuration. */
export function withFakeSsh(t: Test, config = ""): () => SshCall {
  const folder = mkdtempSync(join(tmpdir(), "fake-ssh-"));
  writeFileSync(join(folder, "ssh"), PROGRAM, { mode: 0o755 });
  writeFileSync(join(folder, "config"), config);
  const { PATH } = process.env;
  // A test that timed out leaves its program in PATH. As the real one, it would call itself for ever.
  process.env["REAL_SSH"] ??= execFileSync("sh", ["-c", "command -v ssh"]).toString().trim();
  process.env["FAKE_SSH_FOLDER"] = folder;
  process.env["PATH"] = `${folder}:${PATH}`;
  t.teardown(() => {
    process.env["PATH"] = PATH;
    rmSync(folder, { recursive: true, force: true });
  });
  return () => JSON.parse(readFileSync(join(folder, "call.json"), "utf8")) as SshCall;
}

/** For the option `skip` of a test. */
export const WITHOUT_SSH = hasSsh() ? false : "needs the ssh command";

function hasSsh(): boolean {
  return spawnSync("ssh", ["-V"]).status === 0;
}
