import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { engineFeatures } from "../../src/model/service/engine-features.ts";
import { hostAccess, hostRequirements } from "../../src/model/service/options/container-options.ts";
import { addressesAt } from "../../src/model/service/options/publish-address.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { startsAfter } from "../../src/model/service/start-order.ts";
import { demandOf } from "../../src/scheduler/core/demand.ts";

/** What a spec means, by question. The golden file has the answers of earlier releases. */
export function readingOf(spec: ServiceSpec): Readonly<Record<string, unknown>> {
  const service = readService(spec);
  const demand = demandOf(spec);
  const { asksTool: _asked, isForeign = true, ...rest } = service.schedule ?? {};
  const schedule = service.schedule === null ? null : rest;
  return {
    mode: service.mode,
    replicas: service.replicas,
    job: [service.concurrent, service.completions],
    networks: service.networks.map(({ Target, Aliases, DriverOpts }) => [
      Target,
      Aliases,
      DriverOpts,
    ]),
    ports: service.ports.map(({ PublishedPort, TargetPort, Protocol, PublishMode }) => {
      const at = addressesAt(service.publishAddresses, { PublishedPort });
      return [PublishedPort, TargetPort, Protocol, PublishMode, at];
    }),
    usesIngress: service.usesIngress,
    usesVips: service.usesVips,
    asksForAddresses: service.networks.length + service.ports.length > 0,
    hostPorts: demand.hostPorts,
    reserved: [demand.nanoCpus, demand.memoryBytes, [...demand.generic]],
    plugins: demand.plugins,
    constraints: service.placement.constraints,
    platforms: service.placement.platforms,
    maxReplicas: service.placement.maxReplicas,
    spread: demand.preferences.length,
    clusterVolumes: demand.clusterVolumes,
    engineFeatures: engineFeatures(service).map(({ name }) => name),
    strategy: service.strategy,
    restart: service.restart,
    update: service.update,
    rollback: service.rollback,
    mayOverlap: service.startsFirst,
    stateful: [service.stateful, service.startsInOrder],
    hostname: service.hostname.replace("{{.Task.Slot}}", "1"),
    schedule,
    ownSchedule: isForeign === false,
    dependencies: service.startsAfter,
    startsAfter: startsAfter(spec),
    fixedAddresses: service.fixedAddresses,
    checks: service.checks,
    hostOptions: service.hostOptions,
    hostAccess: hostAccess(service.hostOptions),
    requirements: hostRequirements(service.hostOptions),
    main: service.main,
    image: service.image,
    env: service.env,
    secrets: service.secrets.map(ref => ref.SecretID ?? ""),
    configs: service.configs.map(ref => ref.ConfigID ?? ""),
    container: service.container,
  };
}
