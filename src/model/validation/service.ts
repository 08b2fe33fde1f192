import { type ErrorDetails, SwarmError } from "../../base/errors.ts";
import { goQuote } from "../../base/go-text.ts";
import { compareText } from "../../base/text.ts";
import { PORT_MAX } from "../../base/units.ts";
import {
  FAILURE_ACTION,
  MOUNT_PROPAGATION,
  MOUNT_TYPE,
  PORT_PROTOCOL,
  RESOLUTION_MODE,
  RESTART_CONDITION,
  SERVICE_SPEC_SHAPE,
  UPDATE_ORDER,
} from "../api/api-shapes.ts";
import type {
  ContainerSpec,
  EndpointSpec,
  FileTarget,
  Mount,
  NamedSpec,
  PortConfig,
  ServiceMode,
  ServiceSpec,
  UpdateConfig,
} from "../api/service-spec.ts";
import { isOneOf } from "../api/shape.ts";
import { badRequest, badRequestAs500, refusal } from "../api/validate-errors.ts";
import { validateDnsName } from "../api/validate-names.ts";
import { validateOptions, validateServiceLabels } from "../service/labels.ts";
import { CRON_LABEL } from "../service/options/schedule.ts";
import { readService } from "../service/read-service.ts";
import { checkSpecLimits } from "../service/spec-limits.ts";
import { decodeJson } from "./decode.ts";
import { validateTaskSpec } from "./task.ts";
import { validateTemplates } from "./templates.ts";

/**
 * Reads a ServiceSpec from parsed JSON as moby does before it calls its control API
 * (daemon/cluster/convert). Checks types, enumerations and that there is only one mode. Leaves out
 * unknown fields. Fills in the defaults of mode, mount type, port protocol and publish mode. Throws
 * invalid_argument.
 */
export function normalizeServiceSpec(input: unknown): NamedSpec {
  const spec = decodeJson(SERVICE_SPEC_SHAPE, input) ?? {};
  checkSwap(spec);
  checkRuntime(spec);
  const container = normalizeContainer(spec.TaskTemplate?.ContainerSpec ?? {});
  checkRestartCondition(spec);
  checkUpdateConfig(spec.UpdateConfig);
  checkUpdateConfig(spec.RollbackConfig);
  const endpoint = spec.EndpointSpec;
  return {
    ...spec,
    Name: spec.Name ?? "",
    TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: container },
    ...(endpoint === undefined ? {} : { EndpointSpec: normalizeEndpoint(endpoint) }),
    Mode: normalizeMode(spec),
  };
}

function checkSwap({ TaskTemplate: task }: ServiceSpec): void {
  const limited = (task?.Resources?.Limits?.MemoryBytes ?? 0) !== 0;
  if (task?.Resources?.SwapBytes !== undefined && !limited) {
    throw badRequest("memory swap provided, but no memory-limit was set");
  }
}

function checkRuntime({ TaskTemplate: task }: ServiceSpec): void {
  const runtime = task?.Runtime ?? "";
  if (runtime === "plugin" && task?.PluginSpec !== undefined) {
    throw badRequestAs500('runtime type "plugin" only supported in experimental');
  }
  if (runtime !== "" && runtime !== "container" && runtime !== "plugin") {
    throw badRequest("unsupported runtime");
  }
  if (runtime === "plugin" || task?.ContainerSpec === undefined) {
    throw badRequest("mismatched Runtime and *Spec fields");
  }
}

function normalizeContainer(container: ContainerSpec): ContainerSpec {
  checkCredentialSpec(container);
  for (const { File: file, Runtime: runtime } of container.Configs ?? []) {
    if (file === undefined && runtime === undefined) {
      throw badRequest("invalid Config: either File or Runtime should be set");
    }
    if (file !== undefined && runtime !== undefined) {
      throw badRequest("invalid Config: cannot specify both File and Runtime");
    }
  }
  const { Mounts: mounts, Secrets: secrets, Configs: configs } = container;
  return {
    ...container,
    ...(mounts === undefined ? {} : { Mounts: mounts.map(normalizeMount) }),
    ...(secrets === undefined ? {} : { Secrets: inOrder(secrets, ref => ref.SecretName) }),
    ...(configs === undefined ? {} : { Configs: inOrder(configs, ref => ref.ConfigName) }),
  };
}

/**
 * Sorts references to secrets or configs by name, and then by file. A file that is named like its secret
 * comes first. The order has no meaning, but the docker command line sends a different one each time, which
 * would restart the tasks.
 */
