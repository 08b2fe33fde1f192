import { askerOf, type OperationContext } from "../../../control/context.ts";
import { refusePlainly, rpcError } from "../../../control/core/errors.ts";
import { nodeHostname } from "../../../control/core/lookup.ts";
import { isLimited } from "../../../model/access/projects.ts";
import type { NamedRequest } from "../../../model/answers/stack-request.ts";
import type { OldDirectory } from "../../../model/answers/stack-views.ts";
import type { Mount, NamedSpec, ServiceSpec } from "../../../model/api/service-spec.ts";
import { askAll } from "../../../model/node/ask.ts";
import { isSeed } from "../../../model/project-files/file-traits.ts";
import { databaseDirectories } from "../../../model/service/database-servers.ts";
import { mayHaveUnkeptVolumes } from "../../../model/service/image-volumes.ts";
import { creatorOf } from "../../../model/service/kept-containers.ts";
import { filesOf } from "../../../model/service/options/project-files.ts";
import { taskName } from "../../../model/service/task-context.ts";
import { type StateView, specOfTask } from "../../../model/state/view.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { successorOf } from "../../../model/volumes/predecessors.ts";
import { readyNodes } from "../../volumes/ops/volume-reports.ts";
import { locateKeptVolumes } from "./data-places.ts";

/**
 * Finds the data of a project that moves in from `docker compose`. Besides named volumes, the old
 * containers may have data in bind mounts and anonymous volumes. Under swarmd, these become named volumes,
 * so the client must first copy each such *old directory* into its volume.
 */

export interface FoundData {
  /** The host of each persistent volume; empty for a new volume. */
  readonly volumes: Readonly<Record<string, string>>;
  readonly directories: readonly OldDirectory[];
  /** Descriptions of other programs' containers that still use the data. */
  readonly blockers: readonly string[];
  readonly notes: readonly string[];
}

/** Finds the project's existing data. The hosts are asked only about data that no service has yet. */
export async function locateData(
  ctx: OperationContext,
  stack: string,
  request: NamedRequest,
): Promise<FoundData> {
  const { view } = ctx;
  const { volumes, blockers } = await locateKeptVolumes(ctx, request);
  const unused = new Set(
    Object.keys(volumes).filter(name => view.servicesMounting(name).length === 0),
  );
  // Only admins may learn what is in the paths of hosts.
  const paths = isLimited(ctx.person)
    ? []
    : request.Services.flatMap(spec => newDatabasePaths(view, spec));
  if (unused.size + paths.length === 0) return { volumes, blockers, directories: [], notes: [] };
  // Running tasks of swarmd may have data in anonymous volumes too.
  const tasks = request.Services.flatMap(({ Name }) =>
    view.tasksOfService(view.serviceByName(Name)?.id ?? ""),
  ).filter(
    task =>
      ["starting", "running"].includes(task.status.state) &&
      mayHaveUnkeptVolumes(specOfTask(view, task)?.spec),
  );
  const question = {
    kind: "compose-mounts",
    project: stack,
    paths,
    tasks: tasks.map(creatorOf),
  } as const;
  const { answers, silent } = await askAll(
    askerOf(ctx),
    readyNodes(ctx).map(({ id }) => id),
    question,
    ctx.signal,
  );
  const directories: OldDirectory[] = [];
  // The path that each foreign container still uses, by a description of the container.
  const running = new Map<string, string>();
  for (const [id, { mounts }] of answers) {
    const host = nodeHostname(view, id);
    for (const old of mounts) {
      const mount: Mount = (old.project === stack && successorOf(old, request.Services)) || {};
      const volume = mount.Source?.replace("{{.Task.Slot}}", old.number) ?? "";
      // The volume is new, or an earlier attempt to move in has filled it and the old container has run
      // since. In the second case, the volume lacks that container's last writes.
      const volumeLacksData =
        volumes[volume] === "" ||
        homesOf(view, volume).some(home => home.updatedAtMs < old.ranAtMs);
      const needsCopy = unused.has(volume) && volume !== old.volume && volumeLacksData;
      // Whether deployments will update the files in the volume. Seed files are only its first content.
      const follows = filesOf(mount) !== null && !isSeed(mount.VolumeOptions?.Labels ?? {});
      const service = tasks.find(task => taskName(task) === old.container)?.serviceName;
      if (needsCopy)
        directories.push({ volume, host, path: old.source, follows, ...(service && { service }) });
      const isForeignAndRunning = old.isRunning && service === undefined;
      if (isForeignAndRunning && (needsCopy || paths.includes(old.source)))
        running.set(`container ${old.container} on ${host}`, old.source);
    }
  }
  const notes = view
    .table("nodes")
    .unordered()
    .flatMap(({ id }) => {
      if (answers.has(id)) return [];
      const why = silent.get(id);
      const text = `${nodeHostname(view, id)} cannot tell whether docker compose has data of ${stack} there`;
      // A node that is down gives only a note. Any other failure may pass, as while nodes connect after an
      // election, so throw `unavailable`, on which the command asks again.
      if (why === undefined) return `${text}: it is down`;
      throw rpcError("unavailable", `${text}: ${why}. Try again, or see swarmd status`);
    });
  const users = [...running].map(([container, path]) => `${container} uses ${path}`).sort();
  return {
    volumes,
    directories: onePerVolume(directories),
    blockers: [...blockers, ...users],
    notes,
  };
}

/**
 * The bind-mounted host paths in which this deployment would newly run a database server. A container of
 * docker compose may still be using them.
 */
function newDatabasePaths(view: StateView, spec: NamedSpec): readonly string[] {
  const pathsOf = (version: ServiceSpec): readonly string[] =>
    databaseDirectories(version).flatMap(({ mount: { Type, Source = "" } }) =>
      Type === "bind" ? Source : [],
    );
  const present = pathsOf(view.serviceByName(spec.Name)?.spec ?? {});
  return pathsOf(spec).filter(path => !present.includes(path));
}

function onePerVolume(directories: readonly OldDirectory[]): readonly OldDirectory[] {
  return [...Map.groupBy(directories, ({ volume }) => volume)].flatMap(([volume, all]) => {
    const places = new Set(all.map(({ host, path }) => `${path} on ${host}`));
    if (places.size === 1) return all.slice(0, 1);
    return refusePlainly(
      `docker compose has data for volume ${volume} in ${[...places].join(" and in ")}. Rename all but one`,
    );
  });
}
