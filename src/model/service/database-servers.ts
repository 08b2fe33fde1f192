import { keyValue } from "../../base/text.ts";
import type { Mount, ServiceSpec } from "../api/service-spec.ts";
import { imageVolumesOf } from "./image-volumes.ts";
import { type DatabaseServer, KNOWN_PROGRAMS, known } from "./known-programs.ts";
import { hasMounts } from "./local-volumes.ts";
import { readService, type ServiceSettings } from "./read-service.ts";

/**
 * Guesses from a service's image, command and mounts whether it runs a database server, and on which
 * directory. swarmd uses this to refuse a second server on the same data. The servers' own locks do not
 * work between containers: PostgreSQL, for example, looks for a pid, which it cannot see in another
 * container.
 */

const SERVERS = known("server");
const LAUNCHERS = known("launcher");

/**
 * What may precede the program in a command: `sh -c`, `exec`, `VAR=value`, an entrypoint script, `gosu
 * USER`.
 */
const WRAPPERS =
  /^(?:(?:\S*sh -\w*c|exec|then|else|env|\w+=\S*|\S*entrypoint\S*|(?:gosu|su-exec) \S+)\s+)*/;

function lastPart(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** Whether only the images of databases use this path. */
export function isDatabaseDirectory(path: string): boolean {
  return SERVERS.some(({ ownTargets }) => ownTargets.test(path));
}

/**
 * Whether an image with this `Config` is a tool that is based on a database's image, such as one for
 * backups: it has the database's VOLUME, but its command names no server.
 */
export function isToolImage(config: Readonly<Record<string, unknown>> | null): boolean {
  const { Entrypoint, Cmd, Volumes } = config ?? {};
  const command = [Entrypoint, Cmd].flat().join(" ").trim();
  const namesServer = command
    .split(/[\s;&|"']+/)
    .some(
      word =>
        LAUNCHERS.some(launcher => launcher.test(word)) ||
        SERVERS.some(({ program }) => program.test(lastPart(word))),
    );
  return command !== "" && !namesServer && Object.keys(Volumes ?? {}).some(isDatabaseDirectory);
}

export interface DatabaseDirectory {
  /**
   * Identifies the directory across containers. It begins with a volume's name, a host path, or `//` and a
   * file server: `shop_db/pgdata`, `/srv/db`.
   */
  readonly place: string;
  readonly mount: Mount;
  /** False if only the mount's target suggests a server. A backup tool may mount the same target. */
  readonly isCertain: boolean;
}

export function commandOf({ container }: ServiceSettings): string {
  return [...(container.Command ?? []), ...(container.Args ?? [])].join(" ").trim();
}

/** Whether one of the paths is the other or lies below it. */
export function overlaps(a: string, b: string): boolean {
  return contains(a, b) || contains(b, a);
}

function contains(directory: string, path: string): boolean {
  return `${path}/`.startsWith(`${directory.replace(/\/$/, "")}/`);
}

/**
 * The database server that the service runs; undefined if none is recognized. If the service's command
 * names a program, that decides: `pg_dump` in the image `postgres` is no server. Otherwise the image
 * decides.
 */
export function serverOf(service: ServiceSettings): DatabaseServer | undefined {
  const command = commandOf(service);
  if (/--(?:version|help)\b/.test(command)) return undefined;
  // A command that begins with a flag only passes arguments to the image's own program.
  const namesProgram = command !== "" && !command.startsWith("-");
  if (namesProgram) {
    const programs = command
      .split(/[;&|\n]+/)
      .map(part => lastPart(part.trim().replace(WRAPPERS, "").split(/\s/, 1)[0] ?? ""));
    return SERVERS.find(({ program }) => programs.some(other => program.test(other)));
  }
  const [name = ""] = lastPart(service.image).split(/[:@]/, 1);
  // Also recognizes images by their VOLUME, which they inherit from the official image of the database.
  const { volumes, isTool } = imageVolumesOf(service.labels);
  const declared = isTool ? [] : volumes.filter(isDatabaseDirectory);
  return SERVERS.find(
    ({ image, directories }) =>
      image.test(name) ||
      declared.some(path => directories.some(directory => contains(directory, path))),
  );
}

/** Whether the service runs a known server that is not a cache, and no label says otherwise. */
export function hasLastingDatabase(service: ServiceSettings): boolean {
  const server = service.data === "disposable" ? undefined : serverOf(service);
  return server !== undefined && !server.mayBeCache;
}

/** The `place` of a mount. Null unless it is writable and has data that another container could mount too. */
function placeOf({ Type = "volume", Source = "", ReadOnly, VolumeOptions }: Mount): string | null {
  if (ReadOnly || Source === "" || !["volume", "bind"].includes(Type)) return null;
  // A volume's options can back it by a host path or an NFS export: `device=:/path,o=addr=SERVER`.
  const { device = "", o = "", type } = VolumeOptions?.DriverConfig?.Options ?? {};
  if (type === "tmpfs") return null;
  const isRemote = device.includes(":");
  const fileServer = /\baddr=([^,]+)/.exec(o)?.[1] ?? "";
  const root = isRemote ? `//${fileServer}${device}` : device || Source;
  return `${root}/${VolumeOptions?.Subpath ?? ""}`.replace(/\/+$/, "");
}

/** The directory that the command or a variable gives the server. */
function chosenDirectory(
  service: ServiceSettings,
  server: DatabaseServer | undefined,
): string | undefined {
  const variables = new Map(service.env.map(keyValue));
  const byFlag = server?.flag.exec(commandOf(service))?.[1];
  const byVariable = variables.get(server?.variable ?? "");
  return [byFlag, byVariable].find(path => path?.startsWith("/"));
}

/**
 * The server's data directory, if that is known, and the service has mounts but none of them holds it. The
 * database then ends up in the container, or in a volume that only this container has.
 */
export function unmountedDirectory(spec: ServiceSpec): string | undefined {
  if (!hasMounts(spec)) return undefined;
  const service = readService(spec);
  const server = serverOf(service);
  // A compose project keeps the VOLUMEs of its images.
  const ofImage =
    !service.isCompose && server?.ownVolume?.image.test(service.image)
      ? server.ownVolume.path
      : undefined;
  const path = chosenDirectory(service, server) ?? ofImage;
  if (path === undefined) return undefined;
  const isHidden = (target: string): boolean =>
    ofImage !== undefined && contains(ofImage, path) && !contains(ofImage, target);
  const isMounted = service.mounts.some(
    ({ Target = "" }) => contains(Target, path) && !isHidden(Target),
  );
  return isMounted ? undefined : path;
}

/** Mounts that only configure a server, or share its socket. */
const NOT_FOR_DATA = /^\/(?:etc|docker-entrypoint-initdb\.d|(?:var\/)?run)(?:\/|$)/;

/** Whether the image is official, and the spec shows all its settings: no file or script has others. */
function isStock(service: ServiceSettings): boolean {
  const { image, mounts, container } = service;
  return (
    /^(?:docker\.io\/)?(?:library\/)?[^/]+$/.test(image) &&
    !container.Configs?.length &&
    !mounts.some(({ Target = "" }) => contains("/etc", Target)) &&
    !/conf|defaults|\$|PGDATA/.test(commandOf(service))
  );
}

/** Whether the service runs an official image of a database, and nothing sets up its replication. */
export function isLoneServer(service: ServiceSettings): boolean {
  const mayReplicate = /repl|wsrep|shard|server.id/i.test(commandOf(service));
  return hasLastingDatabase(service) && isStock(service) && !mayReplicate;
}

function readIsVolatile(spec: ServiceSpec): boolean {
  const service = readService(spec);
  // A compose project keeps the VOLUMEs of its images, and the database of a job is meant to end.
  if (service.isCompose || service.isJob || !hasLastingDatabase(service)) return false;
  if (unmountedDirectory(spec) !== undefined) return true;
  const server = serverOf(service);
  const chosen = chosenDirectory(service, server);
  const paths = chosen === undefined ? (server?.directories ?? []) : [chosen];
  // An anonymous volume ends with its task. So does a tmpfs, but nobody expects more of that.
  const targets = service.mounts
    .filter(({ Type, Source, ReadOnly }) => !ReadOnly && (Source || Type === "tmpfs"))
    .map(({ Target = "" }) => Target);
  if (targets.some(target => paths.some(path => overlaps(target, path)))) return false;
  return isStock(service) || targets.every(target => NOT_FOR_DATA.test(target));
}

const volatileSpecs = new WeakMap<ServiceSpec, boolean>();

/** Whether the service has a database that should last, and that each new task starts without. */
export function hasVolatileDatabase(spec: ServiceSpec): boolean {
  return volatileSpecs.getOrInsertComputed(spec, readIsVolatile);
}

/**
 * Finds the server's data directories in the container, and translates each to its `place` outside by the
 * mount that holds it. Unless the service chooses a directory, a mount at a database's usual path counts too.
 */
function readDirectories(service: ServiceSettings): readonly DatabaseDirectory[] {
  const server = serverOf(service);
  const chosen = chosenDirectory(service, server);
  const containerPaths = chosen === undefined ? (server?.directories ?? []) : [chosen];
  // Mounts can be nested, and the deepest one that contains a path holds its data.
  const deepestFirst = service.mounts.toSorted(
    (a, b) => (b.Target?.length ?? 0) - (a.Target?.length ?? 0),
  );
  const mountOf = (path: string): Mount | undefined =>
    deepestFirst.find(({ Target = "" }) => contains(Target, path));
  const containerPathByMount = new Map(containerPaths.map(path => [mountOf(path), path]));
  return service.mounts.flatMap(mount => {
    const mountPlace = placeOf(mount);
    const { Target = "" } = mount;
    const looksLikeDatabase = chosen === undefined && isDatabaseDirectory(Target);
    const containerPath = containerPathByMount.get(mount) ?? (looksLikeDatabase ? Target : null);
    if (mountPlace === null || containerPath === null) return [];
    const belowMount = containerPath.slice(Target.replace(/\/$/, "").length).replace(/\/$/, "");
    return { place: mountPlace + belowMount, mount, isCertain: server !== undefined };
  });
}

const directoriesOfSpec = new WeakMap<ServiceSpec, readonly DatabaseDirectory[]>();

export function databaseDirectories(spec: ServiceSpec): readonly DatabaseDirectory[] {
  return hasMounts(spec)
    ? directoriesOfSpec.getOrInsertComputed(spec, () => readDirectories(readService(spec)))
    : [];
}

/** Where a database is created at the first start. */
export interface InitDirectory {
  readonly volume: string;
  /** Below the volume's root. */
  readonly path: string;
  /** The file that exists once the creation has begun. */
  readonly marker: string;
}

/**
 * Where a compose service creates its database at the first start. If an init script fails then, the next
 * start would skip the scripts and run on a half-created database. Null unless the database has init
 * scripts, and is in a volume with a fixed name.
 */
export function initDirectoryOf(spec: ServiceSpec): InitDirectory | null {
  // Skips the second volume of MongoDB's image, which only a sharded cluster uses.
  const directories = databaseDirectories(spec);
  const directory = directories.find(({ mount }) => !mount.Target?.startsWith("/data/configdb"));
  const service = readService(spec);
  if (!directory?.isCertain) return null;
  // `oneOff` is set for the job of a `compose run`.
  if (!service.isCompose || service.oneOff !== null) return null;
  const server = serverOf(service);
  const { hasInitScripts, marker } =
    KNOWN_PROGRAMS.find(program => program.server === server) ?? {};
  const { place, mount } = directory;
  const { Type = "volume", Source: volume = "" } = mount;
  // The place of a volume that is backed by a device or a file server does not begin with its name.
  const isInVolume = Type === "volume" && contains(volume, place);
  const isTemplate = volume.includes("{{");
  if (!hasInitScripts || marker === undefined || !isInVolume || isTemplate) return null;
  return { volume, path: place.slice(volume.length), marker };
}
