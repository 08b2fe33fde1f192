import { errorMessage } from "../../src/base/errors.ts";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { runsContinuously } from "../../src/model/service/role.ts";
import { showsStop } from "../../src/model/service/stopped-spec.ts";
import { isNamedIn } from "../../src/model/state/rehearsal-name.ts";
import { stackOf } from "../../src/model/state/stack-names.ts";
import { composeCommand } from "../../src/model/text/compose-commands.ts";
import { claimedVolumes } from "../../src/model/volumes/owners.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { type Column, fieldsOf, type ListFlags, printList } from "../format/list.ts";
import { forkColumns, listForks } from "../releases/forks.ts";
import type { ApiService } from "../types.ts";
import { tasksWithWarnings } from "./hosts.ts";
import type { ProjectFlags } from "./open.ts";
import { inspectReplica, replicasOf } from "./replicas.ts";
import { openListed } from "./selection.ts";
import { shownImage } from "./services.ts";

/** The lists of projects, and of a project's images and volumes. */

const SHORT_ID_CHARS = 12;

/** For these lists, docker compose prints one JSON array instead of a line for each row. */
function printArray<Row>(
  context: CliContext,
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  flags: ListFlags,
  idOf: (row: Row) => string,
): void {
  if (flags.quiet === true) context.out([...new Set(rows.map(idOf))].map(id => `${id}\n`).join(""));
  else if (flags.format === "json")
    context.out(`${JSON.stringify(rows.map(row => fieldsOf(row, columns)))}\n`);
  else printList(context, rows, columns, flags, idOf);
}

interface ProjectRow {
  readonly name: string;
  readonly running: number;
  /** The services without a running task. */
  readonly exited: number;
}

const PROJECT_COLUMNS: readonly Column<ProjectRow>[] = [
  { name: "Name", title: "NAME", of: row => row.name },
  {
    name: "Status",
    title: "STATUS",
    of: ({ exited, running }) =>
      [exited > 0 && `exited(${exited})`, running > 0 && `running(${running})`]
        .filter(Boolean)
        .join(", "),
  },
];

export interface LsFlags extends ListFlags {
  readonly all?: boolean;
  readonly filter: readonly string[];
}

function namePattern(filter: string): RegExp {
  const [, pattern] = /^name=(.*)$/s.exec(filter) ?? [];
  if (pattern === undefined)
    throw new CliError(`invalid filter '${filter}': use name=PATTERN`, EXIT_USAGE);
  try {
    return new RegExp(pattern);
  } catch (error) {
    throw new CliError(`invalid filter '${filter}': ${errorMessage(error)}`, EXIT_USAGE);
  }
}

/** `swarmd compose ls`. */
export async function ls(context: CliContext, flags: LsFlags): Promise<void> {
  const patterns = flags.filter.map(namePattern);
  const all = await context.client().get<ApiService[]>("/services", { status: true });
  const services = all.filter(
    ({ Spec }) => readService(Spec).isCompose && readService(Spec).oneOff === null,
  );
  const forks = await listForks(context);
  const byProject = Map.groupBy(services, ({ Spec }) => stackOf(Spec.Labels));
  for (const { name } of forks) byProject.getOrInsert(name, []);
  const projects = [...byProject]
    .filter(([name]) => patterns.length === 0 || patterns.some(pattern => pattern.test(name)))
    .sort(([a], [b]) => a.localeCompare(b));
  const rows: ProjectRow[] = [];
  for (const [name, own] of projects) {
    const counts = own.map(({ ServiceStatus }) => ServiceStatus?.RunningTasks ?? 0);
    const running = counts.reduce((sum, count) => sum + count, 0);
    const exited = flags.all === true ? counts.filter(count => count === 0).length : 0;
    // A fork is listed even without containers, because its data takes room.
    if (running + exited > 0 || forks.some(fork => fork.name === name))
      rows.push({ name, running, exited });
    // Unlike on one machine, a project can be missing here because its host is down.
    else if (own.some(({ Spec }) => runsContinuously(Spec) && !showsStop(Spec)))
      context.warn(`warning: no container of ${name} runs: ${composeCommand(name, "ps")}`);
  }
  const columns = [...PROJECT_COLUMNS, ...forkColumns(forks, context.nowMs())];
  printArray(context, rows, columns, flags, row => row.name);
}

interface ImageRow {
  readonly container: string;
  readonly host: string;
  readonly repository: string;
  readonly tag: string;
  readonly id: string;
}

const digitsOf = ({ id }: ImageRow): string => id.replace(/^\w+:/, "");

const IMAGE_COLUMNS: readonly Column<ImageRow>[] = [
  { name: "ContainerName", title: "CONTAINER", of: row => row.container },
  { name: "Repository", title: "REPOSITORY", of: row => row.repository },
  { name: "Tag", title: "TAG", of: row => row.tag },
  {
    name: "ID",
    title: "IMAGE ID",
    of: row => row.id,
    inTable: row => digitsOf(row).slice(0, SHORT_ID_CHARS),
  },
  { name: "Host", title: "HOST", of: row => row.host },
];

/** `swarmd compose images`. */
export async function images(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  flags: ListFlags,
): Promise<void> {
  const { stack, chosen } = await openListed(context, project, names);
  const tasks = await tasksWithWarnings(
    context,
    stack,
    chosen.map(({ Name }) => Name),
  );
  const rows = replicasOf(stack, tasks).map(async (replica): Promise<ImageRow | []> => {
    const { task, name: container } = replica;
    const inspected = await inspectReplica(context, replica);
    if (inspected === null) return [];
    const { Labels = {} } = chosen.find(({ Name }) => Name === task.service) ?? {};
    const image = shownImage({ Labels, TaskTemplate: task.Spec });
    const [repository = image, tag = "latest"] = image.split(/:(?=[^/]*$)/);
    return { container, host: task.host, repository, tag, id: inspected.Image };
  });
  printArray(context, (await Promise.all(rows)).flat(), IMAGE_COLUMNS, flags, digitsOf);
}

interface VolumeRow {
  readonly name: string;
  readonly copies: readonly VolumeView[];
}

const VOLUME_COLUMNS: readonly Column<VolumeRow>[] = [
  // The cluster records only local volumes.
  { name: "Driver", title: "DRIVER", of: () => "local" },
  { name: "Name", title: "VOLUME NAME", of: row => row.name },
  {
    name: "Hosts",
    title: "HOSTS",
    of: row => row.copies.map(({ hostname }) => hostname).join(","),
  },
];

/** `swarmd compose volumes`. It also lists those that the project has kept after `down`. */
export async function volumes(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  flags: ListFlags,
): Promise<void> {
  const [{ stack, chosen, isNamed }, all] = await Promise.all([
    openListed(context, project, names),
    context.client().own("GET /swarmd/v1/volumes", { query: { all: true, quick: true } }),
  ]);
  const claimed = new Set(chosen.flatMap(claimedVolumes));
  const isOwn = ({ name, service }: VolumeView): boolean =>
    claimed.has(name) ||
    (isNamedIn(stack, name) &&
      (isNamed ? chosen.some(({ Name }) => Name === service) : isNamedIn(stack, service)));
  const rows = [...Map.groupBy(all.filter(isOwn), ({ name }) => name)]
    .map(([name, copies]) => ({ name, copies }))
    .sort((a, b) => a.name.localeCompare(b.name));
  printList(context, rows, VOLUME_COLUMNS, flags, row => row.name);
}
