import type { LabHost } from "../lab/lab.ts";
import { CLUSTER_PORT } from "../lab/plan.ts";
import { eventually } from "../support/eventually.ts";
import { call, type NodeAnswer, statusOf } from "./api.ts";
import { listAll } from "./converge.ts";
import type { World, WorldObject } from "./world.ts";

/** Long, because another fault may affect the managers at the same time. */
const TIMEOUT_MS = 90_000;
const RETRY_MS = 500;
const NOT_FOUND = 404;

/** Lets a worker leave the cluster and join it again as a new node, as an operator does it. */
export class Membership {
  readonly #world: World;
  readonly #managers: readonly LabHost[];

  constructor(deps: { readonly world: World; readonly managers: readonly LabHost[] }) {
    this.#world = deps.world;
    this.#managers = deps.managers;
  }

  async leave(host: LabHost): Promise<void> {
    const node = this.#nodeOf(host);
    await this.#until(`no client changes ${host.name}`, async () => !node.busy);
    node.busy = true;
    await host.swarmd(["leave"]);
    const startMs = Date.now();
    await this.#until(`the old node ${host.name} is removed`, async via => {
      const called = await call(via, "DELETE", `/nodes/${node.id}?force=1`);
      return called.verdict.outcome === "acknowledged" || statusOf(called) === NOT_FOUND;
    });
    // The labels of the old node are gone.
    this.#world.record({
      what: "write",
      action: "remove",
      value: null,
      outcome: "acknowledged",
      id: this.#world.newRequestId(),
      key: node.key,
      client: "operator",
      via: "",
      startMs,
      endMs: Date.now(),
      status: 200,
      text: "",
      shape: null,
      base: 0,
      availability: "active",
    });
  }

  async join(host: LabHost): Promise<void> {
    const node = this.#nodeOf(host);
    await this.#until(`${host.name} joins again`, async via => {
      const token = (await via.swarmd(["join-token", "-q", "worker"])).trim();
      const flags = ["--token", token, "--advertise-addr", host.addr];
      const command = ["join", ...flags, `${via.addr}:${CLUSTER_PORT}`];
      const { code, stderr } = await host.tryExec(["swarmd", ...command]);
      // An attempt without an answer may have succeeded.
      return code === 0 || stderr.includes("already part of a swarm");
    });
    const info = await host.swarmd(["info", "--json"]);
    node.id = /"NodeID": ?"(\w+)"/.exec(info)?.[1] ?? "";
    await this.#until(`${host.name} is ready`, async via => {
      const nodes = await listAll<NodeAnswer>(via, "/nodes");
      // An attempt that has failed without reaching a leader again leaves its node in the list.
      const left = nodes.filter(
        one => one.Description?.Hostname === host.name && one.ID !== node.id,
      );
      for (const { ID } of left) await call(via, "DELETE", `/nodes/${ID}?force=1`);
      return left.length === 0 && nodes.find(({ ID }) => ID === node.id)?.Status?.State === "ready";
    });
    node.availability = "active";
    node.busy = false;
  }

  #nodeOf(host: LabHost): WorldObject {
    const node = this.#world.objects.get(`node/${host.name}`);
    if (node === undefined) throw new Error(`${host.name} is not registered`);
    return node;
  }

  /** Tries one manager after the other until one of them succeeds. */
  async #until(what: string, act: (via: LabHost) => Promise<boolean>): Promise<void> {
    let turn = 0;
    const attempt = async (): Promise<boolean> => {
      const via = this.#managers[turn++ % this.#managers.length];
      return via !== undefined && (await act(via));
    };
    await eventually(attempt, { what, timeoutMs: TIMEOUT_MS, everyMs: RETRY_MS });
  }
}
