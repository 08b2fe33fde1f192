import type {
  DoctorFinding,
  DoctorReport,
  ProbedThing,
} from "../../../model/answers/data-path-status.ts";
import {
  type HeardReport,
  MAX_PROBE_HOSTS,
  type ProbePlan,
  type ProbeReport,
  type ProbeTarget,
  type WayReport,
} from "../../../model/node/data-path.ts";

/**
 * The pure part of `swarmd network doctor`: plans the probes between hosts, and turns their results into
 * findings. A "way" is a kind of connection: "plain" is VXLAN, "sealed" is WireGuard (the mesh), and
 * "control" leads to a manager's cluster port. In probes, a host is identified by its `index`.
 */

export const MAX_FINDINGS = 500;
/** UDP ports of the encrypted mesh. Two generations of keys use them in turn. */
export const MESH_PORTS = "51820 and 51821";

/** The order of the report. */
const SHOWN: readonly ProbedThing[] = ["control", "vxlan", "mtu", "wireguard"];

export interface ProbedHost extends ProbeTarget {
  readonly hostname: string;
  /** Whether the host is behind NAT: none of its interfaces has its advertised address. */
  readonly translated: boolean;
}

export interface ProbeSetup {
  readonly hosts: readonly ProbedHost[];
  readonly managers: ProbePlan["managers"];
  readonly dataPathPort: number;
  readonly encrypted: boolean;
}

/** The probes of each host. It tries all other hosts in order of index, beginning after its own. */
export function planProbes(setup: ProbeSetup): ReadonlyMap<string, ProbePlan> {
  const { dataPathPort, encrypted } = setup;
  const sorted = [...setup.hosts].sort((a, b) => a.index - b.index);
  const ring = sorted.slice(0, MAX_PROBE_HOSTS).map(targetOf);
  return new Map(
    ring.map((self, at) => {
      const managers = otherManagers(setup, self);
      const others = [...ring.slice(at + 1), ...ring.slice(0, at)];
      return [self.nodeId, { self, others, managers, dataPathPort, encrypted }];
    }),
  );
}

/** All managers except the host itself: it does not reach itself by its advertised address. */
function otherManagers({ managers }: ProbeSetup, { nodeId }: ProbeTarget): ProbePlan["managers"] {
  return managers.filter(manager => manager.nodeId !== nodeId);
}

function targetOf({ nodeId, index, addr }: ProbedHost): ProbeTarget {
  return { nodeId, index, addr };
}

/** The results of one host. A string is the reason why there are none. */
export interface HostAnswers {
  readonly probe: ProbeReport | string;
  /** The hosts whose probes arrived at this host. */
  readonly heard: HeardReport | null;
}

interface Tally {
  readonly findings: DoctorFinding[];
  readonly ways: Map<ProbedThing, { tried: number; open: number }>;
}

/** One finding for each broken connection, with advice. */
export function diagnose(
  setup: ProbeSetup,
  answers: ReadonlyMap<string, HostAnswers>,
  earlierFindings: readonly DoctorFinding[],
): DoctorReport {
  const tally: Tally = { findings: [...earlierFindings], ways: new Map() };
  const plans = planProbes(setup);
  for (const host of setup.hosts) {
    const answer = answers.get(host.nodeId);
    const plan = plans.get(host.nodeId);
    if (answer === undefined || plan === undefined) continue;
    if (typeof answer.probe === "string") {
      tally.findings.push({
        what: "node",
        from: host.hostname,
        to: "",
        problem: `it could not probe: ${answer.probe}`,
        advice: "check the daemon's log on that host",
      });
      continue;
    }
    for (const problem of answer.probe.troubles) {
      const advice = "fix the reported problem; the daemon's log on that host has the details";
      tally.findings.push({ what: "node", from: host.hostname, to: "", problem, advice });
    }
    judgeControl(setup, host, answer.probe, tally);
    judgeTunnels(setup, host, answer.probe, answers, tally);
  }
  const isProbed = (nodeId: string): boolean => typeof answers.get(nodeId)?.probe === "object";
  return {
    hosts: setup.hosts.map(({ nodeId, hostname, addr }) => ({
      nodeId,
      hostname,
      addr,
      probed: isProbed(nodeId),
    })),
    ways: SHOWN.flatMap(what => {
      const counts = tally.ways.get(what);
      return counts === undefined ? [] : { what, ...counts };
    }),
    findings: tally.findings.slice(0, MAX_FINDINGS),
    moreFindings: Math.max(0, tally.findings.length - MAX_FINDINGS),
  };
}

function countProbe({ ways }: Tally, what: ProbedThing, isOpen: boolean): void {
  const counts = ways.get(what) ?? { tried: 0, open: 0 };
  ways.set(what, { tried: counts.tried + 1, open: counts.open + Number(isOpen) });
}

