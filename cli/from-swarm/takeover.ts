import type { Labels } from "../../src/model/api/service-spec.ts";
import { MEMORY_LABEL, PHASE_LABEL, type Phase, phaseOf } from "../../src/model/state/old-swarm.ts";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { type HostFacts, isMember } from "../hosts/core/facts.ts";
import type { Fleet } from "../hosts/fleet.ts";
import { editClusterLabels } from "../hosts/membership.ts";
import type { RemoteHost } from "../hosts/remote-host.ts";
import type { ApiInfo } from "../types.ts";
import type { Finding } from "./core/findings.ts";
import type { Arrival } from "./core/slots.ts";
import { type ApiSwarm, type Choices, ENGINE_SOCKET } from "./core/swarm.ts";
import { findingsText } from "./core/words.ts";

/** A listed host, and its place in the swarm. */
export interface SwarmHost {
  readonly remote: RemoteHost;
  readonly facts: HostFacts;
  readonly engine: ApiClient;
  readonly swarm: ApiInfo["Swarm"];
}

/** The new cluster, and how far the takeover is. */
export interface Progress {
  readonly manager: ApiClient;
  readonly id: string;
  readonly phase: Phase | null;
  readonly labels: Labels;
}

/** What all steps of `swarmd up --from-swarm` work with. */
export interface Takeover {
  readonly context: CliContext;
  readonly fleet: Fleet;
  readonly hosts: readonly SwarmHost[];
  /** Shows the plan only. */
  readonly isDryRun: boolean;
  /** Does not ask. */
  readonly isSure: boolean;
}

export function openHosts(fleet: Fleet): Promise<SwarmHost[]> {
  return fleet.each(fleet.names, async remote => {
    const facts = await remote.gatherFacts();
    if (facts.engine.state !== "running") throw new CliError("its Docker Engine does not run");
    const engine = await remote.client(ENGINE_SOCKET);
    const { Swarm: swarm } = await engine.get<ApiInfo>("/info");
    if (swarm.LocalNodeState !== "locked") return { remote, facts, engine, swarm };
    throw new CliError("its swarm manager is locked: run `docker swarm unlock` there");
  });
}

/** `swarmd up` continues without a host that fails. A switch cannot. */
export function requireAll({ fleet }: Pick<Takeover, "fleet">): void {
  if (fleet.failures > 0)
    throw new CliError("all hosts are needed: fix this, and run the command again");
}

/** The Engine of a manager of the swarm. */
export function swarmManager({ hosts }: Takeover): ApiClient {
  const manager = hosts.find(({ swarm }) => swarm.ControlAvailable);
  if (manager !== undefined) return manager.engine;
  throw new CliError("no listed host is a manager of a Docker swarm: list all nodes of the swarm");
}

/** Null if the hosts have no cluster yet. */
export async function readProgress({ hosts }: Takeover): Promise<Progress | null> {
  const host = hosts.find(({ facts }) => facts.swarmd.isManager);
  if (host === undefined) {
    const member = hosts.find(({ facts }) => isMember(facts));
    if (member === undefined) return null;
    throw new CliError(
      `${member.remote.name} is in a swarmd cluster, and none of its managers is listed`,
    );
  }
  const manager = await host.remote.client();
  const { ID: id, Spec } = await manager.get<ApiSwarm>("/swarm");
  const labels = Spec.Labels ?? {};
  return { manager, id, phase: phaseOf(labels), labels };
}

export type Memory = Choices & Pick<Arrival, "seenUntil">;

export function memoryOf(progress: Progress | null): Memory {
  const none: Memory = {
    socket: null,
    without: [],
    allowEmpty: [],
    givenSecrets: [],
    seenUntil: "",
  };
  return { ...none, ...JSON.parse(progress?.labels[MEMORY_LABEL] ?? "{}") };
}

/** Replaces all labels of the takeover. Null ends it. */
export function setPhase(
  manager: ApiClient,
  phase: Phase | null,
  more: Labels = {},
): Promise<void> {
  return editClusterLabels(manager, labels => ({
    ...Object.fromEntries(Object.entries(labels).filter(([name]) => !name.startsWith(PHASE_LABEL))),
    ...(phase !== null && { [PHASE_LABEL]: phase }),
    ...more,
  }));
}

/** Prints the findings. Throws if one of them blocks. */
export function report({ context }: Takeover, findings: readonly Finding[]): void {
  context.out(findingsText(findings));
  if (findings.some(({ blocks }) => blocks))
    throw new CliError("resolve this, and run the command again");
}

/** Prints a line about a step on all hosts. */
export function tell({ fleet }: Takeover, text: string): void {
  fleet.tell("all", text);
}

/** Adds a line to the message of a failure, which says how to continue. */
export async function withAdvice<T>(
  { context }: Takeover,
  advice: string,
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw new CliError(
      `${context.interrupt.aborted ? "interrupted" : faultText(error)}\n${advice}`,
    );
  }
}
