import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import t from "tap";
import packageJson from "../../package.json" with { type: "json" };
import { plainEnv, type RunResult, run } from "../lab/run.ts";
import { labUnavailable } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { SystemdHost } from "../support/systemd-host.ts";
import { testFolder, testLab } from "../support/test-labs.ts";

/** Tests the result of `npm run release` on hosts without this checkout. */

const CHECKOUT = resolve(import.meta.dirname, "../..");
const folder = testFolder("package");
const prefix = join(folder, "usr/local");
const lab = testLab("package-lab");
const made = { archive: "", debian: "", npm: "" };
/** The first package waits until npm has fetched Node.js. */
const COMMAND_LIMIT_MS = 600_000;
t.setTimeout(NO_TIMEOUT);
t.teardown(async () => {
  await lab.down();
  rmSync(folder, { recursive: true, force: true });
});

function output(...command: string[]): Promise<string> {
  return outputWith(plainEnv(), command);
}

/** npm needs the settings of this machine: its registry, proxy and certificates. */
function outputOfNpm(...args: string[]): Promise<string> {
  const { NODE_OPTIONS: _, ...env } = process.env;
  return outputWith(env, ["npm", ...args]);
}

async function outputWith(env: NodeJS.ProcessEnv, command: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(command, { env, timeoutMs: COMMAND_LIMIT_MS });
  if (code !== 0) throw new Error(`${command.join(" ")}: ${stderr}`);
  return stdout;
}

t.before(async () => {
  const outs = ["a", "b"].map(name => join(folder, name));
  const make = ["--prefix", CHECKOUT, "run", "-s", "release", "--", "--fast"];
  for (const out of outs) await outputOfNpm(...make, "--arch", process.arch, "--out", out);
  await output("diff", "-r", ...outs);
  const files = readdirSync(outs[0] ?? "").map(name => join(outs[0] ?? "", name));
  made.archive = files.find(file => file.endsWith(".tar.gz")) ?? "";
  made.npm = files.find(file => file.endsWith(".tgz")) ?? "";
  made.debian = files.find(file => file.endsWith(".deb")) ?? "";
  mkdirSync(join(prefix, "bin"), { recursive: true });
  chmodSync(join(prefix, "bin"), 0o2775);
  await output("tar", "-xzf", made.archive, "-C", prefix);
});

t.test("contains the program, its runtime, unit, documents and completions", async t => {
  t.equal(await output(join(prefix, "bin/swarmd"), "--version"), `${packageJson.version}\n`);
  t.equal(
    statSync(join(prefix, "bin")).mode & 0o7777,
    0o2775,
    "the package keeps the mode of an existing folder",
  );
  const unit = await output("cat", join(prefix, "lib/systemd/system/swarmd.service"));
  t.match(unit, /^ExecStart=\/usr\/local\/bin\/swarmd daemon$/m);
  t.ok(existsSync(join(prefix, "lib/systemd/system/swarmd.socket")));
  t.strictSame(readdirSync(join(prefix, "share/doc/swarmd")).sort(), [
    "CHANGELOG.md",
    "LICENSE",
    "README.md",
    "docs",
  ]);
  await output("bash", "-n", join(prefix, "share/bash-completion/completions/swarmd"));
});

t.test(
  "the npm package needs no registry and no script, and commands no native module",
  async t => {
    const global = join(folder, "npm");
    const alone = ["--offline", "--cache", join(folder, "cache"), "--script-shell", "/bin/false"];
    await outputOfNpm("install", "--global", "--prefix", global, ...alone, made.npm);
    const home = join(global, "lib/node_modules/swarmd");
    t.match(readFileSync(join(home, "dist/LICENSES.txt"), "utf8"), /^commander .*\(MIT\)$/m);
    const load = "require('koffi'); require('classic-level')";
    await output("env", "-C", home, process.execPath, "-e", load);

    rmSync(join(home, "node_modules"), { recursive: true });
    // The script for completion needs the code of all commands.
    t.match(
      await output(process.execPath, join(global, "bin/swarmd"), "completion", "bash"),
      "swarmd",
    );
  },
);

