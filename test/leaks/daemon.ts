import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { OwnApiCredentials } from "../../src/api/access/credentials.ts";
import { AuditLog } from "../../src/api/audit/audit-log.ts";
import { ApiServer } from "../../src/api/server.ts";
import type { Clock } from "../../src/base/clock.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { loadConfig } from "../../src/daemon/config.ts";
import { Lifecycle } from "../../src/daemon/lifecycle.ts";
import { SwarmEventRelay } from "../../src/daemon/node/event-relay.ts";
import type { Manager } from "../../src/daemon/node/manager.ts";
import { API_ROUTES } from "../../src/daemon/routes.ts";
import { HostProbe } from "../../src/overlay/host-probe.ts";
import { HostCommands } from "../../src/system/host-commands.ts";
import { KernelRng, newIdSource } from "../../src/system/kernel-rng.ts";
import { accepts, request } from "../lab/http.ts";
import { Ports } from "../process/engine/ports.ts";
import { eventually } from "../support/eventually.ts";
import type { Owner } from "./activity.ts";

export const LOOPBACK = "127.0.0.1";
const LOOP_HEALTH = { meanMs: 0, p99Ms: 0, maxMs: 0, stalls: 0, longestStallMs: 0 };

export interface Daemon {
  readonly socket: string;
  readonly port: number;
  readonly manager: Manager;
  /** Returns the body of the answer, and throws for an error. */
  call<T>(method: string, path: string, body?: object): Promise<T>;
}

/** A daemon in this process, wired like src/daemon/serve.ts. Its Engine is another process. */
export async function startDaemon(
  name: string,
  parent: string,
  clock: Clock,
  owner: Owner,
): Promise<Daemon> {
  const dir = join(parent, name);
  const [dataDir, socket, engineSocket] = [
    join(dir, "data"),
    join(dir, "api"),
    join(dir, "engine.sock"),
  ];
  mkdirSync(dataDir, { recursive: true });
  const places = [
    "--name",
    name,
    "--host",
    LOOPBACK,
    "--dir",
    join(dir, "engine"),
    "--socket",
    engineSocket,
  ];
  const program = join(import.meta.dirname, "engine.js");
  const engine = spawn(process.execPath, [program, ...places], { stdio: "inherit" });
  const exited = once(engine, "exit");
  owner.teardown(() => engine.kill() && exited);
  await eventually(() => accepts(engineSocket), { what: "the Engine" });

  const port = await new Ports(LOOPBACK).take();
  const flags = {
    "data-dir": dataDir,
    socket,
    "docker-host": engineSocket,
    "network-plugin": "none",
    "listen-addr": `${LOOPBACK}:${port}`,
    "advertise-addr": LOOPBACK,
  };
  const config = await loadConfig({
    flags,
    env: {},
    file: { path: join(dir, "none"), required: false },
  });
  const shared = { clock, rng: new KernelRng(), ids: newIdSource(), logger: silentLogger };
  const commands = new HostCommands({ clock });
  const parts = {
    ...shared,
    requests: new AuditLog({ dataDir }, shared),
    events: new SwarmEventRelay(),
    credentials: new OwnApiCredentials(shared),
  };
  const lifecycle = await Lifecycle.open(
    { config, runDir: dir },
    { ...parts, commands, probe: new HostProbe({ commands }), ownResources: () => [] },
  );
  await new ApiServer(
    { socketPath: socket, engineSocketPath: engineSocket, productVersion: "leaks" },
    {
      ...parts,
      lifecycle,
      routes: API_ROUTES,
      manager: () => lifecycle.node?.manager ?? null,
      worker: () => lifecycle.node?.worker ?? null,
      loopHealth: () => LOOP_HEALTH,
    },
  ).start();
  return {
    socket,
    port,
    get manager() {
      const manager = lifecycle.node?.manager;
      if (!manager) throw new Error(`${name} is not a manager`);
      return manager;
    },
    call: async <T>(method: string, path: string, body?: object) => {
      const answer = await request(socket, method, path, body, { timeoutMs: 60_000 });
      if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.text}`);
      return answer.body as T;
    },
  };
}
