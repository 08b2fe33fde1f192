import { FORK_LABEL } from "../../../src/model/service/options/fork.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { scoped, stackOf } from "../../../src/model/state/stack-names.ts";
import type { StateView } from "../../../src/model/state/view.ts";
import type { TaskWork } from "../../../src/worker/core/task-work.ts";
import { INGRESS } from "./routes.ts";

/** Goes by the name, so that a fork that has lost its label is still recognized. */
export function isForkName(name: string): boolean {
  return /^shop[-_](test|check|rehears)/.test(name);
}

/** How a task of a fork could reach production or the outside. `view` is null without a leader. */
export function leaksOf({ assigned }: TaskWork, view: StateView | null): readonly string[] {
  const { spec, task } = assigned;
  const { mounts, ports, forkOf } = readService(spec);
  const isOwn = (name = ""): boolean => name.startsWith(scoped(stackOf(spec.Labels), ""));
  const isSealed = (id: string): boolean => {
    const network = view?.table("networks").get(id)?.spec;
    if (network === undefined) return id !== INGRESS;
    return isOwn(network.Name) && network.Labels?.[FORK_LABEL] === "shop";
  };
  return [
    ...(forkOf === "shop" ? [] : ["lacks the fork's label"]),
    ...(ports.length === 0 ? [] : ["publishes a port"]),
    ...(task.networks.length > 0 ? [] : ["is on the Engine's bridge"]),
    ...task.networks.flatMap(({ networkId: id }) => (isSealed(id) ? [] : `is on network ${id}`)),
    ...mounts.flatMap(({ Source }) => (!Source || isOwn(Source) ? [] : `mounts ${Source}`)),
  ];
}
