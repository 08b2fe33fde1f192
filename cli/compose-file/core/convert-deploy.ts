import type { Labels, PortConfig } from "../../../src/model/api/service-spec.ts";
import { addressesToRecord } from "../../../src/model/service/exposure.ts";
import {
  hasAddress,
  isEverywhere,
  PUBLISH_ADDRESS_LABEL,
  PUBLISH_ADDRESSES_MAX,
  withPublishAddresses,
} from "../../../src/model/service/options/publish-address.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { parseCpus } from "../../../src/model/text/quantities.ts";
import { type ApiObject, omitEmpty, told } from "./api-object.ts";
import { composeError } from "./errors.ts";
import type {
  ComposeService,
  DeploySettings,
  ReservedResources,
  RestartSettings,
  UpdateSettings,
} from "./model.ts";
import type { ServicePort } from "./ports.ts";

/** Converts the `deploy` section of a service. Throws docker's errors. */

export function convertMode({ mode = "", replicas }: DeploySettings): ApiObject {
  if (mode.startsWith("global") && replicas !== undefined && /^global(-job)?$/.test(mode)) {
    throw composeError("replicas can only be used with replicated or replicated-job mode");
  }
  switch (mode) {
    case "global-job":
      return { GlobalJob: {} };
    case "global":
      return { Global: {} };
    case "replicated-job":
      return {
        ReplicatedJob: {
          ...told("MaxConcurrent", replicas),
          ...told("TotalCompletions", replicas),
        },
      };
    case "replicated":
    case "":
      return { Replicated: told("Replicas", replicas) };
    default:
      throw composeError(`Unknown mode: ${mode}`);
  }
}

function portConfig(port: ServicePort): PortConfig {
  return omitEmpty({
    Protocol: port.protocol,
    TargetPort: port.target,
    PublishedPort: port.published,
    PublishMode: port.mode,
  });
}

export function convertEndpoint(mode: string, ports: readonly ServicePort[]): ApiObject {
  const sorted = [...ports].sort((a, b) => (a.published ?? 0) - (b.published ?? 0));
  // A port at two addresses is one port.
  const unique = new Map(
    sorted.map(({ host_ip: _, ...port }) => [JSON.stringify(port), portConfig(port)]),
  );
  return omitEmpty({ Mode: mode.toLowerCase(), Ports: [...unique.values()] });
}

/**
 * Adds the label with the addresses at which the ports answer. The label that the user wrote wins,
 * because released versions ignored `host_ip`.
 */
export function withPortAddresses(labels: Labels, ports: readonly ServicePort[]): Labels {
  const { publishAddresses } = readService({ Labels: labels });
  const asked = ports
    .map(port => ({ port: portConfig(port), address: port.host_ip ?? "" }))
    .filter(({ port }) => !hasAddress(publishAddresses, port));
  // The label has no room for each port of a long range, but one entry can stand for all ports.
  const [address = "", ...others] = new Set(asked.map(port => port.address));
  const isForAll =
    others.length === 0 && !isEverywhere(address) && !(PUBLISH_ADDRESS_LABEL in labels);
  if (isForAll && asked.length > PUBLISH_ADDRESSES_MAX)
    return { ...labels, [PUBLISH_ADDRESS_LABEL]: address };
  return withPublishAddresses(labels, addressesToRecord(labels, asked));
}

function limitsOf(said: ReservedResources): ApiObject {
  const { cpus = "" } = said;
  return omitEmpty({
    NanoCPUs: cpus === "" ? 0 : parseCpus(cpus),
    MemoryBytes: said.memory,
    Pids: said.pids,
    GenericResources: (said.generic_resources ?? []).map(({ discrete_resource_spec: spec }) =>
      spec === undefined
        ? {}
        : { DiscreteResourceSpec: omitEmpty({ Kind: spec.kind, Value: spec.value }) },
    ),
  });
}

export function convertResources({
  limits,
  reservations,
}: NonNullable<DeploySettings["resources"]>) {
  return {
    ...(limits && { Limits: limitsOf(limits) }),
    ...(reservations && { Reservations: limitsOf(reservations) }),
  };
}

/** `memswap_limit` is the sum of memory and swap; -1 means no limit. */
export function convertSwap({ memswap_limit: sum, ...service }: ComposeService): ApiObject {
  const memory = service.deploy?.resources?.limits?.memory ?? 0;
  if (sum !== undefined && sum > 0 && sum < memory) {
    throw composeError("memswap_limit is smaller than the memory limit, which it includes");
  }
  return {
    ...(sum === undefined || sum === 0 ? {} : { SwapBytes: sum < 0 ? sum : sum - memory }),
    ...told("MemorySwappiness", service.mem_swappiness),
  };
}

export function convertRestart(
  legacy: string,
  policy: RestartSettings | undefined,
): ApiObject | undefined {
  if (policy !== undefined) {
    return {
      ...omitEmpty({ Condition: policy.condition }),
      ...told("Delay", policy.delay),
      ...told("MaxAttempts", policy.max_attempts),
      ...told("Window", policy.window),
    };
  }
  return legacyRestart(legacy);
}

function legacyRestart(said: string): ApiObject | undefined {
  const [name = "", count = ""] = said.split(/:(.*)/s);
  const format = "invalid restart policy format";
  if (said.includes(":") && name === "") {
    throw composeError(`${format}: no policy provided before colon`);
  }
  if (count !== "" && !/^[+-]?\d+$/.test(count)) {
    throw composeError(`${format}: maximum retry count must be an integer`);
  }
  switch (name) {
    case "":
      return undefined;
    case "no":
      return { Condition: "none" };
    case "always":
    case "unless-stopped":
      return { Condition: "any" };
    case "on-failure":
      return { Condition: "on-failure", MaxAttempts: Number(count) };
    default:
      throw composeError(`unknown restart policy: ${said}`);
  }
}

export function convertUpdate(said: UpdateSettings | undefined): ApiObject | undefined {
  if (said === undefined) return undefined;
  return {
    Parallelism: said.parallelism ?? 1,
    ...omitEmpty({
      Delay: said.delay,
      FailureAction: said.failure_action,
      Monitor: said.monitor,
    }),
    MaxFailureRatio: said.max_failure_ratio ?? 0,
    Order: said.order ?? "",
  };
}

export function placementOf(said: DeploySettings["placement"]): ApiObject {
  return omitEmpty({
    Constraints: said?.constraints,
    Preferences: (said?.preferences ?? []).map(({ spread = "" }) => ({
      Spread: { SpreadDescriptor: spread },
    })),
    MaxReplicas: said?.max_replicas_per_node,
  });
}
