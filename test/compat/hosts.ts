import { errorMessage } from "../../src/base/errors.ts";
import { call, type NodeRow, type TaskRow } from "../bench/cluster/api.ts";
import type { LabHost } from "../lab/lab.ts";
import { CLUSTER_PORT } from "../lab/plan.ts";
import { eventually } from "../support/eventually.ts";
import type { Case, State } from "./case-file.ts";

type Role = "Manager" | "Worker";

/** The roles of the hosts in order. */
const ROLES: Readonly<Record<State, readonly Role[]>> = {
  none: [],
  fresh: ["Manager"],
  swarm: ["Manager"],
  multi: ["Manager", "Worker", "Worker"],
  multi3m: ["Manager", "Manager", "Manager"],
};
const ENDED = ["complete", "failed", "shutdown", "rejected", "orphaned", "remove"];
const BUILT_IN_NETWORKS = ["bridge", "host", "none", "docker_gwbridge", "ingress"];
/** The cases begin the names of their standalone containers and volumes with this. */
const PREFIX = "cpt";
const POLL_MS = 100;

/** Brings the hosts into the state in which a case begins. */
export class Hosts {
  readonly #all: readonly LabHost[];
  readonly #first: LabHost;
  /** The state of a cluster that the next case may use again. */
  #reusable: State | null = null;

  constructor(all: readonly LabHost[]) {
    const [first] = all;
    if (first === undefined) throw new Error("a suite needs a host");
    this.#all = all;
    this.#first = first;
  }

  async prepare({ state, isDirty }: Case): Promise<void> {
    const mayReuse = this.#reusable === state;
    this.#reusable = null;
    for (const host of this.#all) if ((await host.pid()) === null) await host.start();
    if (!(mayReuse && (await this.#reuse(ROLES[state])))) await this.#form(ROLES[state]);
    if (!isDirty) this.#reusable = state;
  }

  /** Returns false if the last case has changed or broken the cluster. */
  async #reuse(roles: readonly Role[]): Promise<boolean> {
    try {
      if (!(await this.#hasNodes(roles))) return false;
      await this.#empty();
      return true;
    } catch (error) {
      console.log(
        `forming a new cluster, because the last one cannot be emptied: ${errorMessage(error)}`,
      );
      return false;
    }
  }

  async #form(roles: readonly Role[]): Promise<void> {
    for (const host of this.#all.toReversed()) {
      if ((await stateOf(host)) !== "inactive") await post(host, "/swarm/leave?force=1");
      await until(`${host.name} has left`, async () => (await stateOf(host)) === "inactive");
      await removeContainers(host);
    }
    if (roles.length === 0) return;
    const first = this.#first;
    await post(first, "/swarm/init", { ...addressesOf(first), Spec: {} });
    const { JoinTokens } = await get<{ JoinTokens: Record<Role, string> }>(first, "/swarm");
    const RemoteAddrs = [addressesOf(first).ListenAddr];
    for (const [i, host] of this.#all.entries()) {
      const role = roles[i];
      if (host === first || role === undefined) continue;
      await post(host, "/swarm/join", {
        ...addressesOf(host),
        RemoteAddrs,
        JoinToken: JoinTokens[role],
      });
    }
    await until("all nodes are ready", () => this.#hasNodes(roles));
  }

  /** Whether exactly these nodes are ready, and the first host leads them. */
  async #hasNodes(roles: readonly Role[]): Promise<boolean> {
    const states = await Promise.all(this.#all.slice(0, roles.length).map(stateOf));
    if (states.some(state => state !== "active")) return false;
    const nodes = await get<NodeRow[]>(this.#first, "/nodes");
    const inOrder = this.#all.map(({ name }) =>
      nodes.find(node => node.Description?.Hostname === name),
    );
    return (
      nodes.length === roles.length &&
      nodes.every(node => node.Status?.State === "ready") &&
      roles.every((role, i) => inOrder[i]?.Spec["Role"] === role.toLowerCase()) &&
      inOrder[0]?.ManagerStatus?.Leader === true
    );
  }

  async #empty(): Promise<void> {
    const first = this.#first;
    await removeAll(first, "/services");
    await until("all tasks have ended", async () =>
      (await get<TaskRow[]>(first, "/tasks")).every(task => ENDED.includes(task.Status.State)),
    );
    for (const path of ["/secrets", "/configs"]) await removeAll(first, path);
    for (const host of this.#all) {
      await removeContainers(host);
      await until("the volumes are gone", async () => (await removeVolumes(host)) === 0);
    }
    await until("the networks are gone", async () => (await removeNetworks(first)) === 0);
    for (const { ID, Version, Spec } of await get<NodeRow[]>(first, "/nodes")) {
      if (Spec["Availability"] === "active" && Object.keys(Spec["Labels"] ?? {}).length === 0)
        continue;
      await post(first, `/nodes/${ID}/update?version=${Version.Index}`, {
        ...Spec,
        Availability: "active",
        Labels: {},
      });
    }
  }
}

function addressesOf({ addr }: LabHost): { ListenAddr: string; AdvertiseAddr: string } {
  return { ListenAddr: `${addr}:${CLUSTER_PORT}`, AdvertiseAddr: addr };
}

async function stateOf(host: LabHost): Promise<string> {
  return (await get<{ Swarm: { LocalNodeState: string } }>(host, "/info")).Swarm.LocalNodeState;
}

async function removeAll(host: LabHost, path: string): Promise<void> {
  for (const { ID } of await get<{ ID: string }[]>(host, path)) await remove(host, `${path}/${ID}`);
}

async function removeContainers(host: LabHost): Promise<void> {
  const all = await get<{ Id: string; Names: string[] }[]>(host, "/containers/json?all=1");
  const own = all.filter(({ Names }) => Names.some(name => name.startsWith(`/${PREFIX}-`)));
  for (const { Id } of own) await remove(host, `/containers/${Id}?force=1&v=1`);
}

/** Returns how many there were. */
async function removeVolumes(host: LabHost): Promise<number> {
  const { Volumes } = await get<{ Volumes: { Name: string }[] | null }>(host, "/volumes");
  const own = (Volumes ?? []).filter(({ Name }) => Name.startsWith(PREFIX));
  for (const { Name } of own) await remove(host, `/volumes/${Name}?force=1`);
  return own.length;
}

/** Returns how many there were. */
async function removeNetworks(host: LabHost): Promise<number> {
  const all = await get<{ Id: string; Name: string; Ingress?: boolean }[]>(host, "/networks");
  const own = all.filter(({ Name, Ingress }) => !Ingress && !BUILT_IN_NETWORKS.includes(Name));
  for (const { Id } of own) await remove(host, `/networks/${Id}`);
  return own.length;
}

export function get<T>(host: LabHost, path: string): Promise<T> {
  return call(host.socketPath, "GET", path);
}

function post(host: LabHost, path: string, body?: object): Promise<unknown> {
  return call(host.socketPath, "POST", path, body);
}

function remove(host: LabHost, path: string): Promise<unknown> {
  return call(host.socketPath, "DELETE", path);
}

function until(what: string, probe: () => Promise<boolean>): Promise<boolean> {
  return eventually(probe, { what, everyMs: POLL_MS });
}