function inOrder<R extends { readonly File?: FileTarget }>(
  refs: readonly R[],
  nameOf: (ref: R) => string | undefined,
): readonly R[] {
  const keyOf = (ref: R): readonly string[] => {
    const name = nameOf(ref) ?? "";
    const file = ref.File?.Name ?? "";
    return [name, file === name ? "" : file];
  };
  return refs
    .map(ref => ({ ref, key: keyOf(ref) }))
    .sort((a, b) => compareText(a.key[0], b.key[0]) || compareText(a.key[1], b.key[1]))
    .map(({ ref }) => ref);
}

function checkCredentialSpec({ Privileges: privileges }: ContainerSpec): void {
  const spec = privileges?.CredentialSpec;
  if (spec === undefined) return;
  const given = [
    ["config", spec.Config],
    ["file", spec.File],
    ["registry", spec.Registry],
  ]
    .filter(([, value]) => (value ?? "") !== "")
    .map(([name]) => `"${name}"`);
  const prefix = "invalid CredentialSpec: ";
  if (given.length === 0) {
    throw badRequest(
      `${prefix}must either provide "file", "registry", or "config" for credential spec`,
    );
  }
  if (given.length > 1) {
    const [last] = given.slice(-1);
    const rest = given.slice(0, -1).join(", ");
    const comma = given.length > 2 ? "," : "";
    throw badRequest(`${prefix}cannot specify both ${rest}${comma} and ${last} credential specs`);
  }
}

/** A mount without a type is a bind mount (SwarmKit's zero value). */
function normalizeMount(mount: Mount): Mount {
  const given: string = mount.Type ?? "";
  const type = MOUNT_TYPE.values.find(candidate => candidate === (given.toLowerCase() || "bind"));
  if (type === undefined) throw badRequest(`invalid MountType: ${goQuote(given)}`);
  const propagation = mount.BindOptions?.Propagation ?? "";
  if (!isOneOf(MOUNT_PROPAGATION, propagation.toLowerCase())) {
    throw badRequest(`invalid MountPropagation: ${goQuote(propagation)}`);
  }
  return { ...mount, Type: type };
}

function checkRestartCondition({ TaskTemplate: task }: ServiceSpec): void {
  const condition = task?.RestartPolicy?.Condition ?? "";
  if (!isOneOf(RESTART_CONDITION, condition)) {
    throw badRequest(`invalid RestartCondition: ${goQuote(condition)}`);
  }
}

function checkUpdateConfig(config: UpdateConfig | undefined): void {
  const { FailureAction: action = "", Order: order = "" } = config ?? {};
  if (!isOneOf(FAILURE_ACTION, action)) {
    throw badRequest(`unrecognized update failure action ${action}`);
  }
  if (!isOneOf(UPDATE_ORDER, order)) throw badRequest(`unrecognized update order ${order}`);
}

function normalizeEndpoint(endpoint: EndpointSpec): EndpointSpec {
  const mode: string = endpoint.Mode ?? "";
  if (!isOneOf(RESOLUTION_MODE, mode)) {
    throw badRequest(`invalid resolution mode: ${goQuote(mode)}`);
  }
  const { Mode: _, ...rest } = endpoint;
  return {
    ...rest,
    Mode: mode === "dnsrr" ? "dnsrr" : "vip",
    ...(endpoint.Ports === undefined ? {} : { Ports: endpoint.Ports.map(normalizePort) }),
  };
}

/** As in moby, unknown values become the defaults tcp and ingress. */
function normalizePort(port: PortConfig): PortConfig {
  const protocol = (port.Protocol ?? "").toLowerCase();
  const host = (port.PublishMode ?? "").toLowerCase() === "host";
  return {
    ...port,
    Protocol: PORT_PROTOCOL.values.find(candidate => candidate === protocol) ?? "tcp",
    PublishMode: host ? "host" : "ingress",
  };
}

const MODES = ["Replicated", "Global", "ReplicatedJob", "GlobalJob"] as const;

/**
 * Returns the mode with its defaults. A service with a schedule becomes a job, unless the spec has
 * another mode or a number of replicas.
 */
function normalizeMode({ Mode: mode = {}, Labels: labels = {} }: ServiceSpec): ServiceMode {
  const given = MODES.filter(name => mode[name] !== undefined);
  if (given.length > 1) throw badRequest("must specify only one service mode");
  const [kind] = given;
  if (kind === "Global") return { Global: {} };
  if (kind === "GlobalJob") return { GlobalJob: {} };
  const replicas = mode.Replicated?.Replicas;
  const isJob =
    kind === "ReplicatedJob" || (labels[CRON_LABEL] !== undefined && replicas === undefined);
  if (!isJob) return { Replicated: { Replicas: replicas ?? 1 } };
  const concurrent = mode.ReplicatedJob?.MaxConcurrent ?? 1;
  const completions = mode.ReplicatedJob?.TotalCompletions ?? concurrent;
  return { ReplicatedJob: { MaxConcurrent: concurrent, TotalCompletions: completions } };
}

