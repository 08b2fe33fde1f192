import { MB, MS_PER_MINUTE } from "../../../src/base/units.ts";
import { minorOf, OWN_VERSION } from "../../../src/model/state/versions.ts";
import { addressesIn, ownAddresses } from "./addresses.ts";
import { type Build, hasBuild, isDowngrade } from "./builds.ts";
import {
  type HostFacts,
  isMember,
  type SeenCluster,
  type SeenHost,
  type SwarmdFacts,
} from "./facts.ts";

/** Why a host cannot be in the cluster, and what its owner can do. */
export interface HostFault {
  readonly cause: string;
  readonly cure: string;
}

/** The Engine and swarmd take about half of it. */
const NEEDED_MB = 1_200;
/** Certificates are valid for an hour before they are made, so that slow clocks accept them. */
const MAX_CLOCK_ERROR_MS = 30 * 60_000;
const OLDEST_ENGINE = [20, 10] as const;
const MACHINES = ["x86_64", "aarch64"];

/** Returns the first reason why this host has to be left out, or null. */
export function hostFault(
  facts: HostFacts,
  all: readonly SeenHost[],
  cluster: SeenCluster | null,
  network: string | null,
): HostFault | null {
  return (
    twinFault(facts, all) ??
    membershipFault(facts, cluster) ??
    systemFault(facts) ??
    engineFault(facts) ??
    diskFault(facts) ??
    clockFault(facts, all) ??
    networkFault(facts, network)
  );
}

/** Why a host cannot join with the swarmd that it has. `build` replaces that one, unless it is null. */
export function releaseFault({ swarmd }: HostFacts, build: Build | null): HostFault | null {
  const cause = `it has swarmd ${swarmd.version}`;
  if (swarmd.version === "") return null;
  if (build === null && minorOf(swarmd.version) === OWN_VERSION) return null;
  if (isDowngrade(swarmd, build ?? { version: `${OWN_VERSION}.0`, id: "" })) {
    return { cause, cure: "install that version on this machine, or remove it from that host" };
  }
  if (build !== null) return packageFault(swarmd, build);
  return { cause: `${cause}, and the cluster needs ${OWN_VERSION}`, cure: "add --upgrade" };
}

/** A package would not replace a swarmd that was installed in another way. */
export function packageFault(swarmd: SwarmdFacts, build: Build): HostFault | null {
  if (swarmd.isPackaged || hasBuild(swarmd, build)) return null;
  return {
    cause: `its swarmd ${swarmd.version} is not from the Debian package`,
    cure: "upgrade it by hand (docs/operate/upgrading.md)",
  };
}

/** The same host, listed by two of its names. */
function twinFault(facts: HostFacts, all: readonly SeenHost[]): HostFault | null {
  const addressesOf = (facts: HostFacts): string =>
    ownAddresses(facts.addresses)
      .map(({ address }) => address)
      .sort()
      .join(" ");
  const own = addressesOf(facts);
  const first = all.find(host => addressesOf(host.facts) === own);
  if (own === "" || first === undefined || first.facts === facts) return null;
  return { cause: `it is the same host as ${first.host}`, cure: "name each host once" };
}

function membershipFault({ swarmd }: HostFacts, cluster: SeenCluster | null): HostFault | null {
  if (swarmd.state === "locked") {
    return { cause: "its manager is locked", cure: "run `swarmd unlock` there" };
  }
  if (swarmd.state === "error") {
    return {
      cause: `its swarmd reports: ${swarmd.error}`,
      cure: "see `journalctl -u swarmd` there",
    };
  }
  if (swarmd.nodeId === "" || cluster === null) return null;
  if (cluster.nodes.some(({ id }) => id === swarmd.nodeId)) return null;
  return {
    cause: `it belongs to another cluster, with the managers ${swarmd.managers.join(", ")}`,
    cure: "run `swarmd leave` there first, if it should join this one",
  };
}

function systemFault({
  kernel,
  machine,
  system,
  hasSystemd,
  hasApt,
  swarmd,
}: HostFacts): HostFault | null {
  if (kernel !== "Linux") return { cause: `it runs ${kernel}`, cure: "use a host with Linux" };
  if (swarmd.version !== "") return null;
  if (!MACHINES.includes(machine)) {
    return { cause: `there is no package for ${machine}`, cure: "use a host with x86-64 or arm64" };
  }
  if (hasSystemd && hasApt) return null;
  const missing = hasApt ? "without systemd" : `with ${system}, not Debian or Ubuntu`;
  return {
    cause: `swarmd cannot be installed on a host ${missing}`,
    cure: "install Docker Engine and swarmd there by hand (docs/start/installing.md), and try again",
  };
}

function engineFault(facts: HostFacts): HostFault | null {
  const { engine } = facts;
  // A member's Engine stays in a swarm that was taken over, until that is finished.
  if (engine.isInSwarm && !isMember(facts)) {
    return {
      cause: "its Docker Engine is in swarm mode",
      cure:
        "add --from-swarm to take over the swarm, " +
        "or run `docker swarm leave --force` there (its services stop)",
    };
  }
  if (engine.isRootless) {
    return { cause: "its Docker Engine is rootless", cure: "install one that runs as root" };
  }
  const [major = 0, minor = 0] = engine.version.split(".").map(Number);
  const [oldest, oldestMinor] = OLDEST_ENGINE;
  const isOld = major < oldest || (major === oldest && minor < oldestMinor);
  if (engine.version === "" || !isOld) return null;
  return {
    cause: `its Docker Engine is ${engine.version}`,
    cure: `upgrade it to ${oldest}.${oldestMinor} or newer`,
  };
}

function diskFault({ engine, swarmd, freeBytes }: HostFacts): HostFault | null {
  const isComplete = engine.state !== "absent" && swarmd.version !== "";
  const free = Math.floor(freeBytes / MB);
  if (isComplete || free >= NEEDED_MB) return null;
  return {
    cause: `its disk has ${free} MB left for /var`,
    cure: `it needs ${NEEDED_MB} MB: free some space`,
  };
}

/** The clocks of all hosts and of this machine have one vote each. */
function clockFault(facts: HostFacts, all: readonly SeenHost[]): HostFault | null {
  const votes = [0, ...all.map(host => host.facts.clockAheadMs)].sort((a, b) => a - b);
  const errorMs = facts.clockAheadMs - (votes[Math.floor((votes.length - 1) / 2)] ?? 0);
  if (Math.abs(errorMs) <= MAX_CLOCK_ERROR_MS) return null;
  const minutes = Math.round(Math.abs(errorMs) / MS_PER_MINUTE);
  return {
    cause: `its clock is ${minutes} minutes ${errorMs > 0 ? "ahead" : "behind"}`,
    cure: "run `timedatectl set-ntp true` there",
  };
}

/** Members keep their addresses. */
function networkFault(facts: HostFacts, network: string | null): HostFault | null {
  if (network === null || isMember(facts) || addressesIn(facts, network).length > 0) return null;
  const own = ownAddresses(facts.addresses).map(({ address }) => address);
  return {
    cause: `it has no address in ${network}, only ${own.join(", ")}`,
    cure: "attach it to that network, or change --network",
  };
}
