import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { isDockerSocket, SWARMD_SOCKET } from "../../../src/model/service/docker-socket.ts";
import { withTargets } from "../../../src/model/service/edit-spec.ts";
import { BACKUP_LABELS } from "../../../src/model/service/options/backup.ts";
import { DATA_LABEL } from "../../../src/model/service/options/data.ts";
import { PHASE_LABEL } from "../../../src/model/state/old-swarm.ts";
import { VNI_OPTION } from "../../../src/model/state/overlay.ts";
import { shownTarget } from "../../../src/model/state/predefined-networks.ts";
import type { Network } from "../../../src/model/state/rows.ts";
import { normalizeNetworkSpec } from "../../../src/model/validation/objects.ts";
import { normalizeServiceSpec } from "../../../src/model/validation/service.ts";
import type { ApiService } from "../../types.ts";
import type { ApiNetwork, ApiSwarm, Choices, OldSwarm } from "./swarm.ts";

/** The objects of a swarm, as swarmd gets them. */

/** The fields of `POST /swarm/init`. Keys and authorities are the new cluster's own. */
export function clusterCopy({ Spec, DefaultAddrPool, SubnetSize, DataPathPort }: ApiSwarm): object {
  const { Labels, Orchestration, TaskDefaults, CAConfig } = Spec;
  return {
    DefaultAddrPool,
    SubnetSize,
    DataPathPort,
    Spec: {
      Labels: { ...Labels, [PHASE_LABEL]: "prepared" },
      Orchestration,
      TaskDefaults,
      CAConfig: { NodeCertExpiry: CAConfig?.NodeCertExpiry },
    },
  };
}

/** It keeps its subnets. Its VXLAN id is still in use. */
export function networkCopy(network: ApiNetwork): Network["spec"] {
  const { Options: { [VNI_OPTION]: _, ...Options } = {}, ...spec } = normalizeNetworkSpec(network);
  // swarmd publishes ports with IPv6 too.
  return { ...spec, Options, ...(spec.Ingress === true && { EnableIPv6: true }) };
}

export function serviceCopy(
  service: ApiService,
  { predefined }: Pick<OldSwarm, "predefined">,
  { socket }: Pick<Choices, "socket">,
): ServiceSpec {
  const spec = withTargets(normalizeServiceSpec(service.Spec), id =>
    shownTarget(predefined.get(id) ?? id),
  );
  const container = spec.TaskTemplate?.ContainerSpec;
  if (socket !== "swarmd" || container?.Mounts === undefined) return spec;
  const Mounts = container.Mounts.map(mount =>
    isDockerSocket(mount.Source) ? { ...mount, Source: SWARMD_SOCKET } : mount,
  );
  return {
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { ...container, Mounts } },
  };
}

const DATA_LABELS: readonly string[] = [DATA_LABEL, ...BACKUP_LABELS];

/**
 * The swarm ignores the labels that keep and back up volumes. It stores those of `copy`, so that the next
 * switch does not drop them.
 */
export function withDataLabels(spec: ServiceSpec, copy: ServiceSpec): ServiceSpec {
  const [own, wanted] = [spec.Labels ?? {}, copy.Labels ?? {}];
  if (DATA_LABELS.every(key => own[key] === wanted[key])) return spec;
  const Labels = Object.fromEntries([
    ...Object.entries(own).filter(([key]) => !DATA_LABELS.includes(key)),
    ...Object.entries(wanted).filter(([key]) => DATA_LABELS.includes(key)),
  ]);
  return { ...spec, Labels };
}