t.test("an old Node.js is refused before a command begins", async t => {
  const old =
    'data:text/javascript,Object.defineProperty(process.versions,"node",{value:"26.9.0"})';
  const script = join(prefix, "lib/swarmd/dist/swarmd.js");
  await t.rejects(
    output(process.execPath, "--import", old, script, "--version"),
    /needs Node.js 26.14 or newer/,
  );
});

t.test("runs a cluster", { skip: labUnavailable() ?? false }, async t => {
  await lab.up({ managers: 1, workers: 1, swarmdBin: join(prefix, "bin/swarmd") });
  const nodes = await lab.host("m1").exec(["swarmd", "node", "ls"]);
  t.match(nodes, /m1 +Ready +Active +Leader/);
  t.match(nodes, /w1 +Ready +Active/);
});

const noSystemd = SystemdHost.isPossible() ? false : "needs systemd";

t.test("systemd keeps the API socket", { skip: labUnavailable() ?? noSystemd }, async t => {
  const host = await SystemdHost.boot(prefix);
  t.teardown(() => host.end());
  const units = "/usr/local/lib/systemd/system";
  const [socket, mounted] = ["/run/swarmd/swarmd.sock", "/run/mounted.sock"];
  const ask = (path: string): Promise<RunResult> =>
    host.try("curl", "-sS", "-m", "60", "--unix-socket", path, "http://d/swarmd/v1/status");
  const answers = { code: 0, stdout: /"localNodeState":"inactive"/ };

  // The first release had a single unit, without a socket.
  await host.exec("sed", "-i.new", "s/ swarmd.socket//", `${units}/swarmd.service`);
  await host.exec("mv", `${units}/swarmd.socket`, `${units}/swarmd.socket.new`);
  await host.exec("systemctl", "daemon-reload");
  await host.exec("systemctl", "start", "swarmd");
  await eventually(async () => (await ask(socket)).code === 0, { what: "the daemon answers" });

  for (const unit of ["swarmd.service", "swarmd.socket"]) {
    await host.exec("mv", `${units}/${unit}.new`, `${units}/${unit}`);
  }
  await host.exec("systemctl", "daemon-reload");
  await host.exec("systemctl", "restart", "swarmd");
  t.match(await ask(socket), answers, "the new daemon answers after the upgrade");
  t.equal(await host.exec("stat", "-c", "%a %U %G", socket), "660 root docker\n");

  await host.exec("touch", mounted);
  await host.exec("mount", "--bind", socket, mounted);
  await host.exec("systemctl", "restart", "swarmd");
  t.match(await ask(mounted), answers, "a request waits for the next daemon");
  await host.exec("systemctl", "kill", "--signal=KILL", "swarmd");
  t.match(await ask(mounted), answers);

  const mainPid = (): Promise<string> => host.exec("systemctl", "show", "-P", "MainPID", "swarmd");
  const pid = await mainPid();
  await host.exec("systemctl", "reload", "swarmd");
  await host.exec("systemctl", "kill", "--kill-who=main", "--signal=USR1", "swarmd");
  t.match(await ask(socket), answers);
  t.equal(await mainPid(), pid, "the signals leave the daemon running");
  t.equal(await host.exec("ss", "-Hltn"), "", "the debugger does not listen");

  const shown = (name: string): Promise<string> =>
    host.exec("systemctl", "show", "-P", name, "swarmd");
  await eventually(async () => (await shown("WatchdogUSec")) === "20s\n", {
    what: "the watchdog",
  });
  await host.exec("sed", "-i", "/^NotifyAccess/a WatchdogSec=10", `${units}/swarmd.service`);
  await host.exec("systemctl", "daemon-reload");
  await host.exec("systemctl", "restart", "swarmd");
  await ask(socket);
  const frozen = await mainPid();
  await host.exec("kill", "-STOP", frozen.trim());
  t.match(await ask(socket), answers, "a daemon that hangs is replaced");
  t.not(await mainPid(), frozen);
  await host.exec("sed", "-i", "/^WatchdogSec/d", `${units}/swarmd.service`);
  await host.exec("systemctl", "daemon-reload");

  await host.exec("systemctl", "stop", "swarmd");
  await eventually(
    async () => (await host.try("systemctl", "is-active", "swarmd.socket")).code !== 0,
    {
      what: "the socket is closed",
    },
  );
  t.match(
    await ask(socket),
    { code: 7 },
    "a request does not start a daemon that an admin has stopped",
  );

  await host.exec("sh", "-c", "printf { >/var/lib/swarmd/node.json");
  await host.exec("systemctl", "start", "swarmd");
  const refusal = { code: 0, stdout: /swarmd has exited: .*node\.json/ };
  t.match(
    await ask(socket),
    refusal,
    "a client that waits gets the reason why the daemon cannot start",
  );
  await eventually(async () => (await ask(socket)).code === 7, { what: "the socket is closed" });
});

