/**
 * What nodes of this release can do and earlier ones cannot. A node sends each as a field of its
 * description with the value `true`. Released names never change.
 */
const ABILITY_FLAGS = [
  // Reports which volumes it has.
  "findsVolumes",
  // Runs the checks that labels request.
  "checks",
  // Runs companions in the network namespace of their main task.
  "companions",
  // Gets images without a registry from managers.
  "takesImages",
  // Knows digests of images that are equal on all Engines.
  "contentDigests",
  // Runs the services of compose projects, with their files.
  "compose",
  // Its edge knows proxies in front, redirects, passwords, allow-lists, maintenance and wildcards.
  "siteRules",
  // Keeps the logs of removed tasks.
  "keepsLogs",
  // Backs up volumes to the bucket, and restores them.
  "backsUp",
  // Marks each volume on its disk as the current copy, or as one that was left behind.
  "marksVolumes",
  // Sends and expects a list of files before each copy of a move.
  "listsFiles",
  // Exports files of a backup.
  "exportsBackups",
  // Supports standbys.
  "keepsStandbys",
  // Pauses for a backup together with other nodes, and restores a volume from one that was set aside.
  "joinsBackups",
  // Takes part in the leader's regular probes between hosts.
  "probesLinks",
  // Makes requests to the tasks of sites.
  "checksSites",
  // Keeps a stamp on its disk, which shows if the disk was reverted to an earlier state.
  "stampsDisk",
  // Reports the ports of all tasks with clients, also before the tasks are healthy.
  "reportsPorts",
  // Runs a task in the container of its predecessor.
  "keepsContainers",
  // Obeys the grace period of a task, and lets managers send signals to containers.
  "takesSignals",
  // Runs the hooks post_start and pre_stop.
  "runsHooks",
  // Runs a one-off job in the network namespace of another task.
  "joinsTasks",
  // Does its part of the safe defaults, such as backups of a host's directories.
  "safeDefaults",
] as const;

export type AbilityFlag = (typeof ABILITY_FLAGS)[number];
export type Abilities = { readonly [Flag in AbilityFlag]?: true };

/** The known flags that pass the test. */
export function abilitiesWith(has: (flag: AbilityFlag) => boolean): Abilities {
  return Object.fromEntries(ABILITY_FLAGS.filter(has).map(flag => [flag, true]));
}

export const OWN_ABILITIES = abilitiesWith(() => true);
