import { CONTAINER_SPEC, NETWORK_ATTACHMENT, PRIVILEGES, TASK_SPEC } from "../api/api-shapes.ts";
import type {
  ContainerSpec,
  EndpointSpec,
  NetworkAttachmentConfig,
  PortConfig,
  Privileges,
  RestartPolicy,
  ServiceMode,
  ServiceSpec,
  TaskSpec,
  UpdateConfig,
} from "../api/service-spec.ts";
import { fieldShape, type Shape } from "../api/shape.ts";
import { shownTarget } from "../state/predefined-networks.ts";
import { SERVICE_DEFAULTS } from "./defaults.ts";
import { withPlainImageName } from "./edit-spec.ts";

/**
 * Converts stored specs to the JSON that Docker's API returns, with the same fields present and absent.
 * Each `…Dto` function builds one part of that JSON. A *shape* describes the Go type of a part
 * (api/shape.ts).
 */

/** A client's object as Docker would return it, without the fields that Go leaves out. */
export function asGoJson(shape: Shape | undefined, value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (shape?.kind === "map") return value;
  if (Array.isArray(value)) {
    const item = shape?.kind === "list" ? shape.item : undefined;
    return value.map(element => asGoJson(item, element));
  }
  const fields = Object.entries(value).flatMap(([name, field]) => {
    const own = fieldShape(shape, name);
    return isPrinted(own, field) ? [[name, asGoJson(own, field)] as const] : [];
  });
  return Object.fromEntries(fields);
}

/** Whether Go's JSON would include the field. It omits empty maps, but not empty objects such as `Limits`. */
function isPrinted(shape: Shape | undefined, value: unknown): boolean {
  if (value === undefined || value === null || shape?.unused) return false;
  // A shape has `zero` if Go prints the field's zero value (a pointer, or a field without `omitempty`).
  if (value === "" || value === 0 || value === false) return shape?.zero !== undefined;
  if (Array.isArray(value)) return value.length > 0;
  return shape?.kind !== "map" || Object.keys(value).length > 0;
}

/** Specs never change, so their JSON form is cached as long as they exist. */
const SERVICE_SPECS = new WeakMap<ServiceSpec, object>();
const TASK_SPECS = new WeakMap<TaskSpec, object>();

export function serviceSpecDto(spec: ServiceSpec): object {
  return SERVICE_SPECS.getOrInsertComputed(spec, () => buildServiceSpec(spec));
}

function buildServiceSpec(spec: ServiceSpec): object {
  return {
    Name: spec.Name ?? "",
    Labels: spec.Labels ?? {},
    TaskTemplate: {
      ...taskSpecFields(spec.TaskTemplate ?? {}),
      ForceUpdate: spec.TaskTemplate?.ForceUpdate ?? 0,
      Runtime: spec.TaskTemplate?.Runtime || "container",
    },
    Mode: modeDto(spec.Mode ?? {}),
    ...(spec.UpdateConfig ? { UpdateConfig: updateConfigDto(spec.UpdateConfig) } : {}),
    ...(spec.RollbackConfig ? { RollbackConfig: updateConfigDto(spec.RollbackConfig) } : {}),
    ...(spec.Networks?.length ? { Networks: networksDto(spec.Networks) } : {}),
    ...(spec.EndpointSpec ? { EndpointSpec: endpointSpecDto(spec.EndpointSpec) } : {}),
  };
}

/** The spec of a task as Docker returns it, which has no `Runtime`. */
export function taskSpecDto({ TaskTemplate: template = {} }: ServiceSpec): object {
  return TASK_SPECS.getOrInsertComputed(template, () => ({
    ...taskSpecFields(template),
    ForceUpdate: template.ForceUpdate ?? 0,
  }));
}

function taskSpecFields(template: TaskSpec): object {
  const {
    ContainerSpec,
    RestartPolicy,
    Networks,
    ForceUpdate: _f,
    Runtime: _r,
    ...rest
  } = withPlainImageName(template);
  return {
    ...(ContainerSpec ? { ContainerSpec: containerSpecDto(ContainerSpec) } : {}),
    ...(asGoJson(TASK_SPEC, rest) as object),
    ...(Networks?.length ? { Networks: networksDto(Networks) } : {}),
    ...(RestartPolicy ? { RestartPolicy: restartPolicyDto(RestartPolicy) } : {}),
  };
}

