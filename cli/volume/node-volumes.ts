import { canBeLeftBehind, leftBehindText } from "../../src/model/answers/slot-views.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { servicesTiedTo, tellTies } from "../node/tied-services.ts";
import { tiesTasks, usersText, type Volume, volumesOn } from "./lookup.ts";

/** What the commands for nodes say about their volumes. */

/** Names the volumes for which tasks will wait, and those that they will leave. Returns the latter. */
export async function tellDrain(context: CliContext, node: string): Promise<readonly Volume[]> {
  const volumes = await volumesOn(context.client(), node);
  for (const volume of volumes.filter(tiesTasks)) {
    context.warn(`${usersText(volume)} will wait for this node, which has volume ${volume.name}`);
  }
  tellTies(context, await servicesTiedTo(context, node));
  const behind = volumes.filter(canBeLeftBehind);
  for (const volume of behind) context.warn(leftBehindText(volume));
  return behind;
}

/** Asks before a drain leaves data behind. */
export async function confirmDrain(
  context: CliContext,
  node: string,
  isConfirmed: boolean,
): Promise<void> {
  const behind = await tellDrain(context, node);
  if (behind.length > 0 && !isConfirmed) await confirm(context, "Leave the data behind?");
}

/**
 * Asks before a host leaves with data that no service uses at the moment, as after `compose down`. Nothing
 * else reminds the user of it before the server is deleted.
 */
export async function confirmUnusedData(
  context: CliContext,
  node: string,
  isConfirmed: boolean,
): Promise<void> {
  const unused = (await volumesOn(context.client(), node)).filter(
    ({ isLatest, data = "stateful" }) => isLatest && (data === "stateful" || data === "kept"),
  );
  if (unused.length === 0) return;
  for (const { hostname, name, service } of unused)
    context.warn(`${hostname} has volume ${name}, with the latest data of ${service}`);
  if (isConfirmed) return;
  context.warn("Add --move-data to take the data along");
  await confirm(context, "Remove the host with that data?");
}

/** Throws if the host has data that services cannot run without. */
export async function refuseKeptData(context: CliContext, node: string): Promise<void> {
  const kept = (await volumesOn(context.client(), node)).filter(tiesTasks);
  if (kept.length === 0) return;
  const lines = kept.map(
    volume => `${volume.hostname} has volume ${volume.name} of ${usersText(volume)}`,
  );
  throw new CliError(
    `${lines.join("\n")}\nAdd --move-data to take the data along, or --force to remove the host with it`,
  );
}

/** What has become of a volume and its users, after their node was removed. */
function removalText(volume: Volume): string {
  const { name, state, service, slot, data = "stateful" } = volume;
  const stays = `volume ${name} of ${usersText(volume)} stays on the host`;
  if (state !== "in use") return stays;
  if (data !== "kept")
    return `${stays}: the cluster has lost its data, and ${usersText(volume)} starts with an empty volume`;
  return (
    `${stays}: its tasks wait until the host joins again. ` +
    `If it has a backup: swarmd volume restore ${name}. To start them empty: ` +
    `swarmd service release ${service}.${slot}`
  );
}

/** Removes a node from the cluster, and tells what that means for its volumes. */
export async function deleteNode(context: CliContext, ref: string, force: boolean): Promise<void> {
  const client = context.client();
  const volumes = await volumesOn(client, ref);
  const tied = await servicesTiedTo(context, ref);
  await client.call("DELETE", `/nodes/${encodeURIComponent(ref)}`, { query: { force } });
  for (const volume of volumes) if (volume.data !== "disposable") context.warn(removalText(volume));
  tellTies(context, tied);
}
