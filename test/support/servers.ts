import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import packageJson from "../../package.json" with { type: "json" };
import type { BareHosts } from "../lab/bare/hosts.ts";
import { isBareRootPrepared } from "../lab/bare/root.ts";
import { must, plainEnv } from "../lab/run.ts";
import { labUnavailable } from "./e2e.ts";
import { eventually } from "./eventually.ts";

/** The first package waits until npm has fetched Node.js. */
const TIMEOUT_MS = 900_000;

export const PACKAGED_NODE = "/usr/lib/swarmd/bin/node";
/** A script of Node.js that prints the volumes, because the servers have no curl. */
export const LIST_VOLUMES = `http.get({ socketPath: "/run/swarmd/swarmd.sock", path: "/swarmd/v1/volumes" },
  body => body.pipe(process.stdout))`;

/** Why no test with servers that have only ssh can run here; null if they can. */
export function serversUnavailable(): string | null {
  const isPrepared = isBareRootPrepared() || process.env["CI"] === "true";
  return labUnavailable() ?? (isPrepared ? null : "needs `npm run lab -- prepare servers`");
}

/** Makes a release for this machine's architecture, and returns its folder. */
export async function makeRelease(lab: BareHosts): Promise<string> {
  const packages = join(lab.dir, "packages");
  const make = ["scripts/release.ts", "--fast", "--arch", process.arch];
  const { NODE_OPTIONS: _, ...env } = process.env;
  const command = [process.execPath, ...make, "--out", packages];
  await must("packages", command, { env, timeoutMs: TIMEOUT_MS });
  return packages;
}

/** Unpacks swarmd as installed on the laptop. From there, it makes the package that hosts install. */
export async function installOnLaptop(lab: BareHosts): Promise<string> {
  const packages = await makeRelease(lab);
  const archive = join(packages, `swarmd-${packageJson.version}-linux-${process.arch}.tar.gz`);
  await must("laptop", ["tar", "-xzf", archive, "-C", packages]);
  return join(packages, "bin/swarmd");
}

/** Ends a command as soon as its output has this text. */
export async function interrupt(command: readonly string[], text: RegExp): Promise<void> {
  const [name = "", ...args] = command;
  const env = plainEnv({ HOME: "/root" });
  const child = spawn(name, args, { env, stdio: ["ignore", "pipe", "inherit"], detached: true });
  let output = "";
  child.stdout.on("data", (chunk: Buffer) => {
    output += chunk.toString();
  });
  await eventually(() => text.test(output), { what: String(text), timeoutMs: TIMEOUT_MS });
  const ended = once(child, "close");
  process.kill(-(child.pid ?? 0), "SIGINT");
  await ended;
}

export const SUDO_PASSWORD = "open sesame";

/** A user with the key of root, and the right to use sudo. */
export function sudoUser(name: string, shell: string, sudo: string): string {
  return `useradd -m -s ${shell} ${name}
echo '${name}:${SUDO_PASSWORD}' | chpasswd
echo '${name} ALL=(ALL) ${sudo}ALL' >/etc/sudoers.d/${name}
cp -r /root/.ssh /home/${name}/
chown -R ${name}: /home/${name}/.ssh`;
}