function networksDto(networks: readonly NetworkAttachmentConfig[]): unknown {
  return networks.map(network =>
    asGoJson(NETWORK_ATTACHMENT, { ...network, Target: shownTarget(network.Target ?? "") }),
  );
}

function containerSpecDto(spec: ContainerSpec): object {
  const { PullOptions: _, Privileges: privileges, ...shown } = spec;
  return {
    ...(asGoJson(CONTAINER_SPEC, shown) as object),
    ...(privileges === undefined ? {} : { Privileges: privilegesDto(privileges) }),
    Isolation: spec.Isolation || "default",
  };
}

/** Go includes most of these fields even if they are empty. */
function privilegesDto(privileges: Privileges): object {
  const { CredentialSpec: credentials, SELinuxContext: context, ...rest } = privileges;
  return {
    CredentialSpec:
      credentials === undefined ? null : { Config: "", File: "", Registry: "", ...credentials },
    SELinuxContext:
      context === undefined
        ? null
        : { Disable: false, User: "", Role: "", Type: "", Level: "", ...context },
    ...(asGoJson(PRIVILEGES, rest) as object),
  };
}

function restartPolicyDto(policy: RestartPolicy): object {
  return {
    Condition: policy.Condition || SERVICE_DEFAULTS.restart.condition,
    ...(policy.Delay === undefined ? {} : { Delay: policy.Delay }),
    MaxAttempts: policy.MaxAttempts ?? 0,
    ...(policy.Window === undefined ? {} : { Window: policy.Window }),
  };
}

function modeDto(mode: ServiceMode): object {
  if (mode.Global !== undefined) return { Global: {} };
  if (mode.GlobalJob !== undefined) return { GlobalJob: {} };
  if (mode.ReplicatedJob !== undefined) {
    const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } = mode.ReplicatedJob;
    return { ReplicatedJob: { MaxConcurrent, TotalCompletions } };
  }
  return { Replicated: { Replicas: mode.Replicated?.Replicas ?? SERVICE_DEFAULTS.replicas } };
}

function updateConfigDto(config: UpdateConfig): object {
  const defaults = SERVICE_DEFAULTS.update;
  return {
    Parallelism: config.Parallelism ?? 0,
    ...(config.Delay ? { Delay: config.Delay } : {}),
    FailureAction: config.FailureAction || defaults.failureAction,
    ...(config.Monitor ? { Monitor: config.Monitor } : {}),
    MaxFailureRatio: config.MaxFailureRatio ?? 0,
    Order: config.Order || defaults.order,
  };
}

export function endpointSpecDto(spec: EndpointSpec): object {
  const ports = spec.Ports ?? [];
  return {
    Mode: spec.Mode || "vip",
    ...(ports.length > 0 ? { Ports: ports.map(portDto) } : {}),
  };
}

export function portDto(port: PortConfig): object {
  return {
    ...(port.Name ? { Name: port.Name } : {}),
    Protocol: port.Protocol || "tcp",
    ...(port.TargetPort ? { TargetPort: port.TargetPort } : {}),
    ...(port.PublishedPort ? { PublishedPort: port.PublishedPort } : {}),
    PublishMode: port.PublishMode || "ingress",
  };
}

/** The spec with the defaults of fields that the user left out, for the query parameter `insertDefaults`. */
export function withDefaults(spec: ServiceSpec): ServiceSpec {
  const template = spec.TaskTemplate ?? {};
  const container = template.ContainerSpec;
  const { restart, stopGracePeriodNs } = SERVICE_DEFAULTS;
  return {
    ...spec,
    TaskTemplate: {
      ...template,
      ...(container === undefined
        ? {}
        : { ContainerSpec: { StopGracePeriod: stopGracePeriodNs, DNSConfig: {}, ...container } }),
      Resources: template.Resources ?? {},
      RestartPolicy: {
        Condition: restart.condition,
        Delay: restart.delayNs,
        ...template.RestartPolicy,
      },
      Placement: template.Placement ?? {},
    },
    UpdateConfig: updateDefaults(spec.UpdateConfig),
    RollbackConfig: updateDefaults(spec.RollbackConfig),
  };
}

function updateDefaults(config: UpdateConfig | undefined): UpdateConfig {
  const { parallelism, failureAction, monitorNs, order } = SERVICE_DEFAULTS.update;
  if (config !== undefined) return { ...config, Monitor: config.Monitor || monitorNs };
  return {
    Parallelism: parallelism,
    FailureAction: failureAction,
    Monitor: monitorNs,
    MaxFailureRatio: 0,
    Order: order,
  };
}
