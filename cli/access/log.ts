import { MS_PER_S } from "../../src/base/units.ts";
import type { HostRequest } from "../../src/model/access/audit-log.ts";
import type { CliContext } from "../context.ts";
import { localTime } from "../format/human.ts";
import { type Column, printList } from "../format/list.ts";
import { sinceSeconds } from "../since.ts";

export interface AccessLogFlags {
  readonly project?: string;
  readonly person?: string;
  readonly since?: string;
  readonly json?: boolean;
}

/** `access log`. */
export async function printAccessLog(context: CliContext, flags: AccessLogFlags): Promise<void> {
  const { project, person } = flags;
  let sinceMs = Math.max(
    0,
    Math.floor(Number(sinceSeconds(context, flags.since ?? "0")) * MS_PER_S),
  );
  const silent = new Map<string, string>();
  const all: HostRequest[] = [];
  for (;;) {
    const query = { since: sinceMs, project, person };
    const page = await context.client().own("GET /swarmd/v1/requests", { query });
    for (const { host, problem } of page.silent) silent.set(host, problem);
    if (flags.json !== true) all.push(...page.requests);
    else for (const request of page.requests) context.out(`${JSON.stringify(request)}\n`);
    if (page.until === null) break;
    sinceMs = Date.parse(page.until) + 1;
  }
  if (flags.json !== true) printList(context, all, COLUMNS, {}, ({ time }) => time);
  for (const [host, problem] of silent) {
    context.warn(`the requests to ${host} are missing: ${problem}`);
  }
}

const COLUMNS: readonly Column<HostRequest>[] = [
  { name: "Time", title: "TIME", of: ({ time }) => localTime(Date.parse(time)) },
  { name: "Person", title: "PERSON", of: ({ person = "" }) => person },
  { name: "From", title: "FROM", of: ({ address, host }) => address ?? `${host}'s socket` },
  { name: "Request", title: "REQUEST", of: ({ method, route }) => `${method} ${route}` },
  { name: "Object", title: "OBJECT", of: ({ object }) => object },
  { name: "Result", title: "RESULT", of: ({ status }) => resultOf(status) },
];

function resultOf(status: number): string {
  if (status < 400) return "accepted";
  return status === 401 || status === 403 ? "refused" : `failed (${status})`;
}
