import type { ServiceAnswer } from "./api.ts";
import { GENERATION_LABEL } from "./core/container-log.ts";
import { LEDGER_MODES, SERVICE_MODES, type ServiceShape } from "./core/history.ts";

/** Converts between the run's objects and those of the API. */

/** This label contains the value of the last write. */
export const WRITE_LABEL = "chaos.write";
const MODE_LABEL = "chaos.mode";

const NS_PER_MS = 1_000_000;
const RESTART_DELAY_MS = 500;
const STOP_GRACE_MS = 5_000;
const MONITOR_MS = 500;
/** Runs for a while and then fails. */
const MORTAL = ["sh", "-c", "trap 'exit 0' TERM; sleep 25 & wait $!; exit 3"];

const SCHEDULE = "*/10 * * * * *";
export const UDP_PORT = 19_000;
const DATAGRAM_PORT = { Protocol: "udp", TargetPort: 9_000, PublishedPort: UDP_PORT };
/** The image has no program that answers datagrams, so the container uses the host's Perl. */
const HOST_FILES = { Type: "bind", Source: "/", Target: "/host", ReadOnly: true };
const ECHO_SOURCE = `
use IO::Socket::INET;
$SIG{TERM} = sub { exit 0 };
$s = IO::Socket::INET->new(LocalPort => 9000, Proto => "udp") or die;
while (1) { $from = $s->recv($data, 99); $s->send($data, 0, $from) if $from }`;
const ECHO = ["chroot", "/host", "perl", "-e", ECHO_SOURCE];

export const LEDGER_VOLUME = "ledger";
export const LEDGER_FILE = "lines";
/** Writes a line each second, and one when it is stopped, which only the last copy of a move has. */
const LEDGER_SOURCE = `
write() {
  n=$((n + 1))
  echo "$TASK $n" >> /data/${LEDGER_FILE} && echo "$TASK $n" >> /receipts/${LEDGER_FILE}
}
trap 'write; exit 0' TERM
while write; do sleep 1 & wait $!; done`;

export function serviceSpec(name: string, value: string, shape: ServiceShape): object {
  const { mode, image, order, restart, workersOnly } = shape;
  return {
    Name: name,
    Labels: {
      [WRITE_LABEL]: value,
      [MODE_LABEL]: mode,
      ...(mode === "stateful" ? { "swarmd.stateful": "true" } : {}),
      ...(mode === "kept" ? { "swarmd.data": "keep" } : {}),
      ...(mode === "scheduled" ? { "swarmd.cron": SCHEDULE } : {}),
    },
    TaskTemplate: {
      ContainerSpec: {
        Image: image,
        Labels: { [GENERATION_LABEL]: String(shape.generation) },
        StopGracePeriod: STOP_GRACE_MS * NS_PER_MS,
        ...(mode === "mortal" ? { Command: MORTAL } : {}),
        ...(mode === "scheduled" ? { Command: ["sleep", "1"] } : {}),
        ...(mode === "datagrams" ? { Command: ECHO, Mounts: [HOST_FILES] } : {}),
        ...(mode === "stateful" ? { Mounts: [volumeOf(name)] } : {}),
        ...(LEDGER_MODES.includes(mode) ? ledgerWriter(shape) : {}),
        ...(shape.secretId === "" ? {} : { Secrets: [secretReference(shape)] }),
      },
      RestartPolicy: { Condition: restart, Delay: RESTART_DELAY_MS * NS_PER_MS },
      ...(workersOnly ? { Placement: { Constraints: ["node.role==worker"] } } : {}),
    },
    Mode: modeOf(shape),
    ...(mode === "datagrams" ? { EndpointSpec: { Ports: [DATAGRAM_PORT] } } : {}),
    ...(mode === "scheduled" ? {} : { UpdateConfig: updateConfig(order) }),
  };
}

function updateConfig(order: ServiceShape["order"]): object {
  return {
    Parallelism: 1,
    Monitor: MONITOR_MS * NS_PER_MS,
    FailureAction: "continue",
    Order: order,
  };
}

function modeOf({ mode, replicas }: ServiceShape): object {
  if (mode === "global") return { Global: {} };
  if (mode === "scheduled") return { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
  return { Replicated: { Replicas: replicas } };
}

/** A volume on a node's disk, which ties the replica to that node. */
function volumeOf(service: string): object {
  return { Type: "volume", Source: `${service}-{{.Task.Slot}}`, Target: "/data" };
}

function ledgerWriter({ receiptsDir }: ServiceShape): object {
  return {
    Command: ["sh", "-c", LEDGER_SOURCE],
    Env: ["TASK={{.Task.ID}}"],
    Mounts: [
      { Type: "volume", Source: LEDGER_VOLUME, Target: "/data" },
      { Type: "bind", Source: receiptsDir, Target: "/receipts" },
    ],
  };
}

function secretReference({ secretId, secretName }: ServiceShape): object {
  const file = { Name: secretName, UID: "0", GID: "0", Mode: 0o444 };
  return { SecretID: secretId, SecretName: secretName, File: file };
}

/** The parts of a service that must equal the written ones, in the order of `expectedShape`. */
export function shapeSeen(service: ServiceAnswer): string {
  const { Image, Labels } = service.Spec.TaskTemplate.ContainerSpec;
  const replicas = service.Spec.Mode.Replicated?.Replicas ?? 0;
  const generation = Labels?.[GENERATION_LABEL] ?? "none";
  return `${Image}, generation ${generation}, ${replicas} replicas`;
}

export function shapeExpected({ image, generation, replicas }: ServiceShape): string {
  return `${image}, generation ${generation}, ${replicas} replicas`;
}

export function modeSeen(service: ServiceAnswer): ServiceShape["mode"] {
  const mode = service.Spec.Labels?.[MODE_LABEL];
  return SERVICE_MODES.find(one => one === mode) ?? "replicated";
}
