import type { DoctorReport, ProbedThing } from "../../src/model/answers/data-path-status.ts";
import { byName } from "./text.ts";

/** Names of the probed connections. */
export const PROBED: Readonly<Record<ProbedThing, string>> = {
  node: "node",
  control: "control port",
  vxlan: "VXLAN",
  mtu: "full-size packets",
  wireguard: "WireGuard",
};

export interface DoctorMatrix {
  /** Host names, of rows and of columns. */
  readonly hosts: readonly string[];
  /** Whether only hosts with findings are included. */
  readonly isCut: boolean;
  /** The problem on the way from one host to another, or an empty string. */
  problemOf(from: string, to: string): string;
}

/** A larger table does not fit the screen. */
const MAX_HOSTS = 24;

/** Arranges the findings as a table of hosts. */
export function doctorMatrix({ hosts, findings }: DoctorReport): DoctorMatrix {
  const problems = new Map<string, string[]>();
  for (const { from, to, what, problem } of findings) {
    const key = `${from}\n${to}`;
    problems.getOrInsert(key, []).push(`${PROBED[what]}: ${problem}`);
  }
  const all = hosts.map(({ hostname }) => hostname).sort(byName);
  const concerned = new Set(findings.flatMap(({ from, to }) => [from, to]));
  const isCut = all.length > MAX_HOSTS;
  return {
    hosts: isCut ? all.filter(name => concerned.has(name)).slice(0, MAX_HOSTS) : all,
    isCut,
    problemOf: (from, to) => (problems.get(`${from}\n${to}`) ?? []).join("\n"),
  };
}
