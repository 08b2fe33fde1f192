import { fnvHash } from "../../base/hash.ts";
import type { ServiceSpec } from "../api/service-spec.ts";
import { overlap, writtenPaths } from "../service/host-paths.ts";
import { tiedHost } from "../service/host-tie.ts";
import { readService } from "../service/read-service.ts";
import type { Node, Service } from "../state/rows.ts";
import { stackOf } from "../state/stack-names.ts";
import type { StateView } from "../state/view.ts";

/**
 * A *directory* is a path of a host to which a compose project writes. Backups and restores treat it like a
 * volume with the name `PROJECT:PATH`, such as `shop:/srv/data`, which no volume can have. The name lacks
 * the host, so that the backups follow the project to another one (docs/design/bucket.md).
 *
 * A directory has no record in the table `volumes`. So no move, standby or removal can reach it.
 */

/** Begins the names of the volumes and repositories with the content of a directory. */
const STORED_PREFIX = "swarmd-dir-";
/** Begins the names of the volumes in which the files of a removed volume are deleted. */
export const TRASH_PREFIX = "swarmd-trash-";
/** The volumes that swarmd makes for itself, which may have the content of a directory. */
export const COPY_PREFIXES = [STORED_PREFIX, "swarmd-still-", "swarmd-stage-", TRASH_PREFIX];
const READABLE_CHARS = 80;

export function directoryName(stack: string, path: string): string {
  return `${stack}:${path}`;
}

export function isDirectory(name: string): boolean {
  return /^[^:/]+:\//.test(name);
}

export function readDirectory(name: string): { readonly stack: string; readonly path: string } {
  const at = name.indexOf(":");
  return { stack: name.slice(0, at), path: name.slice(at + 1) };
}

/**
 * The name of a volume, or a valid volume name that stands for a directory. The bucket has the backups
 * under this name, so its computation must never change.
 */
export function storedName(name: string): string {
  if (!isDirectory(name)) return name;
  const readable = name.replace(/\W+/g, "-").slice(0, READABLE_CHARS);
  return `${STORED_PREFIX}${readable}-${fnvHash(name).toString(16)}`;
}

/** The directories to which a service of a compose project writes, whether or not they get backups. */
export function directoriesWrittenBy(spec: ServiceSpec): readonly string[] {
  if (!readService(spec).isCompose) return [];
  const names = writtenPaths(spec).map(({ path }) => directoryName(stackOf(spec.Labels), path));
  return names.filter(isDirectory);
}

/** Whether the service is one of the directory's project that can change it, through any mount. */
export function writesTo(spec: ServiceSpec, name: string): boolean {
  if (!isDirectory(name)) return false;
  const { stack, path } = readDirectory(name);
  return (
    stackOf(spec.Labels) === stack && writtenPaths(spec).some(other => overlap(other.path, path))
  );
}

export function writersOf(view: StateView, name: string): readonly Service[] {
  return view
    .table("services")
    .unordered()
    .filter(({ spec, pendingDelete }) => !pendingDelete && writesTo(spec, name));
}

/** The host to which the service is tied, or its main service if it is a companion. Null if there is none. */
export function hostOfWriter(view: StateView, spec: ServiceSpec): string | null {
  const { main } = readService(spec);
  return tiedHost(main === null ? spec : view.serviceByName(main)?.spec);
}

/** The host of a directory to which these services write. Null unless all are tied to the same one. */
export function hostOfWriters(view: StateView, specs: readonly ServiceSpec[]): string | null {
  const lasting = specs.filter(spec => readService(spec).oneOff === null);
  const [host = null, ...others] = new Set(lasting.map(spec => hostOfWriter(view, spec)));
  return others.length === 0 ? host : null;
}

/** The node of a host. One that has joined again also has an old entry, which is not ready. */
export function nodeOfHost(view: StateView, host: string | null): Node | undefined {
  const nodes = host === null ? [] : view.nodesByHostname(host);
  const ready = nodes.filter(({ status }) => status.state === "ready");
  return ready.length > 1 ? undefined : (ready[0] ?? nodes[0]);
}

/** The node that has the directory. Undefined if no service writes to it, or its host has left. */
export function nodeOfDirectory(view: StateView, name: string): Node | undefined {
  const specs = writersOf(view, name).map(({ spec }) => spec);
  return nodeOfHost(view, hostOfWriters(view, specs));
}