/** Limit of tasks of one service. */
const REPLICAS_MAX = 1_000_000;

/**
 * Checks a normalized ServiceSpec: first SwarmKit's rules, in its order and with its errors
 * (manager/controlapi), then those of swarmd. The caller checks references to other objects.
 * `present` is the spec before an update. Throws invalid_argument.
 */
export function validateServiceSpec(spec: ServiceSpec, present?: ServiceSpec): void {
  validateDnsName(spec.Name ?? "");
  validateTaskSpec(spec.TaskTemplate ?? {});
  validateTemplates(spec, present);
  validateMode(spec.Mode ?? {});
  if (readService(spec).isJob) {
    if (spec.UpdateConfig !== undefined) throw refusal("Jobs may not have an update config");
  } else {
    validateUpdateConfig("update", spec.UpdateConfig);
    validateUpdateConfig("rollback", spec.RollbackConfig);
  }
  validateEndpoint(spec.EndpointSpec ?? {});
  validateServiceLabels(spec.Labels);
  validateOptions(spec);
  checkSpecLimits(spec, present);
}

/** Swarm mode reads a count from this value on as a negative int64, and refuses it with that error. */
const NEGATIVE_FROM = 2 ** 63;

function validateMode(mode: ServiceMode): void {
  const counts = [
    ["Number of replicas must be non-negative", mode.Replicated?.Replicas],
    ["Maximum concurrent jobs must not be negative", mode.ReplicatedJob?.MaxConcurrent],
    ["Total completed jobs must not be negative", mode.ReplicatedJob?.TotalCompletions],
  ] as const;
  for (const [text, count = 0] of counts) {
    if (count < 0 || count >= NEGATIVE_FROM) throw refusal(text);
    if (count > REPLICAS_MAX) {
      throw refusal(`too many replicas: ${count}, at most ${REPLICAS_MAX} are allowed`);
    }
  }
}

/** Validates an update or rollback config. Swarm mode checks only the former. */
function validateUpdateConfig(what: "update" | "rollback", config: UpdateConfig | undefined): void {
  const { Delay: delay = 0, Monitor: monitor = 0, MaxFailureRatio: ratio = 0 } = config ?? {};
  if (delay < 0) throw refusal(`TaskSpec: ${what}-delay cannot be negative`);
  if (monitor < 0) throw refusal(`TaskSpec: ${what}-monitor cannot be negative`);
  if (ratio < 0 || ratio > 1) {
    throw refusal(`TaskSpec: ${what}-maxfailureratio cannot be less than 0 or bigger than 1`);
  }
}

function validateEndpoint(endpoint: EndpointSpec): void {
  const published = new Set<string>();
  for (const port of endpoint.Ports ?? []) {
    if (endpoint.Mode === "dnsrr" && port.PublishMode === "ingress") {
      throw refusal("EndpointSpec: port published with ingress mode can't be used with dnsrr mode");
    }
    validatePortNumber("published", port.PublishedPort ?? 0);
    validatePortNumber("target", port.TargetPort ?? 0);
    if ((port.PublishedPort ?? 0) === 0) continue;
    const key = `${port.PublishedPort}/${port.Protocol}`;
    if (published.has(key)) {
      throw refusal("EndpointSpec: duplicate published ports provided");
    }
    published.add(key);
  }
}

/** 0 means that there is no port number. */
function validatePortNumber(what: "published" | "target", port: number): void {
  if (port > PORT_MAX) {
    throw refusal(`EndpointSpec: invalid ${what} port ${port}: must be at most ${PORT_MAX}`);
  }
}

/**
 * Refuses changes that are impossible in an update (swarm mode answers 501). Both specs are
 * normalized.
 */
export function validateServiceUpdate(current: ServiceSpec, next: ServiceSpec): void {
  if (readService(current).mode !== readService(next).mode) {
    throw unimplemented("service mode change is not allowed", { refusal: "keeps-mode" });
  }
  if (current.Name !== next.Name) throw unimplemented("renaming services is not supported");
}

function unimplemented(message: string, details: ErrorDetails = {}): SwarmError {
  return new SwarmError("unimplemented", message, { ...details, rpc: "Unimplemented" });
}
