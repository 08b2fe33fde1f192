import { shellWord } from "../../src/system/shells.ts";
import { type ApiClient, filtersQuery } from "../client.ts";
import type { ApiService } from "../types.ts";
import type { SeenEngine } from "./core/findings.ts";
import { type InspectedContainer, isStandaloneOn, type Side } from "./core/standalone.ts";
import {
  type ApiNetwork,
  type ListedContainer,
  type OldSwarm,
  settingsOf,
  swarmServiceOf,
  type Workload,
} from "./core/swarm.ts";
import { isAnonymous } from "./core/words.ts";
import { READER } from "./secrets.ts";
import type { SwarmHost } from "./takeover.ts";

/** One request after the other, because sshd allows a connection only ten sessions. */
export async function readWorkload(client: ApiClient): Promise<Workload> {
  const services = await client.get<ApiService[]>("/services");
  return {
    nodes: await client.get("/nodes"),
    services: services.filter(({ Spec }) => Spec.Name !== READER),
    tasks: await client.get("/tasks"),
  };
}

export function readNetworks(client: ApiClient): Promise<readonly ApiNetwork[]> {
  return client.get("/networks", { filters: filtersQuery(["scope=swarm"]) });
}

export async function readSwarm(manager: ApiClient): Promise<OldSwarm> {
  const workload = await readWorkload(manager);
  const networks = await readNetworks(manager);
  const predefined = new Map<string, string>();
  for (const { Target } of workload.services.flatMap(service => settingsOf(service).networks)) {
    if (predefined.has(Target) || networks.some(({ Id }) => Id === Target)) continue;
    predefined.set(Target, (await manager.get<ApiNetwork>(`/networks/${Target}`)).Name);
  }
  const plugins = await manager.get<ApiService[]>("/services", {
    filters: filtersQuery(["runtime=plugin"]),
  });
  return {
    ...workload,
    swarm: await manager.get("/swarm"),
    networks,
    predefined,
    secrets: await manager.get("/secrets"),
    configs: await manager.get("/configs"),
    plugins: plugins.map(({ Spec }) => Spec.Name),
  };
}

export async function readEngine(
  host: SwarmHost,
  side: Side,
  networks: readonly ApiNetwork[],
): Promise<SeenEngine> {
  const containers = await host.engine.get<ListedContainer[]>("/containers/json", { all: true });
  const autoRemoved: string[] = [];
  for (const { Id } of containers.filter(container => isStandaloneOn(side, container, networks))) {
    const { HostConfig } = await host.engine.get<InspectedContainer>(`/containers/${Id}/json`);
    if (HostConfig.AutoRemove === true) autoRemoved.push(Id);
  }
  const filledVolumes = await filledAnonymousVolumes(host, containers);
  return { hostname: host.facts.name, containers, autoRemoved, filledVolumes };
}

async function filledAnonymousVolumes(
  { engine, remote }: SwarmHost,
  containers: readonly ListedContainer[],
): Promise<readonly string[]> {
  const names = containers
    .filter(container => container.State === "running" && swarmServiceOf(container) !== "")
    .flatMap(({ Mounts }) => (Mounts ?? []).map(({ Name = "" }) => Name))
    .filter(isAnonymous);
  if (names.length === 0) return [];
  const { Volumes } = await engine.get<{ Volumes: { Name: string; Mountpoint: string }[] }>(
    "/volumes",
  );
  const tests = Volumes.filter(({ Name }) => names.includes(Name)).map(
    ({ Name, Mountpoint }) =>
      `find ${shellWord(Mountpoint)} -type f -size +0 -printf '${Name}\\n' -quit`,
  );
  return (await remote.run([...tests, ":"].join("\n"))).split("\n").filter(Boolean);
}
