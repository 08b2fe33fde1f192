import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { untilActive, untilStarted } from "./check.ts";
import type { SeenHost } from "./core/facts.ts";
import type { Fleet } from "./fleet.ts";
import type { PackageSource } from "./packages.ts";
import type { PausedHosts } from "./paused-hosts.ts";
import { runWithPackage, UPLOADED } from "./programs.ts";
import type { RemoteHost } from "./remote-host.ts";
import { installPrepared, pauseDaemon, preparePackage, RESUME_DAEMON } from "./steps.ts";

interface Options {
  readonly packages: PackageSource;
  readonly paused: PausedHosts | null;
}

type Work = (host: RemoteHost, seen: SeenHost) => Promise<unknown>;

const STILL_STOPPED =
  "Containers run, but the daemons may be stopped. Fix the cause, and repeat this command to start them";

/**
 * Stops the daemons of the hosts, installs the package, and starts them. Managers stop first and start
 * last, so that no leader misses a node, and replaces its tasks or promotes its standbys. `manager` is
 * null after an interrupted run.
 */
export async function upgradeTogether(
  context: CliContext,
  fleet: Fleet,
  hosts: readonly SeenHost[],
  manager: ApiClient | null,
  { packages, paused }: Options,
): Promise<void> {
  const managers = hosts.filter(({ facts }) => facts.swarmd.isManager);
  const workers = hosts.filter(host => !managers.includes(host));
  await onAll(fleet, hosts, "prepare the upgrade", host =>
    runWithPackage(fleet, host, packages, preparePackage(UPLOADED)),
  );
  const known = await manager?.get<{ readonly UnlockKey?: string }>("/swarm/unlockkey");
  const stop: Work = (host, { facts }) => host.run(pauseDaemon(facts.swarmd));
  const start: Work = host => host.run(RESUME_DAEMON);
  await paused?.keep(fleet);
  try {
    await onAll(fleet, managers, "stop swarmd", stop);
    await onAll(fleet, workers, "stop swarmd", stop);
    await onAll(fleet, hosts, "install swarmd", host => host.run(installPrepared(UPLOADED)));
    await onAll(fleet, workers, "start swarmd", start);
    for (const { host } of workers) await untilStarted(context, fleet.host(host));
    await onAll(fleet, managers, "start swarmd", start);
  } catch (error) {
    throw new CliError(`${faultText(error)}\n${STILL_STOPPED}`);
  }
  await paused?.forget();
  await unlockAll(context, fleet, managers, known?.UnlockKey);
  for (const { host } of hosts) await untilActive(context, fleet.host(host));
}

/** Works on the hosts at once. Throws if any has failed, after all have ended. */
async function onAll(
  fleet: Fleet,
  hosts: readonly SeenHost[],
  text: string,
  work: Work,
): Promise<void> {
  const results = await Promise.allSettled(
    hosts.map(seen => {
      fleet.tell(seen.host, text);
      return fleet.during(seen.host, text, work(fleet.host(seen.host), seen));
    }),
  );
  const faults = results.flatMap((result, index) =>
    result.status === "rejected" ? `${hosts[index]?.host}: ${faultText(result.reason)}` : [],
  );
  if (faults.length > 0) throw new CliError(faults.join("\n"));
}

/**
 * Unlocks the managers at once, because the first quorum soon replaces the tasks of one that is still
 * locked. Without the key and without a terminal, they stay locked.
 */
async function unlockAll(
  context: CliContext,
  fleet: Fleet,
  managers: readonly SeenHost[],
  knownKey: string | undefined,
): Promise<void> {
  const locked: SeenHost[] = [];
  for (const seen of managers) {
    if ((await untilStarted(context, fleet.host(seen.host))) === "locked") locked.push(seen);
  }
  if (locked.length === 0 || (!knownKey && context.streams.stdin.isTTY !== true)) return;
  const UnlockKey = knownKey || (await context.secret("Enter unlock key: "));
  await onAll(fleet, locked, "unlock", async host =>
    (await host.client()).post("/swarm/unlock", { UnlockKey }),
  );
}
