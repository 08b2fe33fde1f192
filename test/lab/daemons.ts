import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { NODE_FLAGS, startLine } from "../../packaging/node-flags.ts";
import { DAEMON_ENV } from "../../src/base/node-flags.ts";
import { binPath, engineOf, type LabContext } from "./context.ts";
import { engineStart } from "./engines.ts";
import { withHeldSocket } from "./held-socket.ts";
import { hostPaths, hostScope, planHosts } from "./plan.ts";
import { mirrorArgs } from "./registry.ts";
import type { Service } from "./service.ts";

/** The programs of a host and how they are started: the one place that knows their flags. */

const ENGINE_START_TIMEOUT_MS = 60_000;
const ENGINE_STOP_TIMEOUT_MS = 60_000;
const DAEMON_START_TIMEOUT_MS = 60_000;
const DAEMON_STOP_TIMEOUT_MS = 120_000;

/**
 * Each task pulls its tag. With this proxy, at which nothing listens, a pull from a public registry fails
 * on the host's own loopback, before any name is looked up. Registries on loopback never use a proxy.
 */
function withoutInternet({ config }: LabContext): Record<string, string> {
  const proxy = "http://127.0.0.1:9";
  const names = planHosts(config.managers, config.workers).map(({ name }) => name);
  return { HTTP_PROXY: proxy, HTTPS_PROXY: proxy, NO_PROXY: [config.network, ...names].join() };
}

export function engineService(lab: LabContext, host: string): Service {
  const paths = hostPaths(lab.dir, host);
  const start = engineStart(engineOf(lab.config, host));
  return {
    host,
    name: "dockerd",
    command: [
      "dockerd",
      // The machine's own /etc/docker/daemon.json is not the lab's.
      ...["--config-file", join(paths.dir, "daemon.json")],
      ...["--data-root", paths.docker],
      ...["--exec-opt", "native.cgroupdriver=cgroupfs"],
      ...["--cgroup-parent", `/${hostScope(lab.dir, host)}`],
      ...["-H", `unix://${paths.dockerSocket}`, "-H", "unix:///run/docker.sock"],
      ...start.args,
      ...(lab.config.hasRegistry ? mirrorArgs(lab) : []),
      ...lab.config.engineArgs,
    ],
    env: { ...start.env, ...withoutInternet(lab) },
    socket: paths.dockerSocket,
    log: paths.dockerLog,
    pidFile: paths.dockerPid,
    startTimeoutMs: ENGINE_START_TIMEOUT_MS,
    stopTimeoutMs: ENGINE_STOP_TIMEOUT_MS,
  };
}

export function daemonService(lab: LabContext, host: string): Service {
  const paths = hostPaths(lab.dir, host);
  const command = [
    ...swarmdCommand(lab),
    "daemon",
    ...["--data-dir", paths.data],
    ...["--socket", paths.socket],
    ...["--docker-host", `unix://${paths.dockerSocket}`],
    ...["--log-level", "info"],
    ...lab.config.daemonArgs,
  ];
  return {
    host,
    name: "swarmd",
    command: lab.config.holdsSocket ? withHeldSocket(paths.socket, command) : command,
    env: DAEMON_ENV,
    socket: paths.socket,
    log: paths.log,
    pidFile: paths.pid,
    startTimeoutMs: DAEMON_START_TIMEOUT_MS,
    stopTimeoutMs: DAEMON_STOP_TIMEOUT_MS,
  };
}

/** The command line; SWARMD_BIN of the caller wins, so that a host can start another version. */
export function swarmdCommand(lab: LabContext): string[] {
  return startOf(process.env["SWARMD_BIN"] ?? lab.config.swarmdBin);
}

/** A script is run by the Node.js of this process; an installed swarmd brings its own. */
const SCRIPT = /\.m?[jt]s$/;

function startOf(bin: string): string[] {
  return SCRIPT.test(bin) ? [process.execPath, ...NODE_FLAGS, bin] : [bin];
}

/** What a login on the host has in its environment. */
export function loginEnv(lab: LabContext, host: string): Record<string, string> {
  return { SWARMD_HOST: `unix://${hostPaths(lab.dir, host).socket}` };
}

export async function prepareDisk(lab: LabContext, host: string): Promise<void> {
  const paths = hostPaths(lab.dir, host);
  await mkdir(paths.data, { recursive: true, mode: 0o700 });
  await mkdir(paths.docker, { recursive: true });
  await writeFile(join(paths.dir, "daemon.json"), "{}\n");
}

/** `swarmd` for people: `lab exec m1 -- swarmd node ls`. */
export async function writeCommand(lab: LabContext): Promise<void> {
  const dir = binPath(lab.dir);
  await mkdir(dir, { recursive: true });
  const bin = quote(lab.config.swarmdBin);
  const line = SCRIPT.test(lab.config.swarmdBin)
    ? startLine(quote(process.execPath), bin)
    : `exec ${bin} "$@"`;
  await writeFile(join(dir, "swarmd"), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
}

function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}
