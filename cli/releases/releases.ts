import {
  keptImageNotes,
  lostImagesText,
  originText,
  type ReleaseView,
  type RollbackOutcome,
} from "../../src/model/answers/stack-views.ts";
import { isRefusal } from "../../src/model/api/answer-notes.ts";
import { errorShare } from "../../src/model/node/edge-traffic.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { ago } from "../format/human.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";
import { NO_REPORTS } from "../outcome/core/operation.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { afterJobs, type JobWaitFlags } from "./job-wait.ts";
import { localUser } from "./provenance.ts";
import { waitForRelease } from "./release-wait.ts";

/** Changes of other clients have no number until the next release records them. */
type Row = ReleaseView & {
  readonly isCurrent: boolean;
  readonly lostImages?: readonly string[] | undefined;
};

function stateText({ state, isCurrent, returnsTo, overdue, isUnproven }: Row): string {
  if (overdue) return "overdue";
  if (state === "rolled back") return `rolled back to ${returnsTo}`;
  if (isUnproven) return isCurrent ? "current, not proven" : "not proven";
  return state === "deployed" && isCurrent ? "current" : state;
}

const TRAFFIC_COLUMNS: readonly Column<Row>[] = [
  { name: "Requests", title: "REQUESTS", of: ({ traffic }) => String(traffic?.requests ?? "") },
  { name: "Errors", title: "5XX", of: ({ traffic }) => (traffic ? errorShare(traffic) : "") },
];

function columns(nowMs: number, hasTraffic: boolean): readonly Column<Row>[] {
  return [
    { name: "Release", title: "RELEASE", of: ({ number }) => String(number || "-") },
    {
      name: "CreatedAt",
      title: "CREATED",
      of: row => ago(nowMs, new Date(row.atMs).toISOString()),
    },
    { name: "By", title: "BY", of: row => row.by },
    { name: "Commit", title: "COMMIT", of: row => row.commit ?? "" },
    { name: "Origin", title: "ORIGIN", of: originText },
    { name: "State", title: "STATE", of: stateText },
    ...(hasTraffic ? TRAFFIC_COLUMNS : []),
    { name: "Changes", title: "CHANGES", of: row => row.changes.join("; ") },
    {
      name: "Error",
      title: "ERROR",
      of: row =>
        [
          row.failure?.reason ?? "",
          ...keptImageNotes(row),
          row.lostImages && lostImagesText(row.lostImages),
        ]
          .filter(Boolean)
          .join("; "),
    },
  ];
}

/** `swarmd stack history` and `compose history`. */
export async function printHistory(
  context: CliContext,
  name: string,
  flags: ListFlags,
): Promise<void> {
  const { releases, current, outside } = await context
    .client()
    .own("GET /swarmd/v1/stacks/{name}/releases", { params: { name } });
  if (releases.length === 0) {
    throw new CliError(
      `stack ${name} has no releases: swarmd compose up and swarmd stack deploy record them`,
    );
  }
  const lost = await context
    .client()
    .own("GET /swarmd/v1/stacks/{name}/lost-images", { params: { name } });
  const rows: Row[] = releases.map(release => ({
    ...release,
    lostImages: lost[release.number],
    isCurrent: release.number === current && !outside,
  }));
  if (outside)
    rows.push({ ...outside, number: 0, origin: "outside", state: "deployed", isCurrent: true });
  const hasTraffic = flags.format !== undefined || rows.some(({ traffic }) => traffic);
  printList(context, rows, columns(context.nowMs(), hasTraffic), flags, ({ number }) =>
    String(number),
  );
}

export interface RollbackFlags extends JobWaitFlags {
  readonly detach?: boolean;
  readonly dryRun?: boolean;
}

/** 0 without an argument. */
export function releaseNumber(name: string, word: string | undefined): number {
  if (word === undefined || /^[1-9]\d{0,8}$/.test(word)) return Number(word ?? 0);
  throw new CliError(
    `"${word}" is not the number of a release: swarmd stack history ${name}`,
    EXIT_USAGE,
  );
}

/** Repeats a request while the leader refuses it for an image that is on its way. */
function withImages<T extends object>(
  context: CliContext,
  { timeout }: WaitFlags,
  send: () => Promise<T>,
): Promise<T> {
  const wait = (): Promise<T> =>
    follow(context, { afterwards: "So far, no service was changed.", timeout }, () =>
      send().catch((error: unknown) => {
        if (!isRefusal(error, "image-coming")) throw error;
        return new Pending("the hosts are fetching the images of that release");
      }),
    );
  return send().catch((error: unknown) => {
    if (!isRefusal(error, "image-coming")) throw error;
    return wait();
  });
}

/** `swarmd stack rollback` and `compose rollback`. */
export async function rollBack(
  context: CliContext,
  name: string,
  number: string | undefined,
  flags: RollbackFlags,
): Promise<void> {
  const wanted = releaseNumber(name, number);
  const user = localUser();
  const send = (to: number, plan: boolean): Promise<RollbackOutcome> =>
    context.client().own("POST /swarmd/v1/stacks/{name}/rollback", {
      params: { name },
      query: { to, plan, interruptJobs: flags.interruptJobs, user },
    });
  const isPlan = flags.dryRun === true;
  const { release: last } = await context
    .client()
    .own("GET /swarmd/v1/stacks/{name}", { params: { name } });
  // The same command continues a rollback that is open, and does not undo it.
  const open = last?.state === "deploying" ? last : null;
  // If the awaited job fails, the stack returns by itself. The previous release is then another one.
  const planned = await send(wanted || (open?.returnsTo ?? 0), true);
  const waits = !isPlan && flags.detach !== true;
  const before = waits ? await reportsBefore(context, { stack: name }) : NO_REPORTS;
  const { release, returnsTo, changes } = isPlan
    ? planned
    : await afterJobs(context, name, flags, () =>
        withImages(context, flags, () => send(planned.returnsTo, false)),
      );
  if (changes.length > 0) {
    context.out(`${name} ${isPlan ? "would return" : "returns"} to release ${returnsTo}:\n`);
    for (const line of changes) context.out(`  ${line}\n`);
  } else context.out(`${name} has the services of release ${returnsTo} already\n`);
  for (const line of planned.losses) context.out(`${line}\n`);
  for (const line of planned.warnings) context.warn(`warning: ${line}`);
  const awaited = release || open?.number;
  if (!awaited || !waits) return;
  // Another rollback returns only to a release that has worked.
  const undo = last?.state === "deployed" ? ` To undo this: swarmd stack rollback ${name}` : "";
  const wayBack = `It runs release ${returnsTo} now.${undo}`;
  await waitForRelease(context, name, awaited, { ...flags, before, isRollback: true, wayBack });
}
