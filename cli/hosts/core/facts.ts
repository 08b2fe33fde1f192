import { KIB, MS_PER_S } from "../../../src/base/units.ts";
import { isNftables } from "../../../src/model/state/engine-firewall.ts";
import type { NodeRole } from "../../../src/model/state/rows.ts";
import type { MinorVersion } from "../../../src/model/state/versions.ts";

/** The facts that the script reports about a host. */
export interface HostFacts {
  /** The host's own name. */
  readonly name: string;
  /** The name and release of its distribution. */
  readonly system: string;
  readonly kernel: string;
  /** As `uname -m` prints it. */
  readonly machine: string;
  readonly hasSystemd: boolean;
  readonly hasApt: boolean;
  /** Whether it has the programs with which hosts try each other's addresses. */
  readonly canTry: boolean;
  /** Its clock minus this machine's. */
  readonly clockAheadMs: number;
  readonly freeBytes: number;
  /** What the kernel leaves of its memory. 0 if it is not known. */
  readonly memoryBytes: number;
  readonly addresses: readonly HostAddress[];
  /** The device of the default route. Empty without one. */
  readonly route: string;
  readonly engine: EngineFacts;
  readonly swarmd: SwarmdFacts;
}

export interface HostAddress {
  readonly device: string;
  readonly address: string;
  /** The address with the length of its network's prefix, as in 10.0.0.1/24. */
  readonly cidr: string;
}

export interface EngineFacts {
  readonly state: "absent" | "stopped" | "running";
  /** Empty if it is not known. */
  readonly version: string;
  /** Whether the Engine's own swarm mode is on. */
  readonly isInSwarm: boolean;
  readonly isRootless: boolean;
  readonly isSnap: boolean;
  readonly usesNftables: boolean;
}

export interface SwarmdFacts {
  /** Empty if it is not installed. */
  readonly version: string;
  /** Whether the daemon is that of the Debian package. */
  readonly isPackaged: boolean;
  /** The build that its package names. Empty without a package that is completely installed. */
  readonly build: string;
  /** Whether an upgrade keeps the daemon stopped. Only `nodeId` and `isManager` describe its node then. */
  readonly isPaused: boolean;
  /** The setting `api-addr` in its file. Empty without one. */
  readonly apiAddr: string;
  /** Empty if the daemon does not answer. */
  readonly state: string;
  readonly error: string;
  readonly nodeId: string;
  readonly isManager: boolean;
  /** Only managers know it. */
  readonly clusterId: string;
  readonly address: string;
  /** The addresses of the cluster's managers. */
  readonly managers: readonly string[];
}

/** A host that answered, by the address that the user typed. */
export interface SeenHost {
  readonly host: string;
  readonly facts: HostFacts;
}

/** The cluster that the hosts belong to, as a manager describes it. */
export interface SeenCluster {
  readonly id: string;
  readonly version: MinorVersion;
  readonly nodes: readonly SeenNode[];
  /** The flags of earlier runs of `swarmd up`. */
  readonly remembered: Remembered;
}

/** The flags that also apply to hosts that are added later. Null: the flag was not given. */
export interface Remembered {
  /** The number of managers. */
  readonly managers: number | null;
  /** The setting `api-addr` of all managers. */
  readonly apiAddr: string | null;
}

export interface SeenNode {
  readonly id: string;
  readonly name: string;
  readonly role: NodeRole;
  readonly isLeader: boolean;
  readonly isDown: boolean;
  /** Whether it is ready and not drained. */
  readonly isUsable: boolean;
  /** ADDRESS:PORT of a manager. Empty for workers. */
  readonly managerAddr: string;
}

export function isMember({ swarmd }: HostFacts): boolean {
  return swarmd.nodeId !== "";
}

