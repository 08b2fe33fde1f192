import { writtenPaths } from "../../../model/service/host-paths.ts";
import type { Task } from "../../../model/state/rows.ts";
import { type StateView, specOfTask } from "../../../model/state/view.ts";
import {
  isDirectory,
  nodeOfDirectory,
  readDirectory,
  writersOf,
  writesTo,
} from "../../../model/volumes/directories.ts";
import { homesOf, tasksMounting } from "../../../model/volumes/homes.ts";
import { groupOf, mountedNames, usersOf, type VolumeUser } from "../../../model/volumes/users.ts";

/** What backups need to know about a *source*, which is a volume or a directory of a host. */

/** The services whose labels apply to the source. */
export function usersOfSource(view: StateView, name: string): readonly VolumeUser[] {
  if (!isDirectory(name)) return usersOf(view, name);
  const { path } = readDirectory(name);
  return writersOf(view, name)
    .filter(({ spec }) => writtenPaths(spec).some(written => written.path === path))
    .map(service => ({ service, slot: null }));
}

/** The ids of the nodes on which services use the source. */
export function nodesOfSource(view: StateView, name: string): readonly string[] {
  if (!isDirectory(name)) return homesOf(view, name).map(({ nodeId }) => nodeId);
  const node = nodeOfDirectory(view, name);
  return node === undefined ? [] : [node.id];
}

/** The tasks on the node that use one of the sources, or did. */
export function tasksOfSources(
  view: StateView,
  nodeId: string,
  names: readonly string[],
): readonly Task[] {
  const directories = names.filter(isDirectory);
  const writers = view
    .tasksOfNode(nodeId)
    .filter(task => directories.some(name => writesTo(specOfTask(view, task)?.spec ?? {}, name)));
  return [...new Set([...tasksMounting(view, nodeId, names), ...writers])];
}

/**
 * The sources that share containers with `first`, and so must be copied in its pause. Only those that pass
 * `joins` count, and only these `directories`.
 */
export function pausedTogether(
  view: StateView,
  first: string,
  directories: readonly string[],
  joins: (name: string) => boolean,
): readonly string[] {
  const names = new Set([first]);
  const searched = new Set<string>();
  // A breadth-first search: the loop also visits the names that it adds.
  for (const name of names) {
    if (searched.has(name)) continue;
    const group = isDirectory(name) ? null : groupOf(view, [name], joins);
    for (const volume of group?.names ?? []) searched.add(volume);
    const services = group?.users.map(({ service }) => service) ?? writersOf(view, name);
    const volumes = group?.names ?? services.flatMap(user => [...mountedNames(user).keys()]);
    const written = directories.filter(other => services.some(({ spec }) => writesTo(spec, other)));
    for (const other of [...volumes, ...written]) if (joins(other)) names.add(other);
  }
  return [...names];
}
