import { RngIdSource } from "../../src/base/ids.ts";
import type { Labels, Mount, PortConfig, ServiceSpec } from "../../src/model/api/service-spec.ts";
import { WITH_LABEL } from "../../src/model/service/options/companion.ts";
import { CANARY_LABEL } from "../../src/model/service/options/update-canary.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { isScheduled } from "../../src/model/service/schedule-state.ts";
import type { Service } from "../../src/model/state/rows.ts";
import type { Chance } from "./chance.ts";
import type { Cluster } from "./cluster.ts";
import type { SimManager } from "./manager.ts";
import { createService, removeService, updateService } from "./service-calls.ts";

const MAX_REPLICAS = 4;
/** Few fixed ports, so that services request the same one. */
const FIXED_PORTS = [8080, 8081] as const;
/** The share of changes that are followed by a change of a companion. */
const COMPANIONS = 0.3;
const AFTER_SHARE = 0.4;
const OPTIONAL_SHARE = 0.8;
/** The shares of specs that try one task first, and of changes of those that only scale. */
const CANARY_SHARE = 0.4;
const SCALING_SHARE = 0.6;
const NS_PER_S = 1_000_000_000;
/** Each third service is stateful. */
const STATEFUL_EACH = 3;
/** All nodes reach this volume, so a replica may move. */
const SHARED = { DriverConfig: { Options: { type: "nfs" } } };
const DATA: Mount = { Type: "volume", Source: "data-{{.Task.Slot}}", Target: "/data" };

/** A user who creates, changes and removes services through the managers' API. */
export class Admin {
  readonly #cluster: Cluster;
  readonly #chance: Chance;
  readonly #companions: Chance;
  readonly #orders: Chance;
  readonly #canaries: Chance;
  /** Stateful services with an even or an odd number have local volumes. */
  readonly #localParity: number;
  readonly #ids: RngIdSource;
  #names = 0;
  #stopped = false;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#chance = cluster.chance("admin");
    this.#companions = cluster.chance("companions");
    this.#orders = cluster.chance("orders");
    this.#canaries = cluster.chance("canaries");
    this.#localParity = cluster.chance("volumes").int(0, 1);
    this.#ids = new RngIdSource(this.#chance.rng);
  }

  start(): void {
    void this.#run();
  }

  stop(): void {
    this.#stopped = true;
  }

  async #run(): Promise<void> {
    const { weather, plan } = this.#cluster;
    while (!this.#stopped) {
      await weather.sleep(this.#chance.exponential(plan.adminMs));
      const up = this.#cluster.managers.filter(host => host.manager !== null);
      if (up.length === 0 || this.#stopped) continue;
      // There may be no leader, or the port is taken. Other changes follow.
      await this.#cluster
        .ask(this.#chance.pick(up), manager => this.#act(manager))
        .catch(() => undefined);
      if (!this.#companions.is(COMPANIONS)) continue;
      await this.#cluster
        .ask(this.#companions.pick(up), manager => this.#actOnCompanion(manager))
        .catch(() => undefined);
    }
  }

  async #act(manager: SimManager): Promise<void> {
    const services = ownServices(manager).filter(({ spec }) => readService(spec).main === null);
    if (services.length < this.#cluster.plan.services) {
      this.#names += 1;
      return createService(manager, this.#ids.newId(), this.#spec(`service-${this.#names}`));
    }
    const service = this.#chance.pick(services);
    if (readService(service.spec).updateCanaryMs > 0 && this.#canaries.is(SCALING_SHARE)) {
      const Mode = { Replicated: { Replicas: this.#canaries.int(1, MAX_REPLICAS) } };
      await updateService(manager, service, { ...service.spec, Mode });
    } else if (this.#chance.is(0.25)) {
      await removeService(manager, service);
    } else await updateService(manager, service, this.#spec(service.spec.Name ?? ""));
  }

  /** Creates, updates or removes the companion of a service. */
  async #actOnCompanion(manager: SimManager): Promise<void> {
    const services = ownServices(manager);
    const { spec, ...service } = this.#companions.pick(services);
    if (readService(spec).main === null) {
      this.#names += 1;
      await createService(
        manager,
        this.#ids.newId(),
        this.#companionOf(spec.Name ?? "", `companion-${this.#names}`),
      );
    } else if (this.#companions.is(0.5)) {
      await removeService(manager, service);
    } else {
      const next = this.#companionOf(readService(spec).main ?? "", spec.Name ?? "");
      await updateService(manager, { spec, ...service }, next);
    }
  }

  #companionOf(main: string, Name: string): ServiceSpec {
    const { TaskTemplate } = this.#specOf(Name, this.#companions);
    return { Name, Labels: { [WITH_LABEL]: main }, ...(TaskTemplate && { TaskTemplate }) };
  }

  /** Some services start after the one that was created before them, if it still exists. */
  #after(name: string): Labels {
    const number = Number(name.split("-")[1]);
    if (number === 1 || !this.#orders.is(AFTER_SHARE)) return {};
    const isOptional = this.#orders.is(OPTIONAL_SHARE);
    return { "swarmd.after": `service-${number - 1}${isOptional ? ":optional" : ""}` };
  }

  #spec(Name: string): ServiceSpec {
    const spec = this.#specOf(Name, this.#chance);
    const hasCanary = this.#canaries.is(CANARY_SHARE);
    const canary = hasCanary ? { [CANARY_LABEL]: "20s" } : {};
    return {
      ...spec,
      Labels: { ...spec.Labels, ...this.#after(Name), ...canary },
      ...(hasCanary && { UpdateConfig: { ...spec.UpdateConfig, FailureAction: "pause" } }),
      EndpointSpec: { Mode: "vip", Ports: this.#ports() },
    };
  }

  #specOf(Name: string, chance: Chance): ServiceSpec {
    const image = `app:${chance.int(1, 3)}`;
    const [kind, number] = Name.split("-");
    const isStateful = kind === "service" && Number(number) % STATEFUL_EACH === 0;
    const isLocal = Number(number) % 2 === this.#localParity;
    const data = isLocal ? DATA : { ...DATA, VolumeOptions: SHARED };
    return {
      Name,
      ...(isStateful && { Labels: { "swarmd.stateful": "true" } }),
      TaskTemplate: {
        ContainerSpec: { Image: image, Mounts: isStateful ? [data] : [] },
        RestartPolicy: { Condition: "any", Delay: NS_PER_S },
      },
      Mode: { Replicated: { Replicas: chance.int(0, MAX_REPLICAS) } },
      UpdateConfig: { Parallelism: 1, Monitor: NS_PER_S, FailureAction: "continue" },
    };
  }

  #ports(): PortConfig[] {
    const count = this.#chance.int(0, 2);
    return Array.from({ length: count }, (_, i) => ({
      Protocol: "tcp",
      TargetPort: 80 + i,
      ...(this.#chance.is(0.3) ? { PublishedPort: this.#chance.pick(FIXED_PORTS) } : {}),
      PublishMode: "ingress",
    }));
  }
}

function ownServices({ store }: SimManager): readonly Service[] {
  return [...store.view.table("services").all()].filter(
    service => !service.pendingDelete && !isScheduled(service),
  );
}
