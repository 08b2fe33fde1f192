import type { GenericResourceSpec } from "../../model/api/service-spec.ts";
import type { AgentPort } from "../../model/node/assignment.ts";

/**
 * Parses items of the form `KIND=NUMBER` or `KIND=ID`, like the Engine's `node-generic-resources`.
 * Throws an Error that says what is accepted.
 */
export function readOwnResources(items: readonly string[]): readonly GenericResourceSpec[] {
  const resources = items.map(readResource);
  for (const [kind, same] of Map.groupBy(resources, kindOf)) {
    const hasNumber = same.some(({ DiscreteResourceSpec }) => DiscreteResourceSpec !== undefined);
    if (same.length > 1 && hasNumber)
      throw new Error(`must have one number for ${kind}, or its ids`);
  }
  return resources;
}

function readResource(item: string): GenericResourceSpec {
  const [, Kind = "", value = ""] = /^([^=\s]+)=(\S+)$/.exec(item) ?? [];
  if (value === "") throw new Error(`must be KIND=NUMBER or KIND=ID, not '${item}'`);
  return /^\d{1,15}$/.test(value)
    ? { DiscreteResourceSpec: { Kind, Value: Number(value) } }
    : { NamedResourceSpec: { Kind, Value: value } };
}

function kindOf({ DiscreteResourceSpec, NamedResourceSpec }: GenericResourceSpec): string {
  return DiscreteResourceSpec?.Kind ?? NamedResourceSpec?.Kind ?? "";
}

/** Facts about this node that the daemon adds to its description. */
export interface OwnFacts {
  /** The generic resources in the daemon's settings, which may change on a reload. */
  readonly ownResources: () => readonly GenericResourceSpec[];
  /** The certificate on the disk, without its chain. */
  readonly certificatePem: () => string;
  readonly needsReboot: () => boolean;
  /** A digest of the hardware, which tells a server from its clone; empty if unknown. */
  readonly machine?: string;
  /** Why kept volumes are not protected from prunes, or null. */
  readonly pruneFault?: () => string | null;
}

/** Where the daemon listens, as HOST:PORT. */
export interface OwnAddresses {
  readonly listenAddr: string;
  /** The API for remote users; empty for none. */
  readonly apiAddr: string;
  /** Metrics; empty for none. */
  readonly httpAddr: string;
}

/**
 * Wraps the agent, and adds the daemon's addresses and facts to the node's description. Resources from
 * the settings replace those of the same kind that the Engine reports.
 */
export function withSettings(
  agent: AgentPort,
  { ownResources, certificatePem, needsReboot, machine, pruneFault }: OwnFacts,
  { listenAddr, apiAddr, httpAddr }: OwnAddresses,
): AgentPort {
  return {
    describe: async () => {
      const { resources, ...rest } = await agent.describe();
      const own = ownResources();
      const kinds = new Set(own.map(kindOf));
      const others = resources.generic.filter(resource => !kinds.has(kindOf(resource)));
      const all = { ...rest, resources: { ...resources, generic: [...others, ...own] } };
      const fault = pruneFault?.();
      return {
        ...all,
        listenAddr,
        certificatePem: certificatePem(),
        ...(needsReboot() && { needsReboot: true }),
        ...(machine && { machine }),
        ...(fault && { pruneFault: fault }),
        ...(apiAddr !== "" && { apiAddr }),
        ...(httpAddr !== "" && { httpAddr }),
      };
    },
    applyAssignments: (changes, complete) => agent.applyAssignments(changes, complete),
    programmed: () => agent.programmed(),
    readLogs: (subscription, signal) => agent.readLogs(subscription, signal),
  };
}
