import type { Command } from "commander";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { eachOf } from "../changes.ts";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { capitalize } from "../format/human.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";
import { replicaOf } from "../volumes.ts";

const COLUMNS: readonly Column<VolumeView>[] = [
  { name: "Name", title: "VOLUME", of: volume => volume.name },
  { name: "Node", title: "NODE", of: volume => volume.hostname },
  { name: "Service", title: "SERVICE", of: volume => volume.service },
  { name: "Slot", title: "SLOT", of: volume => String(volume.slot) },
  { name: "State", title: "STATE", of: volume => capitalize(volume.state) },
];

const refOf = ({ hostname, name }: VolumeView): string => `${hostname}/${name}`;

async function list(context: CliContext, flags: ListFlags): Promise<void> {
  const volumes = await context.client().own("GET /swarmd/v1/volumes");
  const inOrder = [...volumes].sort((a, b) => {
    const [left, right] = [a, b].map(one => `${replicaOf(one)} ${refOf(one)}`);
    return (left ?? "").localeCompare(right ?? "", "en", { numeric: true });
  });
  printList(context, inOrder, COLUMNS, flags, refOf);
}

/** Finds a volume by its name, or as `NODE/NAME` if several nodes have one of that name. */
async function findVolume(client: ApiClient, ref: string): Promise<VolumeView> {
  const volumes = await client.own("GET /swarmd/v1/volumes");
  const found = volumes.filter(one => {
    return [one.name, refOf(one), `${one.nodeId}/${one.name}`].includes(ref);
  });
  const [volume] = found;
  if (volume === undefined) throw new CliError(`no such volume of a stateful service: ${ref}`);
  if (found.length === 1) return volume;
  throw new CliError(`several nodes have volume ${ref}: name ${found.map(refOf).join(" or ")}`);
}

async function remove(context: CliContext, refs: readonly string[]): Promise<void> {
  const client = context.client();
  await eachOf(context, refs, async ref => {
    const { nodeId, name } = await findVolume(client, ref);
    await client.own("DELETE /swarmd/v1/volumes/{node}/{name}", { params: { node: nodeId, name } });
    context.out(`${ref}\n`);
  });
}

async function release(
  context: CliContext,
  refs: readonly string[],
  flags: { readonly force?: boolean },
): Promise<void> {
  const client = context.client();
  await eachOf(context, refs, async ref => {
    const params = { ref };
    const { volumes, hostname } = await client.own("GET /swarmd/v1/replicas/{ref}/tie", { params });
    for (const name of volumes) {
      context.warn(
        `volume ${name} of ${ref} stays on node ${hostname}, and ${ref} starts without it`,
      );
    }
    await client.own("POST /swarmd/v1/replicas/{ref}/release", {
      params,
      query: { force: flags.force === true },
    });
    context.out(`${ref}\n`);
  });
}

/** `volume ls|rm`: volumes of stateful services on all nodes. */
export function addVolumeCommands(program: Command, context: CliContext): void {
  const volume = program
    .command("volume")
    .description("Volumes of stateful services (label swarmd.stateful)");
  volume
    .command("ls")
    .alias("list")
    .description("List them with node, service and slot")
    .option("--format <template>", "'table', 'json' or a Go template")
    .option("--json", "one JSON object a line")
    .option("-q, --quiet", "only display NODE/NAME")
    .action((flags: ListFlags) => list(context, flags));
  volume
    .command("rm")
    .alias("remove")
    .description("Remove volumes that no replica uses, with their data")
    .argument("<volume...>")
    .action((refs: string[]) => remove(context, refs));
}

/** `service release`. */
export function addReleaseCommand(service: Command, context: CliContext): void {
  service
    .command("release")
    .description("Let replicas (such as db.1) that wait for their node start on another one")
    .option(
      "-f, --force",
      "also if the node is down: make sure first that it runs nothing any more",
    )
    .argument("<replica...>")
    .action((refs: string[], flags) => release(context, refs, flags));
}
