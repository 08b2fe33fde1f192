import { ApiError } from "../../cli/client.ts";
import { toHttpError } from "../../src/api/errors.ts";
import { createServiceChanges } from "../../src/control/core/services/service-rows.ts";
import type { LifecycleRequest, ProjectPlan } from "../../src/model/answers/project-plan.ts";
import type { NamedSpec, ServiceSpec } from "../../src/model/api/service-spec.ts";
import { apiSpecOf, intentOf } from "../../src/model/service/stopped-spec.ts";
import type { Seen } from "./cli-rig.ts";
import { ProjectCluster } from "./project-cluster.ts";

interface Operating {
  /** For `fakeDaemon`. */
  readonly answers: Readonly<Record<string, (seen: Seen) => Promise<unknown>>>;
  /** The specs of the services that the operations have changed or removed, in the order of their plans. */
  readonly changed: readonly NamedSpec[];
}

/** Answers the operations on the project `shop` with the daemon's own code. Its services have no tasks. */
export function operating(specs: readonly ServiceSpec[]): Operating {
  const cluster = new ProjectCluster();
  const { view } = cluster.store;
  for (const { spec, isStopped } of (specs as readonly NamedSpec[]).map(intentOf))
    cluster.store.put(...createServiceChanges(spec.Name, spec, { view, nowMs: 0 }, { isStopped }));
  const changed: NamedSpec[] = [];
  const answer = async ({ url, body }: Seen): Promise<unknown> => {
    const args = { name: "shop", request: body as LifecycleRequest, isPlan: /plan=true/.test(url) };
    const action = (["stop", "start", "restart", "scale"] as const).find(word =>
      url.includes(`/${word}`),
    );
    try {
      const plan: ProjectPlan = await (action === undefined
        ? cluster.call("stack.down", args)
        : cluster.call("stack.operate", { ...args, action, id: cluster.newId() }));
      for (const line of args.isPlan ? [] : plan.changes) {
        const name = line.replace(/^\w+ (?:service shop_)?(\S+).*/, "shop_$1");
        changed.push(...[view.table("services").get(name) ?? []].flat().map(apiSpecOf));
      }
      return plan;
    } catch (error) {
      const { status, message } = toHttpError(error);
      return Object.assign(new ApiError(status, message), { toJSON: () => ({ message }) });
    }
  };
  const routes = ["stop", "start", "restart", "scale", "down"].map(
    action => [`POST /swarmd/v1/stacks/shop/${action}`, answer] as const,
  );
  return { answers: Object.fromEntries(routes), changed };
}
