import { NS_PER_MS } from "../../src/base/units.ts";
import type { MoveOffer, MoveView, PlannedMove } from "../../src/model/answers/slot-views.ts";
import { SERVICE_DEFAULTS } from "../../src/model/service/defaults.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { follow, Pending, type Wait, type WaitFlags } from "../follow.ts";
import { humanDuration } from "../format/human.ts";
import { NO_REPORTS, type Reports } from "../outcome/core/operation.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { awaitOutcome } from "../outcome/wait.ts";
import { findVolume, noSuchVolume, placeIn } from "./lookup.ts";

/** A task that neither crashes nor passes its checks must not hold a script for ever. */
export const START_LIMIT = "10m";

const namesOf = ({ volumes }: MoveOffer): string => volumes.join(", ");

/** What a move will do, and what it costs. */
export function offerText(move: PlannedMove): string {
  const { from, to, bytes, services, lastCopyMs, replaced, stopGraceMs } = move;
  const old = replaced.map(name => `${to}/${name}`).join(", ");
  const what =
    `Moving ${namesOf(move)} (${formatBytes(bytes)}) from ${from} to ${to}.` +
    `${old && ` This replaces the old data of ${old}.`}\n`;
  if (services.length === 0) return what;
  const copy = humanDuration(Math.max(1_000, lastCopyMs)).toLowerCase();
  const grace =
    stopGraceMs * NS_PER_MS > SERVICE_DEFAULTS.stopGracePeriodNs
      ? `Stopping may add up to ${Math.ceil(stopGraceMs / 1_000)} seconds (stop_grace_period).\n`
      : "";
  return (
    `${what}The data is copied while ${services.join(", ")} ${services.length === 1 ? "runs" : "run"}. ` +
    `Then comes a pause: a restart, and up to ${copy} for what has changed.\n${grace}`
  );
}

export function progressText(move: MoveView): string {
  const { kind, phase, message, copiedBytes, bytes, services, to } = move;
  if (phase === "failed") return `failed: ${message}`;
  if (phase === "done") return `on ${to}`;
  if (phase === "stopping") return `stopping ${services.join(", ") || "its tasks"}`;
  if (phase === "stopped") return kind === "move" ? "copying the rest" : "switching";
  if (kind === "restore") return message || `downloading ${formatBytes(bytes)}`;
  if (kind === "pool" || kind === "unpool") return message || `copying ${formatBytes(bytes)}`;
  const percent = Math.min(99, Math.floor((100 * copiedBytes) / Math.max(1, bytes)));
  return message || `copying, ${formatBytes(copiedBytes)} of ${formatBytes(bytes)} (${percent} %)`;
}

export const isOpen = ({ phase }: MoveView): boolean => phase !== "done" && phase !== "failed";

const replacedRefs = ({ to, keptAs = [] }: MoveView): string =>
  keptAs.map(name => `${to}/${name}`).join(" ");

function doneText(move: MoveView): string {
  const { kind, volumes, from, to } = move;
  const [names, replaced] = [namesOf(move), replacedRefs(move)];
  const is = volumes.length === 1 ? "is" : "are";
  // Its command names the earlier data.
  if (kind === "restore") return `${names} ${is} restored on ${to} now.`;
  const what = kind === "import" ? "has the data of the archive," : is;
  const old = volumes.map(name => `${from}/${name}`).join(" ");
  const rest =
    kind === "move"
      ? ` The old copy stays until you run: swarmd volume rm ${old}`
      : replaced && ` The replaced data stays until you run: swarmd volume rm ${replaced}`;
  return `${names} ${what} on ${to} now.${rest}`;
}

/** Once the target has the order to replace the data, nobody may say that it is unchanged. */
export function failureText(move: MoveView): string {
  const { kind, volumes, from, message, keptAs } = move;
  const [names, replaced] = [namesOf(move), replacedRefs(move)];
  if (keptAs !== undefined)
    return `${names}: ${message}${replaced && `. If so, the replaced data is in ${replaced}`}`;
  const verb = volumes.length === 1 ? "stays" : "stay";
  return `${names} ${verb} ${kind === "move" ? `on ${from}` : "unchanged"}: ${message}`;
}

export class FailedMove extends CliError {}

/** Waits for the end of the moves, and tells it. Throws if one fails. */
export async function followMoves(
  context: CliContext,
  wanted: readonly { readonly id: string }[],
  { timeout, quiet }: WaitFlags = {},
): Promise<readonly MoveView[]> {
  const afterwards = "The move continues in the background. See: swarmd volume moves";
  const moves = await follow(context, { afterwards, timeout, quiet }, async progress => {
    const all = await context.client().own("GET /swarmd/v1/moves");
    const own = all.filter(move => wanted.some(({ id }) => id === move.id));
    if (own.length < wanted.length)
      throw new CliError(
        "the move is no longer recorded, and may have succeeded: see swarmd volume ls --all",
      );
    const lines = own.filter(isOpen).map(move => `${namesOf(move)}: ${progressText(move)}`);
    progress.draw(lines);
    return lines.length === 0 ? own : new Pending(lines.join("; "));
  });
  for (const move of moves.filter(({ phase }) => phase === "done"))
    context.out(`${doneText(move)}\n`);
  const failures = moves.filter(({ phase }) => phase === "failed").map(failureText);
  if (failures.length > 0) throw new FailedMove(failures.join("\n"));
  return moves;
}