function judgeControl(setup: ProbeSetup, host: ProbedHost, probe: ProbeReport, tally: Tally): void {
  for (const { nodeId, addr } of otherManagers(setup, host)) {
    const found = probe.control.find(result => result.nodeId === nodeId);
    if (found === undefined) continue;
    countProbe(tally, "control", found.problem === "");
    if (found.problem === "") continue;
    const manager = setup.hosts.find(other => other.nodeId === nodeId);
    tally.findings.push({
      what: "control",
      from: host.hostname,
      to: manager?.hostname ?? addr,
      problem: `no connection to ${addr}: ${found.problem}`,
      advice: `open TCP port ${addr.slice(addr.lastIndexOf(":") + 1)} of the manager for all nodes`,
    });
  }
}

function judgeTunnels(
  setup: ProbeSetup,
  host: ProbedHost,
  probe: ProbeReport,
  answers: ReadonlyMap<string, HostAnswers>,
  tally: Tally,
): void {
  if (probe.sealedProblem !== "") {
    tally.findings.push({
      what: "wireguard",
      from: host.hostname,
      to: "",
      problem: `it cannot use encrypted networks: ${probe.sealedProblem}`,
      advice: "install wireguard-tools and a kernel with WireGuard, or wireguard-go",
    });
  }
  const reachedBytes = (ways: readonly WayReport[], index: number): number =>
    ways.find(report => report.index === index)?.reachedBytes ?? 0;
  for (const other of setup.hosts) {
    const otherAnswers = answers.get(other.nodeId);
    // Skip hosts that took no part, because they were not listening.
    if (other.nodeId === host.nodeId || typeof otherAnswers?.probe !== "object") continue;
    if (!probe.plain.some(({ index }) => index === other.index)) continue;
    const reached = reachedBytes(probe.plain, other.index);
    // An acknowledgement may be lost on the way back, so the receiver's own report counts too.
    const arrived = reached > 0 || (otherAnswers.heard?.plain.includes(host.index) ?? false);
    countProbe(tally, "vxlan", arrived);
    if (!arrived) tally.findings.push(blocked(setup.dataPathPort, host, other));
    if (reached > 0) judgeSize(host, other, reached, probe, tally);
    if (probe.sealed === null || otherAnswers.probe.sealed === null) continue;
    const sealed = reachedBytes(probe.sealed, other.index) > 0;
    const heard = otherAnswers.heard?.sealed.includes(host.index) ?? false;
    countProbe(tally, "wireguard", sealed || heard);
    if (!sealed && !heard) tally.findings.push(blockedMesh(host, other));
  }
}

function blocked(port: number, from: ProbedHost, to: ProbedHost): DoctorFinding {
  const translated = [from, to].filter(host => host.translated);
  const why = translated.map(
    ({ hostname, addr }) =>
      `; ${hostname} itself does not have ${addr}: the network must translate UDP port ${port} ` +
      "both ways, or let that host join with --data-path-addr and an address of its own",
  );
  return {
    what: "vxlan",
    from: from.hostname,
    to: to.hostname,
    problem: `no packet to ${to.addr} UDP port ${port} arrives`,
    advice:
      `allow UDP port ${port} from ${from.addr} to ${to.addr} in the firewalls of both hosts and ` +
      `of the network between them (RFC 7348)${why.join("")}; if the network gives these packets ` +
      `another source address, add it to the setting data-path-sources of ${to.hostname}`,
  };
}

function blockedMesh(from: ProbedHost, to: ProbedHost): DoctorFinding {
  return {
    what: "wireguard",
    from: from.hostname,
    to: to.hostname,
    problem: `no packet to ${to.addr} arrives through the encrypted mesh`,
    advice:
      `allow UDP ports ${MESH_PORTS} between ${from.addr} and ${to.addr}, both ways, and check ` +
      "`wg show` on both hosts",
  };
}

function judgeSize(
  from: ProbedHost,
  to: ProbedHost,
  reached: number,
  { triedBytes, underlayMtu }: ProbeReport,
  tally: Tally,
): void {
  countProbe(tally, "mtu", reached >= triedBytes);
  if (reached >= triedBytes) return;
  tally.findings.push({
    what: "mtu",
    from: from.hostname,
    to: to.hostname,
    problem:
      `packets of up to ${reached} bytes pass to ${to.addr}, ` +
      `but the interface with ${from.addr} sends up to ${underlayMtu}`,
    advice: mtuAdvice(reached),
  });
}

/** Advises a permanent change on all hosts: one host with a larger MTU would still send large packets. */
export function mtuAdvice(mtu: number): string {
  return (
    `fix the path, or set the MTU to ${mtu} in the network configuration of all hosts ` +
    `("mtu: ${mtu}" for netplan, "mtu ${mtu}" in /etc/network/interfaces), and apply it`
  );
}