/** Reads the output of the script `FACTS_SCRIPT`. `nowMs` is this machine's time. */
export function parseFacts(text: string, nowMs: number): HostFacts {
  const values = new Map<string, string[]>();
  for (const line of text.split("\n")) {
    const at = line.indexOf("=");
    if (at <= 0) continue;
    const name = line.slice(0, at);
    values.getOrInsert(name, []).push(line.slice(at + 1).trim());
  }
  const factOf = (name: string): string => values.get(name)?.[0] ?? "";
  const has = (name: string): boolean => values.get("has")?.includes(name) === true;
  return {
    name: factOf("name"),
    system: factOf("system") || factOf("kernel"),
    kernel: factOf("kernel"),
    machine: factOf("machine"),
    hasSystemd: has("systemd"),
    hasApt: has("apt"),
    canTry: has("probe"),
    clockAheadMs: Number(factOf("seconds")) * MS_PER_S - nowMs,
    freeBytes: Number(factOf("freeKib")) * KIB,
    memoryBytes: Number(factOf("memoryKib")) * KIB,
    addresses: (values.get("address") ?? []).flatMap(parseAddress),
    route: factOf("route"),
    engine: engineFacts(factOf("engine"), parseObject(factOf("engineInfo"))),
    swarmd: {
      isPackaged: has("package"),
      build: factOf("build"),
      apiAddr: factOf("apiAddr").replace(/["']|\s*#.*/g, ""),
      ...swarmdFacts(factOf("swarmd"), parseObject(factOf("swarmdInfo"))),
      ...pauseFacts(factOf("paused")),
    },
  };
}

type Json = Readonly<Record<string, unknown>>;

/** A program that fails prints something else than JSON, or nothing. */
function parseObject(text: string): Json {
  try {
    return objectOf(JSON.parse(text));
  } catch {
    return {};
  }
}

function objectOf(value: unknown): Json {
  return typeof value === "object" && value !== null ? (value as Json) : {};
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}

function parseAddress(text: string): HostAddress[] {
  const match = /^(\S+) (([\d.]+)(?:\/\d+)?)$/.exec(text);
  if (match === null) return [];
  const [, device = "", cidr = "", address = ""] = match;
  return [{ device, address, cidr: cidr.includes("/") ? cidr : `${cidr}/32` }];
}

function engineFacts(state: string, info: Json): EngineFacts {
  const security = Array.isArray(info["SecurityOptions"]) ? info["SecurityOptions"] : [];
  const swarm = textOf(objectOf(info["Swarm"])["LocalNodeState"]);
  return {
    state: state === "running" || state === "stopped" ? state : "absent",
    version: textOf(info["ServerVersion"]),
    isInSwarm: swarm !== "" && swarm !== "inactive",
    isRootless: security.includes("name=rootless"),
    isSnap: textOf(info["DockerRootDir"]).startsWith("/var/snap/"),
    usesNftables: isNftables(textOf(objectOf(info["FirewallBackend"])["Driver"])),
  };
}

/** `note` is what `pauseDaemon` has left on the host. */
function pauseFacts(note: string): Pick<SwarmdFacts, "isPaused"> & Partial<SwarmdFacts> {
  const [role, nodeId = ""] = note.split(" ");
  return note === ""
    ? { isPaused: false }
    : { isPaused: true, nodeId, isManager: role === "manager" };
}

function swarmdFacts(
  version: string,
  info: Json,
): Omit<SwarmdFacts, "isPackaged" | "build" | "isPaused" | "apiAddr"> {
  const swarm = objectOf(info["Swarm"]);
  const managers = Array.isArray(swarm["RemoteManagers"]) ? swarm["RemoteManagers"] : [];
  return {
    version,
    state: textOf(swarm["LocalNodeState"]),
    error: textOf(swarm["Error"]),
    nodeId: textOf(swarm["NodeID"]),
    isManager: swarm["ControlAvailable"] === true,
    clusterId: textOf(objectOf(swarm["Cluster"])["ID"]),
    address: textOf(swarm["NodeAddr"]),
    managers: managers.map(manager => textOf(objectOf(manager)["Addr"])).filter(Boolean),
  };
}
