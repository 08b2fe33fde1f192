import type { SeenHost } from "./facts.ts";
import type { ClusterPlan, HostPlan, MembershipStep, ProgramStep } from "./plan.ts";

const PROGRAMS: Readonly<Record<ProgramStep, string>> = {
  "install-engine": "install Docker Engine",
  "start-engine": "start Docker Engine",
  "install-swarmd": "install swarmd",
  "upgrade-swarmd": "upgrade swarmd",
  "start-swarmd": "start swarmd",
};

export function programText(step: ProgramStep): string {
  return PROGRAMS[step];
}

export function membershipText(step: MembershipStep): string {
  if (step.kind === "promote") return "become a manager";
  const what = step.kind === "create" ? "create the cluster" : `join as ${step.role}`;
  return step.address === "" ? what : `${what} at ${step.address}`;
}

export function apiText(apiAddr: string): string {
  return `open ${apiAddr} for remote users`;
}

/** Whether nothing is missing on any host. */
export function isIdle({ hosts, others }: ClusterPlan): boolean {
  return [...hosts, ...others].every(host => hostText(host) === "");
}

function hostText({ programs, membership, apiAddr }: HostPlan): string {
  const join = membership === null ? [] : [membershipText(membership)];
  const api = apiAddr === null ? [] : [apiText(apiAddr)];
  return [...programs.map(programText), ...join, ...api].join(", ");
}

/** A row for each host: its address, its system, and what will happen there. */
export function planRows(plan: ClusterPlan, seen: readonly SeenHost[]): string[][] {
  const listed = seen.map(({ host, facts }) => {
    const own = plan.hosts.find(other => other.host === host);
    return [host, facts.system, own === undefined ? "skipped" : hostText(own) || "nothing to do"];
  });
  return [...listed, ...plan.others.map(other => [other.host, "(not listed)", hostText(other)])];
}