function awaitMovedServices(
  context: CliContext,
  before: Reports,
  moves: readonly MoveOffer[],
  { timeout = START_LIMIT, ...wait }: Wait,
): Promise<void> {
  const services = moves.flatMap(move => move.services);
  return awaitOutcome(context, { kind: "move", services, before }, { ...wait, timeout });
}

function wayBack(moves: readonly MoveOffer[], ...first: readonly string[]): string {
  const back = moves.map(
    ({ volumes, from, to }) => `swarmd volume move ${to}/${volumes[0]} ${from}`,
  );
  return ["The data has moved. To move it back, run:", ...first, ...back].join("\n  ");
}

function otherCopyAdvice(name: string): string {
  return `To return to an earlier copy, see swarmd volume ls --all, and run: swarmd volume use NODE/${name}`;
}

/** How to return to the data that these moves have set aside. */
export function replacedDataAdvice(moves: readonly MoveView[]): string {
  const commands = moves.flatMap(({ to, volumes, keptAs = [] }) =>
    keptAs.map(copy => {
      // The name of a copy has only the beginning of a very long name.
      const name = volumes.find(volume => copy.startsWith(`${volume}.before-`)) ?? "VOLUME";
      return `swarmd volume export ${to}/${copy} | swarmd volume import ${to}/${name}`;
    }),
  );
  if (commands.length === 0) return otherCopyAdvice(moves[0]?.volumes[0] ?? "VOLUME");
  return ["To return to the earlier data, stop its services, and run:", ...commands].join("\n  ");
}

export interface MoveFlags extends WaitFlags {
  readonly yes?: boolean;
  readonly detach?: boolean;
}

/** `swarmd volume move`. Without a node, the scheduler chooses one. */
export async function moveVolume(
  context: CliContext,
  ref: string,
  node: string,
  flags: MoveFlags,
): Promise<void> {
  const client = context.client();
  const params = (await findVolume(client, ref)) ?? noSuchVolume(ref);
  const request = (to: string, plan: boolean): Promise<readonly PlannedMove[]> =>
    client.own("POST /swarmd/v1/volumes/{node}/{name}/move", { params, query: { to, plan } });
  const before = flags.detach === true ? NO_REPORTS : await reportsBefore(context);
  const offers = await request(node, flags.yes !== true);
  if (offers.length === 0) return context.out(`${params.name} is on ${node} already.\n`);
  for (const offer of offers) context.out(offerText(offer));
  if (flags.yes !== true) await confirm(context, "Continue?");
  const moves = flags.yes === true ? offers : await request(node || (offers[0]?.to ?? ""), false);
  if (flags.detach === true) return;
  await followMoves(context, moves, flags);
  await awaitMovedServices(context, before, moves, { ...flags, afterwards: wayBack(moves) });
}

/** Moves all volumes of a node, which the cluster then drains. */
export async function moveAllVolumes(
  context: CliContext,
  nodeId: string,
  flags: WaitFlags,
): Promise<void> {
  const before = await reportsBefore(context);
  const moves = await context
    .client()
    .own("POST /swarmd/v1/nodes/{ref}/move-data", { params: { ref: nodeId } });
  for (const move of moves) context.out(offerText(move));
  await followMoves(context, moves, flags);
  const afterwards = wayBack(moves, `swarmd node update --availability active ${moves[0]?.from}`);
  await awaitMovedServices(context, before, moves, { ...flags, afterwards });
}

/** `swarmd volume use`. */
export async function useVolume(
  context: CliContext,
  ref: string,
  flags: { readonly force?: boolean },
): Promise<void> {
  const client = context.client();
  if (placeIn(ref) === null) {
    throw new CliError(`name the copy as NODE/${ref}. See: swarmd volume ls --all`, EXIT_USAGE);
  }
  const params = (await findVolume(client, ref)) ?? noSuchVolume(ref);
  const before = await reportsBefore(context);
  const move = await client.own("POST /swarmd/v1/volumes/{node}/{name}/use", {
    params,
    query: { force: flags.force },
  });
  await followMoves(context, [move]);
  const afterwards = `The services use ${ref} now.\n${otherCopyAdvice(params.name)}`;
  await awaitOutcome(
    context,
    { kind: "restore", services: move.services, before },
    { afterwards, timeout: START_LIMIT },
  );
}
