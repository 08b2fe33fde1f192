import type { Command } from "commander";
import type { ClusterImageView } from "../../src/model/answers/cluster-image-view.ts";
import type { CliContext } from "../context.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";
import { pushImage } from "../image-push.ts";

const COLUMNS: readonly Column<ClusterImageView>[] = [
  { name: "Name", title: "IMAGE", of: image => image.name },
  { name: "Services", title: "SERVICES", of: image => image.services.join(", ") },
  { name: "Nodes", title: "NODES", of: image => image.nodes.join(", ") },
];

async function list(context: CliContext, flags: ListFlags): Promise<void> {
  const images = await context.client().own("GET /swarmd/v1/images");
  printList(context, images, COLUMNS, flags, ({ name }) => name);
}

async function prune(context: CliContext): Promise<void> {
  const removed = await context.client().own("POST /swarmd/v1/images/prune");
  for (const { name, nodes } of removed) context.out(`${name}: ${nodes.join(", ")}\n`);
}

/** `image ls|prune|push`: images that no registry has. */
export function addImageCommands(program: Command, context: CliContext): void {
  const image = program.command("image").description("Manage images that are not in a registry");
  image
    .command("ls")
    .alias("list")
    .description("List such images of services, with the nodes that have them")
    .option("--format <template>", "'table', 'json' or a Go template")
    .option("-q, --quiet", "only display names")
    .action(flags => list(context, flags));
  image
    .command("prune")
    .description("Remove such images that no service needs from all nodes")
    .action(() => prune(context));
  image
    .command("push")
    .description("Send images of this machine's Docker to the manager")
    .argument("<image...>")
    .action(async (names: readonly string[]) => {
      for (const name of names) await pushImage(context, name);
    });
}
