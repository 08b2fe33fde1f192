import type { Command } from "commander";
import { readService } from "../../src/model/service/read-service.ts";
import { showsStop } from "../../src/model/service/stopped-spec.ts";
import { collect } from "../argv.ts";
import { changeEach } from "../changes.ts";
import { ApiError, filtersQuery } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { timeoutFlag } from "../follow.ts";
import { nodeColumns } from "../format/columns.ts";
import { freeInodes, freeSpace } from "../format/disk.ts";
import { inspectObjects } from "../format/inspect.ts";
import { type Column, printList } from "../format/list.ts";
import { prettyNode } from "../format/pretty-node.ts";
import { awaitDrain, fetchImagesForDrain, prepareDrain } from "../node/drain.ts";
import { refuseTies, servicesTiedTo } from "../node/tied-services.ts";
import { readNode, resolveSelf, setRole, updateNode } from "../node/update.ts";
import { printTasks } from "../tasks.ts";
import type { ApiInfo, ApiNode, ApiTask } from "../types.ts";
import { moveAllVolumes } from "../volume/moves.ts";
import { confirmDrain, deleteNode, tellDrain } from "../volume/node-volumes.ts";
import type { FilterFlags } from "./shared.ts";
import {
  addInspectCommand,
  addListFlags,
  addPsFlags,
  type PsFlags,
  parseLabels,
} from "./shared.ts";

interface UpdateFlags {
  readonly availability?: string;
  readonly role?: string;
  readonly labelAdd: readonly string[];
  readonly labelRm: readonly string[];
}

async function list(context: CliContext, flags: FilterFlags): Promise<void> {
  const client = context.client();
  const nodes = await client.get<ApiNode[]>("/nodes", { filters: filtersQuery(flags.filter) });
  const { Swarm } = await client.get<ApiInfo>("/info");
  const byHostname = [...nodes].sort((a, b) =>
    (a.Description?.Hostname ?? "").localeCompare(b.Description?.Hostname ?? "", "en", {
      numeric: true,
    }),
  );
  const columns = [
    ...nodeColumns(Swarm),
    ...(await unlessRefused(diskColumns(context))),
    ...(await unlessRefused(versionColumns(context))),
  ];
  printList(context, byHostname, columns, flags, node => node.ID);
}

type NodeColumns = readonly Column<ApiNode>[];

/** None if the manager does not tell: it is of an earlier release, or the user's role is too small. */
async function unlessRefused(columns: Promise<NodeColumns>): Promise<NodeColumns> {
  try {
    return await columns;
  } catch (error) {
    if (error instanceof ApiError) return [];
    throw error;
  }
}

async function diskColumns(context: CliContext): Promise<NodeColumns> {
  const { nodes } = await context.client().own("GET /swarmd/v1/disks");
  return [
    { name: "DiskFree", title: "DISK FREE", of: ({ ID }) => freeSpace(nodes[ID]) },
    { name: "InodesFree", title: "INODES FREE", of: ({ ID }) => freeInodes(nodes[ID]) },
  ];
}

/** The table has this column only while the nodes run different versions. */
async function versionColumns(context: CliContext): Promise<NodeColumns> {
  const { nodes } = await context.client().own("GET /swarmd/v1/versions");
  const isMixed = new Set(Object.values(nodes)).size > 1;
  const title = isMixed && { title: "SWARMD VERSION" };
  return [{ name: "SwarmdVersion", ...title, of: ({ ID }) => nodes[ID] ?? "" }];
}

async function ps(context: CliContext, refs: readonly string[], flags: PsFlags): Promise<void> {
  const client = context.client();
  const tasks: ApiTask[] = [];
  for (const ref of refs.length === 0 ? ["self"] : refs) {
    const { ID } = await readNode(client, ref);
    const filters = filtersQuery([...flags.filter, `node=${ID}`]);
    tasks.push(...(await client.get<ApiTask[]>("/tasks", { filters })));
  }
  await printTasks(context, tasks, flags);
}

/**
 * The daemon refuses other words without naming these. As its refusal, this one ends with exit code 1.
 */
function checkWord(flag: string, given: string | undefined, known: readonly string[]): void {
  if (given === undefined || known.includes(given.toLowerCase())) return;
  throw new CliError(`invalid argument "${given}" for "--${flag}" flag: use ${known.join(" or ")}`);
}

