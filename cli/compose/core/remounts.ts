import type { Mount } from "../../../src/model/api/service-spec.ts";
import { givenName } from "../../../src/model/service/options/cluster-image.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import type { ApiObject } from "../../compose-file/core/api-object.ts";
import type { ComposeFile, ServiceVolume } from "../../compose-file/core/model.ts";
import { convertMount } from "../../compose-file/core/mounts.ts";
import { isWithin } from "../../compose-file/core/paths.ts";
import { filesName, type PathMemory, volumeOfPath } from "./path-memory.ts";
import { fullName, type Project } from "./project.ts";
import type { ProjectPath, ProjectPaths } from "./project-paths.ts";
import { servicesOf } from "./services.ts";
import { nestedMounts, pathMount, type StorageDeps } from "./storage.ts";

/**
 * A path that gets a writer becomes a volume. Deployed services that mount the path, or a directory above
 * it, must then mount that volume too, even if the command does not name them. A *remount* gives such a
 * service these mounts, and none of the other changes in the file.
 */

/** A mount of a deployed service that does not show what others write. */
export interface StaleMount {
  /** The full name. */
  readonly service: string;
  readonly mount: Mount;
  readonly path: ProjectPath;
  /** The bind mounts that it needs: that of `path`, and those of the volumes inside. */
  readonly binds: readonly ServiceVolume[];
}

function isMountOf(stack: string, path: ProjectPath, mount: Mount): boolean {
  const { Type, Source = "", VolumeOptions: { Subpath = "" } = {} } = mount;
  if (Type === "image") return givenName(Source) === filesName(stack, path.shown);
  if (Subpath === "") return Source === volumeOfPath(stack, path.shown);
  return Source === path.volume && Subpath === path.subpath;
}

/** Those of the paths that are volumes to which a selected or a deployed service writes. */
function writtenPaths(
  { selected }: Project,
  { file, paths }: ProjectPaths,
  candidates: readonly ProjectPath[],
): readonly string[] {
  const writable = [
    ...servicesOf(file)
      .flatMap(([name, { volumes = [] }]) => (selected.has(name) ? volumes : []))
      .flatMap(({ type, source = "", read_only }) => (type === "bind" && !read_only ? source : [])),
    ...[...paths.values()].flatMap(({ path, deployed }) =>
      deployed.some(({ writer }) => writer !== null) ? path : [],
    ),
  ];
  return candidates.flatMap(({ path, volume }) =>
    volume !== null && writable.some(above => isWithin(above, path)) ? path : [],
  );
}

/** @param selected - the paths that the selected services mount. */
export function staleMounts(
  project: Project,
  planned: ProjectPaths,
  selected: readonly ProjectPath[],
  { specs, keepsFiles }: PathMemory,
): readonly StaleMount[] {
  // A new inner volume needs its mount point among the outer files.
  if (keepsFiles === true) return [];
  const written = writtenPaths(project, planned, selected);
  const paths = [...planned.paths.values()];
  // A job without a schedule would run again if its spec changed.
  const services = specs.map(readService).filter(({ isJob, schedule }) => !isJob || schedule);
  return services.flatMap(({ name: service, mounts }) =>
    mounts.flatMap(mount => {
      const path = paths.find(candidate => isMountOf(project.name, candidate, mount));
      if (path === undefined) return [];
      const { Target: target = "", ReadOnly: read_only = false } = mount;
      const outer = { type: "bind", source: path.path, target, read_only };
      const others = mounts.map(({ Target = "" }) => ({ target: Target }));
      const inner = nestedMounts({ volumes: [outer, ...others] }, planned);
      const lacking = mount.Type === "image" ? [outer, ...inner] : inner;
      if (!lacking.some(({ source = "" }) => written.includes(source))) return [];
      // A writer stays on its volume, even if the file now has the path elsewhere.
      const stays = !read_only && path.volume !== mount.Source;
      return { service, mount, path, binds: stays ? inner : [outer, ...inner] };
    }),
  );
}

/**
 * The entry of the request's `Remounts`. `file` has its storage and owners: a writer gets the rank that its
 * own deployment would give it.
 */
export function remountOf(
  { service, mount, binds }: StaleMount,
  { paths }: ProjectPaths,
  file: ComposeFile,
  deps: Pick<StorageDeps, "project" | "filesOf">,
): ApiObject {
  const [, { volumes: inFile = [] } = {}] =
    servicesOf(file).find(([name]) => fullName(deps.project, name) === service) ?? [];
  const Mounts = binds.flatMap(bind => {
    const path = paths.get(bind.source ?? "");
    if (path === undefined) return [];
    const plain = pathMount(path, bind, deps);
    const ranked = inFile.find(
      ({ source, target, volume }) =>
        source === plain.source &&
        target === plain.target &&
        volume?.subpath === plain.volume?.subpath,
    );
    const volumes = { [plain.source ?? ""]: { name: path.volume } };
    const wanted = ranked?.volume ? { ...plain, volume: ranked.volume } : plain;
    return convertMount(wanted, { stack: deps.project.name, volumes });
  });
  return { Service: service, Stale: mount, Mounts };
}
