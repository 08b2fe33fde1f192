import { shellWord } from "../../src/system/shells.ts";
import type { ApiClient } from "../client.ts";
import { CliError } from "../errors.ts";
import {
  containerCopy,
  type InspectedContainer,
  isStandaloneOn,
  type Side,
} from "./core/standalone.ts";
import {
  type ApiNetwork,
  containerName,
  ENGINE_SOCKET,
  type ListedContainer,
} from "./core/swarm.ts";
import type { SwarmHost, Takeover } from "./takeover.ts";

/** Replaces standalone containers by copies on the networks of the other side. */

/** The original is renamed when it stops. So another run finds it, and knows whether the copy must start. */
const MARKED = /^(.+)\.moving-(running|stopped)$/;

export interface ContainerMove {
  readonly networks: readonly ApiNetwork[];
  readonly to: Side;
  /** Whether containers get the socket of that side. */
  readonly changesSocket: boolean;
}

/** Returns why some could not be moved. The others are moved all the same. */
export async function moveContainers(
  takeover: Takeover,
  move: ContainerMove,
): Promise<readonly string[]> {
  return (await Promise.all(takeover.hosts.map(host => moveOnHost(takeover, host, move)))).flat();
}

async function moveOnHost(
  { fleet }: Takeover,
  host: SwarmHost,
  move: ContainerMove,
): Promise<string[]> {
  const from = move.to === "swarm" ? "swarmd" : "swarm";
  await settleInterrupted(host.engine);
  const failures: string[] = [];
  for (const container of await listContainers(host.engine)) {
    const present = containerName(container);
    if (!MARKED.test(present) && !isStandaloneOn(from, container, move.networks)) continue;
    const ran = ["running", "restarting", "paused"].includes(container.State)
      ? "running"
      : "stopped";
    const [, name = present, state = ran] = MARKED.exec(present) ?? [];
    fleet.tell(host.remote.name, `move container ${name}`);
    try {
      const marked = `${name}.moving-${state}`;
      const { HostConfig } = await host.engine.get<InspectedContainer>(
        `/containers/${container.Id}/json`,
      );
      if (HostConfig.AutoRemove) throw new CliError("it was started with --rm: stop it yourself");
      if (present !== marked) await host.remote.run(stopAndRename(container.Id, marked));
      await replace(host, { id: container.Id, name, starts: state === "running" }, move);
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      failures.push(`container ${name} on ${host.remote.name}: ${error.message}`);
    }
  }
  return failures;
}

function listContainers(engine: ApiClient): Promise<readonly ListedContainer[]> {
  return engine.get("/containers/json", { all: true });
}

/**
 * An Engine cannot rename a container that runs on an overlay network. The host does both steps, so that a
 * killed command cannot separate them.
 */
function stopAndRename(id: string, name: string): string {
  const docker = `docker -H unix://${ENGINE_SOCKET}`;
  return `${docker} stop ${id} >/dev/null && ${docker} rename ${id} ${shellWord(name)}`;
}

function remove(engine: ApiClient, id: string): Promise<void> {
  return engine.call("DELETE", `/containers/${id}`, { query: { force: true } });
}

/**
 * Of an original and its copy, one stays: the copy if it has started, because then it has the newer
 * files.
 */
async function settleInterrupted(engine: ApiClient): Promise<void> {
  const containers = await listContainers(engine);
  for (const original of containers) {
    const [, name] = MARKED.exec(containerName(original)) ?? [];
    const copy = containers.find(container => containerName(container) === name);
    if (copy !== undefined) await remove(engine, copy.State === "created" ? copy.Id : original.Id);
  }
}

async function replace(
  { engine, remote }: SwarmHost,
  { id, name, starts }: { readonly id: string; readonly name: string; readonly starts: boolean },
  { networks, to, changesSocket }: ContainerMove,
): Promise<void> {
  const original = await engine.get<InspectedContainer>(`/containers/${id}/json`);
  const { body, further } = containerCopy(original, networks, changesSocket ? to : null);
  // A reboot starts an original with the restart policy `always` again.
  await engine.post(`/containers/${id}/stop`);
  const repo = `moved/${name
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/-$/, "")}`;
  const tag = id.slice(0, 12);
  await engine.post("/commit", {}, { container: id, repo, tag });
  const target = to === "swarm" ? engine : await remote.client();
  const Image = `${repo}:${tag}`;
  const { Id } = await target.post<{ Id: string }>(
    "/containers/create",
    { ...body, Image },
    { name },
  );
  for (const [network, EndpointConfig] of further) {
    await target.post(`/networks/${encodeURIComponent(network)}/connect`, {
      Container: Id,
      EndpointConfig,
    });
  }
  if (starts) await target.post(`/containers/${Id}/start`);
  await remove(engine, id);
}