async function update(context: CliContext, ref: string, flags: UpdateFlags): Promise<void> {
  checkWord("availability", flags.availability, ["active", "pause", "drain"]);
  checkWord("role", flags.role, ["worker", "manager"]);
  const added = parseLabels(flags.labelAdd);
  if (flags.availability === "drain") {
    await tellDrain(context, await resolveSelf(context.client(), ref));
  }
  await updateNode(context.client(), ref, spec => {
    const labels = { ...spec.Labels, ...added };
    for (const key of flags.labelRm) {
      if (!(key in labels)) throw new CliError(`key ${key} doesn't exist in node's labels`);
      delete labels[key];
    }
    return {
      ...spec,
      Labels: labels,
      Availability: flags.availability ?? spec.Availability,
      Role: (flags.role ?? spec.Role) as ApiNode["Spec"]["Role"],
    };
  });
  context.out(`${ref}\n`);
}

interface DrainFlags {
  readonly moveData?: boolean;
  readonly yes?: boolean;
  readonly wait?: boolean;
  readonly timeout?: string;
}

async function drain(context: CliContext, ref: string, flags: DrainFlags): Promise<void> {
  const client = context.client();
  const node = await readNode(client, ref);
  const waits = flags.wait === true || flags.timeout !== undefined;
  const prepared = waits ? await prepareDrain(context, node) : null;
  if (flags.moveData === true) {
    const tied = await servicesTiedTo(context, node.ID);
    refuseTies(
      tied.filter(spec => !showsStop(spec) && !readService(spec).isJob),
      "Nothing was changed. To drain the node anyway, stop each of these services first: " +
        "swarmd compose -p PROJECT stop SERVICE",
    );
  }
  await fetchImagesForDrain(context, node, flags);
  if (flags.moveData === true) await moveAllVolumes(context, node.ID, flags);
  await confirmDrain(context, node.ID, flags.yes === true);
  await updateNode(client, node.ID, spec => ({ ...spec, Availability: "drain" }));
  context.out(`${ref}\n`);
  if (prepared === null) return;
  const name = node.Description?.Hostname ?? node.ID;
  const back = `swarmd node update --availability active ${name}`;
  const afterwards = `Draining continues in the background. To undo it: ${back}`;
  await awaitDrain(context, prepared, { timeout: flags.timeout, afterwards });
  context.out(`${name} no longer runs any tasks. After your work: ${back}\n`);
}

/** `swarmd node …`. */
export function addNodeCommands(program: Command, context: CliContext): void {
  const node = program.command("node").description("Manage the swarm's nodes");
  addListFlags(node.command("ls").alias("list").description("List nodes in the swarm")).action(
    flags => list(context, flags),
  );
  addInspectCommand(node, "node").action((refs: string[], flags) =>
    inspectObjects(context, refs, flags, {
      fetch: ref => readNode(context.client(), ref),
      pretty: prettyNode,
    }),
  );
  addPsFlags(node.command("ps").description("List tasks running on one or more nodes"))
    .argument("[node...]")
    .action((refs: string[], flags) => ps(context, refs, flags));
  node
    .command("update")
    .description("Update a node")
    .argument("<node>")
    .option("--availability <state>", "active, pause or drain")
    .option("--role <role>", "worker or manager")
    .option("--label-add <key=value>", "add or update a node label", collect, [])
    .option("--label-rm <key>", "remove a node label if it exists", collect, [])
    .action((ref: string, flags: UpdateFlags) => update(context, ref, flags));
  node
    .command("drain")
    .description("Move all tasks of a node to other nodes, and start no more there")
    .argument("<node>")
    .option("--wait", "wait until the node is empty, and name the replicas that cannot move")
    .option("--move-data", "first move its volumes to the nodes that the scheduler chooses")
    .option("-y, --yes", "do not ask before volumes are left behind")
    .addOption(timeoutFlag())
    .action((ref: string, flags: DrainFlags) => drain(context, ref, flags));
  node
    .command("promote")
    .description("Promote one or more nodes to manager in the swarm")
    .argument("<node...>")
    .action((refs: string[]) => setRole(context, refs, "manager"));
  node
    .command("demote")
    .description("Demote one or more nodes from manager in the swarm")
    .argument("<node...>")
    .action((refs: string[]) => setRole(context, refs, "worker"));
  node
    .command("rm")
    .alias("remove")
    .description("Remove one or more nodes from the swarm")
    .argument("<node...>")
    .option("-f, --force", "force remove a node from the swarm")
    .action((refs: string[], flags: { readonly force?: boolean }) =>
      changeEach(context, refs, async ref => {
        await deleteNode(context, ref, flags.force === true);
        context.out(`${ref}\n`);
      }),
    );
}