/**
 * Makes a root folder for dpkg with a shell and simulated programs of systemd, which record their
 * arguments.
 */
function debianHost(): { readonly root: string; calls(): string[] } {
  const root = join(folder, "host");
  for (const dir of [
    "dev",
    "usr/bin",
    "run/systemd/system",
    "var/lib/dpkg/info",
    "var/lib/dpkg/updates",
  ]) {
    mkdirSync(join(root, dir), { recursive: true });
  }
  symlinkSync("usr/bin", join(root, "bin"));
  copyFileSync("/bin/busybox", join(root, "bin/busybox"));
  for (const applet of ["sh", "rm"]) symlinkSync("busybox", join(root, "bin", applet));
  for (const program of ["systemctl", "deb-systemd-helper", "deb-systemd-invoke"]) {
    const record = `#!/bin/sh\necho "${program} $*" >>/calls\n`;
    writeFileSync(join(root, "bin", program), record, { mode: 0o755 });
  }
  writeFileSync(join(root, "var/lib/dpkg/status"), "");
  const calls = (): string[] => {
    const text = readFileSync(join(root, "calls"), "utf8");
    rmSync(join(root, "calls"));
    return text.split("\n").filter(line => /^deb-systemd-invoke/.test(line));
  };
  return { root, calls };
}

t.test("the Debian package can be installed, upgraded, removed and purged", async t => {
  const { root, calls } = debianHost();
  const dpkg = (...args: string[]): Promise<string> =>
    output("dpkg", `--root=${root}`, "--force-depends", "--force-bad-path", ...args);
  await dpkg("--install", made.debian);
  t.strictSame(calls(), ["deb-systemd-invoke start swarmd.service"]);
  const unit = readFileSync(join(root, "lib/systemd/system/swarmd.service"), "utf8");
  t.match(unit, /^ExecStart=\/usr\/bin\/swarmd daemon$/m);
  const data = join(root, "var/lib/swarmd/node.json");
  mkdirSync(join(root, "var/lib/swarmd"));
  writeFileSync(data, "{}");
  const settings = join(root, "etc/swarmd/swarmd.yaml");
  writeFileSync(settings, "log-level: debug\n");
  await dpkg("--install", made.debian);
  t.strictSame(calls(), ["deb-systemd-invoke restart swarmd.service"]);
  await dpkg("--remove", "swarmd");
  t.strictSame(calls(), ["deb-systemd-invoke stop swarmd.service"]);
  t.ok(existsSync(data), "removing the package keeps the cluster's data");
  t.equal(readFileSync(settings, "utf8"), "log-level: debug\n");
  t.notOk(existsSync(join(root, "usr/lib/swarmd")));
  await dpkg("--purge", "swarmd");
  t.notOk(existsSync(data));
  t.notOk(existsSync(settings));
});
