import { SwarmError } from "../../../base/errors.ts";
import { owns } from "../../../model/access/projects.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { forkedVolumeName, forkOf } from "../../../model/forks/fork.ts";
import { isVolumeOfFork } from "../../../model/forks/own-volumes.ts";
import { askAll } from "../../../model/node/ask.ts";
import { MEASURED_AT_ONCE } from "../../../model/node/volume-work.ts";
import { mountedNames } from "../../../model/volumes/users.ts";
import { askerOf, type OperationContext } from "../../context.ts";
import { refusePlainly } from "../../core/errors.ts";
import { nodeHostname } from "../../core/lookup.ts";

/**
 * Refuses a service of a fork that adds a volume which exists, and is not the fork's own. Only the fork's
 * node is asked, because its tasks run nowhere else. Returns a warning for each volume that starts empty.
 */
export async function checkForkVolumes(
  ctx: OperationContext,
  spec: NamedSpec,
): Promise<readonly string[]> {
  const { view, signal } = ctx;
  const fork = forkOf(view, spec.Labels);
  if (fork?.state !== "started") return [];
  const { id, of, nodeId } = fork;
  const host = nodeHostname(view, nodeId);
  const copied = fork.volumes.map(({ from }) => forkedVolumeName(fork, from));
  const added = [...mountedNames({ id: spec.Name, spec }).keys()].filter(
    name => owns(id, name) && !copied.includes(name) && view.servicesMounting(name).length === 0,
  );
  const missing = new Set(added);
  for (let at = 0; at < added.length; at += MEASURED_AT_ONCE) {
    const names = added.slice(at, at + MEASURED_AT_ONCE);
    const question = { kind: "measure-volumes", names, waitMs: 0 } as const;
    const { answers, silent } = await askAll(askerOf(ctx), [nodeId], question, signal);
    const report = answers.get(nodeId);
    if (report === undefined) {
      const text = `node ${host} does not say whether it has volume ${names[0]}`;
      throw new SwarmError("unavailable", `${text}: ${silent.get(nodeId)}`);
    }
    for (const volume of report.volumes) {
      if (!isVolumeOfFork(fork, volume))
        refusePlainly(
          `node ${host} has a volume ${volume.name} that does not belong to the fork ${id}: ` +
            "use another name, or remove that volume",
        );
      missing.delete(volume.name);
    }
  }
  return [...missing].map(name => `volume ${name} starts empty, without any data of ${of}`);
}
