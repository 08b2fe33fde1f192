import type { Lab, LabHost } from "../../lab/lab.ts";
import { CLUSTER_PORT } from "../../lab/plan.ts";
import { eventually } from "../../support/eventually.ts";
import {
  call,
  filtered,
  type NodeRow,
  type ServiceRow,
  type ServiceSpec,
  type TaskRow,
} from "./api.ts";
import { familyOf } from "./processes.ts";
import type { System } from "./system.ts";

/** The pause between two requests for a short answer. */
export const POLL_MS = 20;
export const LIST_POLL_MS = 50;
const READY_TIMEOUT_MS = 120_000;
const LOOK_TIMEOUT_MS = 3_000;

/** A cluster of the lab's hosts with one of the systems, controlled only through the API. */
export class Cluster {
  readonly lab: Lab;
  readonly system: System;

  constructor(lab: Lab, system: System) {
    this.lab = lab;
    this.system = system;
  }

  get hosts(): LabHost[] {
    return this.lab.hosts();
  }

  get managers(): LabHost[] {
    return this.hosts.filter(host => host.role === "manager");
  }

  get workers(): LabHost[] {
    return this.hosts.filter(host => host.role === "worker");
  }

  /** The manager for requests that any manager can answer. */
  get first(): LabHost {
    return this.lab.host("m1");
  }

  on<T>(host: LabHost, method: string, path: string, body?: unknown): Promise<T> {
    return call(this.system.socket(host), method, path, body);
  }

  init(host: LabHost): Promise<unknown> {
    return this.on(host, "POST", "/swarm/init", {
      ListenAddr: `0.0.0.0:${CLUSTER_PORT}`,
      AdvertiseAddr: host.addr,
      ForceNewCluster: false,
      Spec: {},
      // Like swarm mode, which ignores this field.
      Unencrypted: true,
    });
  }

  /** Returns the token for the host's role. */
  async token(host: LabHost): Promise<string> {
    const swarm = await this.on<{ readonly JoinTokens: { Manager: string; Worker: string } }>(
      this.first,
      "GET",
      "/swarm",
    );
    return host.role === "manager" ? swarm.JoinTokens.Manager : swarm.JoinTokens.Worker;
  }

  join(host: LabHost, token: string): Promise<unknown> {
    return this.on(host, "POST", "/swarm/join", {
      ListenAddr: `0.0.0.0:${CLUSTER_PORT}`,
      AdvertiseAddr: host.addr,
      RemoteAddrs: [`${this.first.addr}:${CLUSTER_PORT}`],
      JoinToken: token,
    });
  }

  leave(host: LabHost): Promise<unknown> {
    return this.on(host, "POST", "/swarm/leave?force=true");
  }

  /** Returns the nodes according to the first manager that answers. */
  nodes(through: LabHost = this.first): Promise<readonly NodeRow[]> {
    return call(this.system.socket(through), "GET", "/nodes", undefined, LOOK_TIMEOUT_MS);
  }

  async isReady(host: LabHost, through: LabHost = this.first): Promise<boolean> {
    const nodes = await this.nodes(through);
    const node = nodes.find(one => one.Description?.Hostname === host.name);
    if (node?.Status?.State !== "ready") return false;
    return host.role === "worker" || node.ManagerStatus?.Reachability === "reachable";
  }

  async untilReady(host: LabHost): Promise<void> {
    await eventually(() => this.isReady(host), {
      what: `${host.name} is ready`,
      timeoutMs: READY_TIMEOUT_MS,
      everyMs: POLL_MS,
    });
  }

  /** Waits until all managers report all hosts as ready and all managers as reachable. */
  async untilWhole(): Promise<void> {
    await eventually(
      async () => {
        for (const manager of this.managers) {
          const nodes = await this.nodes(manager);
          if (nodes.length !== this.hosts.length || !nodes.every(isWhole)) return false;
          if (!nodes.some(node => node.ManagerStatus?.Leader === true)) return false;
        }
        return true;
      },
      { what: "the cluster is whole", timeoutMs: READY_TIMEOUT_MS, everyMs: 100 },
    );
  }

  /** Returns the leader according to `through`, or null if it knows none. */
  async leader(through: LabHost = this.first): Promise<LabHost | null> {
    const nodes = await this.nodes(through);
    const name = nodes.find(node => node.ManagerStatus?.Leader === true)?.Description?.Hostname;
    return name === undefined ? null : this.lab.host(name);
  }

  /** Each host with the words by which figures name it. */
  async roles(): Promise<(readonly [LabHost, string])[]> {
    const leader = await this.leader();
    return this.hosts.map(host => [
      host,
      host.name === leader?.name ? "the leader" : `a ${host.role}`,
    ]);
  }

  /** The daemon, then its helpers. The children of an Engine run with either system, and are left out. */
  async daemonProcesses(host: LabHost): Promise<number[]> {
    const pid = await this.system.pid(host);
    if (pid === null) throw new Error(`${host.name}: the daemon does not run`);
    return pid === (await host.enginePid()) ? [pid] : familyOf(pid);
  }

  async createService(spec: ServiceSpec): Promise<string> {
    const { ID } = await this.on<{ readonly ID: string }>(
      this.first,
      "POST",
      "/services/create",
      spec,
    );
    return ID;
  }

  service(id: string): Promise<ServiceRow> {
    return this.on(this.first, "GET", `/services/${id}`);
  }

  async updateService(id: string, change: (spec: ServiceSpec) => ServiceSpec): Promise<void> {
    const { Version, Spec } = await this.service(id);
    const path = `/services/${id}/update?version=${Version.Index}`;
    await this.on(this.first, "POST", path, change(Spec));
  }

  removeService(id: string): Promise<unknown> {
    return this.on(this.first, "DELETE", `/services/${id}`);
  }

  /** Returns the running tasks of the service that should run. */
  async running(serviceId: string, through: LabHost = this.first): Promise<TaskRow[]> {
    const path = filtered("/tasks", { service: [serviceId], "desired-state": ["running"] });
    const tasks = await this.on<readonly TaskRow[]>(through, "GET", path);
    return tasks.filter(task => task.Status.State === "running");
  }

  async untilRunning(serviceId: string, count: number): Promise<void> {
    await eventually(async () => (await this.running(serviceId)).length === count, {
      what: `${count} tasks run`,
      timeoutMs: READY_TIMEOUT_MS,
      everyMs: LIST_POLL_MS,
    });
  }

  /** Waits until no Engine has a container of a service any more. */
  async untilNoContainers(): Promise<void> {
    const path = `${filtered("/containers/json", { label: ["com.docker.swarm.service.name"] })}&all=1`;
    await eventually(
      async () => {
        for (const host of this.hosts) {
          const found = await call<readonly unknown[]>(host.dockerSocketPath, "GET", path);
          if (found.length > 0) return false;
        }
        return true;
      },
      { what: "every container is gone", timeoutMs: READY_TIMEOUT_MS, everyMs: LIST_POLL_MS },
    );
  }
}

function isWhole(node: NodeRow): boolean {
  if (node.Status?.State !== "ready") return false;
  const manager = node.ManagerStatus ?? null;
  return manager === null || manager.Reachability === "reachable";
}
