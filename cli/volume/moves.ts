import type { MoveOffer, MoveView, PlannedMove } from "../../src/model/answers/slot-views.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { humanDuration } from "../format/human.ts";
import { findVolume, noSuchVolume, placeIn } from "./lookup.ts";

const namesOf = ({ volumes }: MoveOffer): string => volumes.join(", ");

/** What a move will do, and what it costs. */
export function offerText(move: PlannedMove): string {
  const { from, to, bytes, services, lastCopyMs, replaced } = move;
  const old = replaced.map(name => `${to}/${name}`).join(", ");
  const what =
    `Moving ${namesOf(move)} (${formatBytes(bytes)}) from ${from} to ${to}.` +
    `${old && ` This replaces the old data of ${old}.`}\n`;
  if (services.length === 0) return what;
  const copy = humanDuration(Math.max(1_000, lastCopyMs)).toLowerCase();
  return (
    `${what}The data is copied while ${services.join(", ")} ${services.length === 1 ? "runs" : "run"}. ` +
    `Then comes a pause: a restart, and up to ${copy} for what has changed.\n`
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

const asideRefs = ({ to, keptAs = [] }: MoveView): string =>
  keptAs.map(name => `${to}/${name}`).join(" ");

function doneText(move: MoveView): string {
  const { kind, volumes, from, to } = move;
  const [names, aside] = [namesOf(move), asideRefs(move)];
  const is = volumes.length === 1 ? "is" : "are";
  // Its command names the earlier data.
  if (kind === "restore") return `${names} ${is} restored on ${to} now.`;
  const what = kind === "import" ? "has the data of the archive," : is;
  const old = volumes.map(name => `${from}/${name}`).join(" ");
  const rest =
    kind === "move"
      ? ` The old copy stays until you run: swarmd volume rm ${old}`
      : aside && ` The replaced data stays until you run: swarmd volume rm ${aside}`;
  return `${names} ${what} on ${to} now.${rest}`;
}

/** Once the target has the order to replace the data, nobody may say that it is unchanged. */
export function failureText(move: MoveView): string {
  const { kind, volumes, from, message, keptAs } = move;
  const [names, aside] = [namesOf(move), asideRefs(move)];
  if (keptAs !== undefined)
    return `${names}: ${message}${aside && `. If so, the replaced data is in ${aside}`}`;
  const verb = volumes.length === 1 ? "stays" : "stay";
  return `${names} ${verb} ${kind === "move" ? `on ${from}` : "unchanged"}: ${message}`;
}

export class FailedMove extends CliError {}

/** Waits for the end of the moves, and tells it. Throws if one fails. */
export async function followMoves(
  context: CliContext,
  wanted: readonly { readonly id: string }[],
  { timeout, quiet }: WaitFlags = {},
): Promise<void> {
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
  const offers = await request(node, flags.yes !== true);
  if (offers.length === 0) return context.out(`${params.name} is on ${node} already.\n`);
  for (const offer of offers) context.out(offerText(offer));
  if (flags.yes !== true) await confirm(context, "Continue?");
  const moves = flags.yes === true ? offers : await request(node || (offers[0]?.to ?? ""), false);
  if (flags.detach !== true) await followMoves(context, moves, flags);
}

/** Moves all volumes of a node, which the cluster then drains. */
export async function moveAllVolumes(
  context: CliContext,
  nodeId: string,
  flags: WaitFlags,
): Promise<void> {
  const moves = await context
    .client()
    .own("POST /swarmd/v1/nodes/{ref}/move-data", { params: { ref: nodeId } });
  for (const move of moves) context.out(offerText(move));
  await followMoves(context, moves, flags);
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
  const { id } = await client.own("POST /swarmd/v1/volumes/{node}/{name}/use", {
    params,
    query: { force: flags.force },
  });
  await followMoves(context, [{ id }]);
}
