import { SwarmError } from "../../../base/errors.ts";
import { ADMINS, VIEWERS } from "../../../control/access/subjects.ts";
import type { OperationContext } from "../../../control/context.ts";
import { operation } from "../../../control/operation.ts";
import type { None } from "../../../control/views.ts";
import { checkProjectName } from "../../../model/access/projects.ts";
import type { ReceiverView } from "../../../model/answers/receiver-view.ts";
import { badRequest } from "../../../model/api/validate-errors.ts";
import { validateObjectName } from "../../../model/api/validate-names.ts";
import { patchOf } from "../../../model/state/change.ts";
import {
  MESSAGE_FORMATS,
  type MessageFormat,
  type Receiver,
  unknownTo,
} from "../../../model/state/receiver-rows.ts";

/**
 * The operations behind `swarmd notify`. A *receiver* is a webhook that is told when problems begin and
 * end. It can also have a heartbeat URL, which the leader calls every minute.
 */

const RECEIVERS_MAX = 50;
const URL_CHARS_MAX = 2_000;
/** A delivery in progress, the test message and the heartbeat may each take ten seconds. */
const TEST_WAIT_MS = 35_000;
const TEST_TIMEOUT_MS = 40_000;

const FORMAT_OF_HOST: ReadonlyMap<string, MessageFormat> = new Map([
  ["hooks.slack.com", "slack"],
  ["discord.com", "discord"],
  ["discordapp.com", "discord"],
  ["ntfy.sh", "ntfy"],
]);

interface Named {
  readonly name: string;
}

interface AddReceiverArgs extends Named {
  readonly url: string;
  readonly heartbeatUrl: string;
  /** Empty: the host of the URL decides. */
  readonly format: string;
  readonly project: string;
}

/** Validates a URL. The error omits the URL, which is a secret, because errors are logged. */
function checkUrl(url: string, what: string): void {
  if (url.length > URL_CHARS_MAX)
    throw badRequest(`${what} is longer than ${URL_CHARS_MAX} characters`);
  if (url === "" || (/^https?:\/\/\S+$/i.test(url) && URL.canParse(url))) return;
  throw badRequest(
    `${what} is not valid: it must begin with https:// or http://, and have no spaces`,
  );
}

function hostIn(url: string): string {
  return url === "" ? "" : new URL(url).host;
}

function formatOf({ url, format }: AddReceiverArgs): MessageFormat {
  if (format === "") return FORMAT_OF_HOST.get(hostIn(url)) ?? "json";
  const known = MESSAGE_FORMATS.find(candidate => candidate === format);
  if (known !== undefined) return known;
  throw badRequest(`invalid format '${format}': use ${MESSAGE_FORMATS.join(", ")}`);
}

function viewOf(row: Receiver): ReceiverView {
  const { id: name, format, project, sentAtMs, failure, heartbeatFailure } = row;
  const [host, heartbeatHost] = [hostIn(row.url), hostIn(row.heartbeatUrl)];
  const open = row.told.length;
  return { name, host, heartbeatHost, format, project, open, sentAtMs, failure, heartbeatFailure };
}

function find({ view }: OperationContext, name: string): Receiver {
  const row = view.table("receivers").get(name);
  if (row !== undefined) return row;
  throw new SwarmError("not_found", `no such receiver: ${name}. To list them: swarmd notify ls`);
}

async function addReceiver(ctx: OperationContext, args: AddReceiverArgs): Promise<ReceiverView> {
  const { name, url, heartbeatUrl, project } = args;
  validateObjectName(name);
  checkProjectName(project);
  checkUrl(url, "the URL");
  checkUrl(heartbeatUrl, "the heartbeat URL");
  if (url === "" && heartbeatUrl === "") throw badRequest("a URL or a heartbeat URL is required");
  const settings = { id: name, url, heartbeatUrl, project, format: formatOf(args) };
  const failures = { failure: null, heartbeatFailure: null };
  const row = { ...settings, ...failures, told: [], sentAtMs: 0, isTestRequested: false };
  return ctx.exclusive(["receivers"], async () => {
    const table = ctx.view.table("receivers");
    if (table.get(name) !== undefined) {
      const text = `receiver ${name} already exists: remove it first with swarmd notify rm ${name}`;
      throw new SwarmError("already_exists", text);
    }
    if (table.size >= RECEIVERS_MAX)
      throw badRequest(`a cluster can have ${RECEIVERS_MAX} receivers`);
    await ctx.submit([{ op: "create", table: "receivers", row }]);
    return viewOf(find(ctx, name));
  });
}

async function removeReceiver(ctx: OperationContext, { name }: Named): Promise<None> {
  await ctx.submit([{ op: "delete", table: "receivers", id: find(ctx, name).id }]);
  return {};
}

/** Requests a test message and waits for the result. The notifier sends it, like a real message. */
async function testReceiver(ctx: OperationContext, { name }: Named): Promise<ReceiverView> {
  const fields = { isTestRequested: true };
  await ctx.submit([{ op: "patch", table: "receivers", id: find(ctx, name).id, fields }]);
  const isDone = (): boolean => ctx.view.table("receivers").get(name)?.isTestRequested !== true;
  await ctx.waitFor(["receivers"], isDone, TEST_WAIT_MS);
  if (isDone()) return viewOf(find(ctx, name));
  throw new SwarmError("deadline_exceeded", "the test has no result yet: see swarmd notify ls");
}

async function recordTold(
  ctx: OperationContext,
  { name, told }: Named & Pick<Receiver, "told">,
): Promise<None> {
  const row = find(ctx, name);
  await ctx.submit([
    patchOf("receivers", row, { told: [...row.told, ...unknownTo(row.told, told)] }),
  ]);
  return {};
}

const WRITE = { kind: "write", repeatable: false, access: ADMINS } as const;

export const RECEIVER_OPERATIONS = {
  "receiver.list": operation({
    kind: "read",
    access: VIEWERS,
    run: ({ view }: OperationContext) => [...view.table("receivers").all()].map(viewOf),
  }),
  "receiver.add": operation({ ...WRITE, run: addReceiver }),
  "receiver.remove": operation({ ...WRITE, run: removeReceiver }),
  /**
   * Adds to `told`, the problems that a receiver knows of. A manager calls it for those that it sent while
   * it could not write to the state, so that the leader sends their end.
   */
  "receiver.record": operation({ ...WRITE, repeatable: true, run: recordTold }),
  /** Sends a message and a heartbeat now. The result has their failures. */
  "receiver.test": operation({ ...WRITE, timeoutMs: TEST_TIMEOUT_MS, run: testReceiver }),
};
