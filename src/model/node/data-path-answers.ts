import { boundedText, countOf, type Fields, fieldsOf, itemsOf, timeOf } from "../api/untrusted.ts";
import type {
  HeardReport,
  LinkReport,
  NetworkReport,
  ProbeReport,
  ProgramSummary,
  TableSummary,
  WayReport,
} from "./data-path.ts";

/**
 * Decodes the nodes' answers about their overlay networks and connection tests; data-path.ts explains the
 * fields. A node may be compromised, so lists and texts are cut, and invalid values become empty or 0.
 */

const MAX_ROWS = 1_024;
const MAX_TEXT_BYTES = 1_024;

function rowsOf(value: unknown): readonly Fields[] {
  return itemsOf(value, MAX_ROWS, fieldsOf);
}

function text(value: unknown): string {
  return boundedText(value, MAX_TEXT_BYTES);
}

function indexes(value: unknown): readonly number[] {
  return itemsOf(value, MAX_ROWS, index => countOf(index));
}

function tableOf(value: unknown): TableSummary | null {
  if (value === null || value === undefined) return null;
  const fields = fieldsOf(value);
  return {
    services: countOf(fields["services"]),
    endpoints: countOf(fields["endpoints"]),
    serving: countOf(fields["serving"]),
    digest: text(fields["digest"]),
  };
}

function programOf(value: unknown): ProgramSummary | null {
  if (value === null || value === undefined) return null;
  const fields = fieldsOf(value);
  return {
    hosts: countOf(fields["hosts"]),
    routes: countOf(fields["routes"]),
    locals: countOf(fields["locals"]),
    vips: countOf(fields["vips"]),
    ports: countOf(fields["ports"]),
    backends: countOf(fields["backends"]),
  };
}

export function decodeNetworkReport(answer: unknown): NetworkReport {
  const fields = fieldsOf(answer);
  return {
    problem: text(fields["problem"]),
    told: tableOf(fields["told"]),
    wanted: programOf(fields["wanted"]),
    programmed: programOf(fields["programmed"]),
    auditedAtMs: timeOf(fields["auditedAtMs"]),
    repairs: countOf(fields["repairs"]),
    findings: rowsOf(fields["findings"]).map(({ atMs, what }) => ({
      atMs: timeOf(atMs),
      what: text(what),
    })),
  };
}

function waysOf(value: unknown): readonly WayReport[] {
  return rowsOf(value).map(({ index, reachedBytes }) => ({
    index: countOf(index),
    reachedBytes: countOf(reachedBytes),
  }));
}

export function decodeProbeReport(answer: unknown): ProbeReport {
  const fields = fieldsOf(answer);
  return {
    problem: text(fields["problem"]),
    underlayMtu: countOf(fields["underlayMtu"]),
    triedBytes: countOf(fields["triedBytes"]),
    sealedTriedBytes: countOf(fields["sealedTriedBytes"]),
    plain: waysOf(fields["plain"]),
    sealed: fields["sealed"] === null ? null : waysOf(fields["sealed"]),
    sealedProblem: text(fields["sealedProblem"]),
    control: rowsOf(fields["control"]).map(({ nodeId, problem }) => ({
      nodeId: text(nodeId),
      problem: text(problem),
    })),
    troubles: itemsOf(fields["troubles"] ?? [], MAX_ROWS, text),
  };
}

export function decodeHeardReport(answer: unknown): HeardReport {
  const fields = fieldsOf(answer);
  return { plain: indexes(fields["plain"]), sealed: indexes(fields["sealed"]) };
}

export function decodeLinkReport(answer: unknown): LinkReport {
  const { probe, heard } = fieldsOf(answer);
  return { probe: decodeProbeReport(probe), heard: decodeHeardReport(heard) };
}
