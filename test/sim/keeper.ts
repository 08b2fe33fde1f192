import { errorMessage } from "../../src/base/errors.ts";
import { RngIdSource } from "../../src/base/ids.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { DATA_LABEL } from "../../src/model/service/options/data.ts";
import { homesOf } from "../../src/model/volumes/homes.ts";
import { moveOf } from "../../src/model/volumes/moves.ts";
import type { Chance } from "./chance.ts";
import type { Cluster } from "./cluster.ts";
import type { SimManager } from "./manager.ts";
import { createService, never, removeService, updateService } from "./service-calls.ts";
import { KEPT_VOLUME } from "./volumes.ts";

/** The first keeps the volume. The second shares it, without a label. */
const [KEEPER, SHARER] = ["keeper", "sharer"];

const UPDATE_SHARE = 0.1;
const REMOVAL_SHARE = 0.03;
const CANCEL_SHARE = 0.1;
const NS_PER_S = 1_000_000_000;

/** A user whose two services share a kept volume, and who moves it again and again. */
export class Keeper {
  readonly #cluster: Cluster;
  readonly #chance: Chance;
  readonly #ids: RngIdSource;
  readonly #meanMs: number;
  #stopped = false;

  constructor(cluster: Cluster, meanMs: number) {
    this.#meanMs = meanMs;
    this.#cluster = cluster;
    this.#chance = cluster.chance("keeper");
    this.#ids = new RngIdSource(this.#chance.rng);
  }

  start(): void {
    void this.#run();
  }

  stop(): void {
    this.#stopped = true;
  }

  async #run(): Promise<void> {
    const { weather, trace } = this.#cluster;
    while (!this.#stopped) {
      await weather.sleep(this.#chance.exponential(this.#meanMs));
      const up = this.#cluster.managers.filter(host => host.manager !== null);
      if (up.length === 0 || this.#stopped) continue;
      await this.#cluster
        .ask(this.#chance.pick(up), manager => this.#act(manager))
        .catch((error: unknown) => trace.detail(() => `keeper: ${errorMessage(error)}`));
    }
  }

  async #act(manager: SimManager): Promise<void> {
    const { view } = manager.store;
    const [keeper, sharer] = [KEEPER, SHARER].map(name => view.serviceByName(name));
    if (keeper === undefined) return createService(manager, this.#ids.newId(), this.#spec(KEEPER));
    if (sharer === undefined) return createService(manager, this.#ids.newId(), this.#spec(SHARER));
    if (this.#chance.is(REMOVAL_SHARE)) return removeService(manager, sharer);
    if (this.#chance.is(UPDATE_SHARE)) {
      const service = this.#chance.pick([keeper, sharer]);
      return updateService(manager, service, this.#spec(service.spec.Name ?? ""));
    }
    const name = KEPT_VOLUME;
    const [home] = homesOf(view, name);
    if (moveOf(view, name) !== undefined) {
      if (this.#chance.is(CANCEL_SHARE))
        await manager.control.call("move.cancel", { name }, never());
    } else if (home !== undefined) {
      const others = this.#cluster.workers.filter(({ nodeId }) => nodeId !== home.nodeId);
      const to = this.#chance.pick(["", ...others.map(({ nodeId }) => nodeId)]);
      const args = { id: this.#ids.newId(), node: home.nodeId, name, to, isPlan: false };
      await manager.control.call("volume.move", args, never());
    }
  }

  #spec(Name: string): ServiceSpec {
    const Mounts = [{ Type: "volume", Source: KEPT_VOLUME, Target: "/data" } as const];
    return {
      Name,
      Labels: Name === KEEPER ? { [DATA_LABEL]: "keep" } : {},
      TaskTemplate: {
        ContainerSpec: { Image: `app:${this.#chance.int(1, 3)}`, Mounts },
        RestartPolicy: { Condition: "any", Delay: NS_PER_S },
      },
      Mode: { Replicated: { Replicas: this.#chance.pick([1, 1, 2]) } },
      UpdateConfig: { Parallelism: 1, Monitor: NS_PER_S, FailureAction: "continue" },
    };
  }
}
