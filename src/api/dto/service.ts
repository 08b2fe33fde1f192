import type { ServiceView } from "../../control/views.ts";
import { withRawImage, withRawPlatforms } from "../../model/api/raw-spec.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { withReplicas } from "../../model/service/edit-spec.ts";
import { isClusterImage } from "../../model/service/options/cluster-image.ts";
import { readService } from "../../model/service/read-service.ts";
import { replicasOf } from "../../model/service/replicas.ts";
import {
  endpointSpecDto,
  portDto,
  serviceSpecDto,
  withDefaults,
} from "../../model/service/spec-json.ts";
import { waitingUpdate } from "../../model/service/start-order.ts";
import { apiSpecOf } from "../../model/service/stopped-spec.ts";
import { previousIntent } from "../../model/service/stopping.ts";
import type { Service, UpdateStatus } from "../../model/state/rows.ts";
import { dockerText, updateText } from "../../model/state/update-text.ts";
import { metaDto, optional, timeText } from "./common.ts";

/**
 * Docker's `Service`. `showsPin` also shows the digest and the platforms of a cluster image: an image that
 * the managers store, because no registry has it.
 */
export function serviceDto(
  view: ServiceView,
  options: { readonly insertDefaults?: boolean; readonly showsPin?: boolean } = {},
): object {
  const { service, status } = view;
  // An update that still waits for the dependencies of the service is shown as running.
  const update = waitingUpdate(service) ?? service.updateStatus;
  // Autoscaling changes the number of replicas without changing the stored spec. Show the actual number,
  // because Docker's clients wait until as many tasks run as the spec says.
  const replicas = replicasOf(service);
  const shown = apiSpecOf(service);
  const present = replicas === readService(shown).replicas ? shown : withReplicas(shown, replicas);
  const previous = previousIntent(service);
  const spec = options.insertDefaults ? withDefaults(present) : present;
  return {
    ...metaDto(service),
    Spec: options.showsPin ? pinnedSpecDto(spec) : serviceSpecDto(spec),
    ...(previous ? { PreviousSpec: serviceSpecDto(apiSpecOf(previous)) } : {}),
    Endpoint: endpointDto(service.endpoint),
    ...(update ? { UpdateStatus: updateStatusDto(update) } : {}),
    ...(status === null
      ? {}
      : {
          ServiceStatus: {
            RunningTasks: status.running,
            ...optional("NotReadyTasks", status.notReady),
            DesiredTasks: status.desired,
            CompletedTasks: status.completed,
          },
        }),
    ...jobStatusDto(service),
  };
}

/** The spec with the digest and the platforms of a cluster image, which are normally hidden. */
function pinnedSpecDto(spec: ServiceSpec): object {
  const { image, placement } = readService(spec);
  const dto = serviceSpecDto(spec);
  return isClusterImage(image)
    ? withRawPlatforms(withRawImage(fieldsOf(dto), image), placement.platforms)
    : dto;
}

function endpointDto(endpoint: Service["endpoint"]): object {
  const { spec, ports, virtualIps } = endpoint;
  // Docker shows no endpoint for a service without networks and published ports.
  const hasSpec = Object.keys(spec).length > 0 || virtualIps.length > 0;
  return {
    Spec: hasSpec ? endpointSpecDto(spec) : {},
    ...optional("Ports", ports.map(portDto)),
    ...optional(
      "VirtualIPs",
      virtualIps.map(vip => ({ NetworkID: vip.networkId, Addr: vip.addr })),
    ),
  };
}

function updateStatusDto(status: UpdateStatus): object {
  // Programs compare `Message`, so it has only swarm mode's text. Further details go into `Reason`.
  const message = dockerText(status.message);
  const hasDetails = message !== status.message;
  return {
    State: status.state,
    ...(status.startedAtMs > 0 ? { StartedAt: timeText(status.startedAtMs) } : {}),
    ...(status.completedAtMs > 0 ? { CompletedAt: timeText(status.completedAtMs) } : {}),
    ...optional("Message", message),
    ...optional("Reason", hasDetails ? updateText(status.message) : ""),
  };
}

function jobStatusDto(service: Service): object {
  if (!readService(service.spec).isJob) return {};
  return {
    JobStatus: {
      JobIteration: optional("Index", service.jobIteration),
      LastExecution: timeText(service.jobLastExecutionMs),
    },
  };
}
