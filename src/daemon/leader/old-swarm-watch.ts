import { errorMessage } from "../../base/errors.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import {
  ALARM_LABEL,
  type Alarm,
  phaseOf,
  SERVICES_LABEL,
  specsById,
} from "../../model/state/old-swarm.ts";
import { type DutyDeps, onChanges } from "../../state/on-changes.ts";
import { fingerprint } from "../../system/fingerprint.ts";

const EVERY_MS = 5_000;
const TIMEOUT_MS = 10_000;

interface SwarmNode {
  readonly Spec?: { readonly Availability?: string };
}

export interface OldSwarmDeps extends DutyDeps {
  readonly engine: Pick<DockerEngine, "docker">;
}

/**
 * After a takeover (`swarmd up --from-swarm`), the old Docker swarm is kept for a while, without active
 * nodes. Its API still accepts deployments, but they never run. So the leader polls its own Engine, and
 * sets an alarm label on the cluster if the old swarm gets a deployment or an active node.
 */
export function watchOldSwarm(deps: OldSwarmDeps, signal: AbortSignal): Promise<void> {
  const { store, logger } = deps;
  const step = async (): Promise<number | null> => {
    const [cluster] = store.view.table("cluster").all();
    const labels = cluster?.spec.Labels ?? {};
    // "switched" is the phase of a takeover in which swarmd runs the services and the old swarm is kept.
    if (cluster === undefined || phaseOf(labels) !== "switched") return null;
    const currentAlarm = labels[ALARM_LABEL] ?? "";
    const alarm = await alarmOf(deps, labels[SERVICES_LABEL], signal).catch((error: unknown) => {
      // This Engine may be restarting, or be a worker of the swarm.
      logger.debug("the old swarm does not answer", { error: errorMessage(error) });
      return currentAlarm;
    });
    if (alarm === currentAlarm) return EVERY_MS;
    const { id, spec, version: ifVersion } = cluster;
    const fields = { spec: { ...spec, Labels: { ...labels, [ALARM_LABEL]: alarm } } };
    await store.submit([{ op: "patch", table: "cluster", id, fields, ifVersion }], signal);
    return EVERY_MS;
  };
  const failure = "cannot record a change of the old swarm";
  return onChanges({ tables: ["cluster"], failure, step }, deps, signal);
}

/** "active" if the old swarm has an active node, "deployed" if its services have changed, else empty. */
async function alarmOf(
  { engine }: OldSwarmDeps,
  fingerprintAtTakeover: string | undefined,
  signal: AbortSignal,
): Promise<Alarm> {
  const docker = engine.docker(signal, TIMEOUT_MS);
  const nodes: readonly SwarmNode[] = await docker.listNodes();
  if (nodes.some(({ Spec }) => Spec?.Availability === "active")) return "active";
  const fingerprintNow = fingerprint(specsById(await docker.listServices()));
  return fingerprintNow === fingerprintAtTakeover ? "" : "deployed";
}
