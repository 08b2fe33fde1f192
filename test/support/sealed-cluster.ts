import type { StackRequest } from "../../src/model/answers/stack-request.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { withTargets } from "../../src/model/service/edit-spec.ts";
import type { Fork } from "../../src/model/state/fork-rows.ts";
import { stackOf } from "../../src/model/state/stack-names.ts";
import { ProjectCluster } from "./project-cluster.ts";

/** A cluster in which `shop-test` is a fork of `shop` on the node n2. It has no services yet. */
export class SealedCluster extends ProjectCluster {
  constructor(fields: Partial<Fork> = {}) {
    super();
    const row = {
      id: "shop-test",
      of: "shop",
      purpose: "staging",
      by: "admin",
      nodeId: "n2",
      state: "started",
      message: "",
      release: 1,
      dataAtMs: 1,
      volumes: [],
      allowed: [],
      host: "",
      expiresAtMs: 0,
      ...fields,
    } as const;
    this.store.put({ op: "create", table: "forks", row });
  }

  /** Lets services have host names. */
  async turnEdgeOn(): Promise<void> {
    const spec = { Name: "ingress", Driver: "overlay", Ingress: true };
    await this.call("network.create", { id: this.newId(), spec });
    await this.call("edge.on", {});
  }

  deploy(name: string, request: StackRequest, isPlan = false) {
    return this.call("stack.deploy", { name, id: this.newId(), request, isPlan, takesOver: false });
  }

  /** The stored specs of a project, with the names of their networks. */
  specsOf(stack: string): readonly NamedSpec[] {
    const { view } = this.store;
    return view
      .table("services")
      .unordered()
      .filter(({ spec }) => stackOf(spec.Labels) === stack)
      .map(({ spec }) => withTargets(spec, id => view.table("networks").get(id)?.spec.Name ?? id))
      .sort((a, b) => (a.Name < b.Name ? -1 : 1));
  }
}
