import type { Labels } from "../../../src/model/api/service-spec.ts";
import { readService, type ServiceSettings } from "../../../src/model/service/read-service.ts";
import type { Config, Network, Secret, SwarmSpec } from "../../../src/model/state/rows.ts";
import { normalizeServiceSpec } from "../../../src/model/validation/service.ts";
import type { ApiNode, ApiService, ApiTask, Version } from "../../types.ts";

/** swarmd's cluster port beside a swarm, which has 2377. */
export const BESIDE_PORT = 2378;
export const ENGINE_SOCKET = "/var/run/docker.sock";

/** What the two sides have in common: they answer the same API. */
export interface Workload {
  readonly nodes: readonly ApiNode[];
  readonly services: readonly ApiService[];
  readonly tasks: readonly ApiTask[];
}

export interface ApiSwarm {
  readonly ID: string;
  readonly Version: Version;
  readonly Spec: Partial<SwarmSpec>;
  readonly DefaultAddrPool?: readonly string[];
  readonly SubnetSize?: number;
  readonly DataPathPort?: number;
}

export type ApiNetwork = Network["spec"] & { readonly Id: string };

export interface ApiObject<Spec = Secret["spec"] | Config["spec"]> {
  readonly ID: string;
  readonly Version: Version;
  readonly Spec: Spec;
}

/** All that the API of a swarm tells. */
export interface OldSwarm extends Workload {
  readonly swarm: ApiSwarm;
  readonly networks: readonly ApiNetwork[];
  /** The names of `host` and `bridge`, by the ids with which services use them. */
  readonly predefined: ReadonlyMap<string, string>;
  readonly secrets: readonly ApiObject<Secret["spec"]>[];
  readonly configs: readonly ApiObject<Config["spec"]>[];
  /** The names of the services that install plugins. */
  readonly plugins: readonly string[];
}

/** The user's decisions. */
export interface Choices {
  /** The socket that containers with `docker.sock` get. Null: not decided. */
  readonly socket: "swarmd" | "engine" | null;
  /** Services that are left out. */
  readonly without: readonly string[];
  /** Services whose anonymous volumes may start empty. */
  readonly allowEmpty: readonly string[];
  /** Secrets whose values come from files. */
  readonly givenSecrets: readonly string[];
}

export interface ContainerMount {
  readonly Type: string;
  readonly Name?: string;
  readonly Source: string;
  readonly Destination: string;
  readonly RW: boolean;
}

/** An entry of `GET /containers/json`. */
export interface ListedContainer {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly ImageID: string;
  readonly Labels: Labels | null;
  readonly State: string;
  readonly Mounts: readonly ContainerMount[] | null;
  readonly HostConfig: { readonly NetworkMode?: string };
  readonly NetworkSettings: { readonly Networks: Readonly<Record<string, unknown>> | null } | null;
}

/** Engines send null for empty fields, and fields that swarmd does not know. */
export function settingsOf({ Spec }: Pick<ApiService, "Spec">): ServiceSettings {
  return readService(normalizeServiceSpec(Spec));
}

export function movedServices(
  old: Workload,
  { without }: Pick<Choices, "without">,
): readonly ApiService[] {
  return old.services.filter(({ Spec }) => !without.includes(Spec.Name));
}

export function containerName({ Names }: ListedContainer): string {
  // Legacy links add names of the form /OTHER/ALIAS.
  return Names.find(name => name.lastIndexOf("/") === 0)?.slice(1) ?? "";
}

/** Empty for a standalone container. */
export function swarmServiceOf({ Labels }: ListedContainer): string {
  return Labels?.["com.docker.swarm.service.name"] ?? "";
}
