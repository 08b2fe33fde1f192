import { PORT_MAX } from "../../base/units.ts";
import { PORT_PROTOCOL } from "../api/api-shapes.ts";
import * as json from "../api/decoders.ts";
import type { GenericResourceSpec } from "../api/service-spec.ts";
import { boundedText, countOf, fieldsOf, textMapOf } from "../api/untrusted.ts";
import { previousAbilitiesIn } from "../previous-release/abilities.ts";
import { decodeDiskHolders } from "../state/disk-holders.ts";
import { PROBED } from "../state/host-faults.ts";
import { MAX_HOST_NETWORKS } from "../state/host-networks.ts";
import { MESH_LAGGING_MAX } from "../state/mesh.ts";
import { decodePoolUse } from "../state/pool-use.ts";
import {
  type MeshKey,
  type NodeDescription,
  type OverlayCapability,
  SITE_FAULTS,
  type TaskStatus,
} from "../state/rows.ts";
import { STRAY_CONTAINERS } from "../state/stray-containers.ts";
import type { TaskState } from "../state/task-state.ts";
import { minorOf } from "../state/versions.ts";
import { canonicalIp, parseCidr, parseIp } from "../text/ip.ts";

/**
 * Decodes a node's report about itself and its tasks; state/rows.ts explains the fields. A node may be
 * compromised, so nothing here throws: long values are cut, and invalid ones become empty or are left out.
 *
 * The dispatcher uses this for new reports. The API uses it for stored rows, because the first versions of
 * swarmd stored malformed parts.
 */

/** The largest process id and exit code on any platform. */
const UINT32_MAX = 2 ** 32 - 1;
const ID_MAX_BYTES = 256;
const CERTIFICATE_MAX_BYTES = 16 * 1024;
/** The WireGuard key of a node: 32 bytes in base64. */
const WIREGUARD_KEY = /^[A-Za-z0-9+/]{43}=$/;
/** While the WireGuard keys are rotated, a node has the new key and the one before it. */
const MAX_MESH_KEYS = 2;
/** Limits a node's addresses, because they are sent to every other node. */
const MAX_OWN_ADDRS = 32;
/** Limit of a node's labels, plugins and generic resources, and of a task's ports. */
const MAX_ITEMS = 10_000;
/** The most listening ports in a status. The lowest ones are kept. */
export const LISTENING_MAX = 100;

const id = json.text(ID_MAX_BYTES);
const optionalText = json.optional(json.text(), json.isString);
const port = json.where(json.count(PORT_MAX), number => number > 0);

const decodePort = json.object({
  Protocol: json.required(json.oneOf(PORT_PROTOCOL.values)),
  TargetPort: json.required(port),
  PublishedPort: json.count(PORT_MAX),
  PublishMode: () => "host" as const,
});

const decodeStatus = json.object({
  timestampMs: json.time,
  message: json.text(),
  err: json.text(),
  containerId: id,
  pid: json.count(UINT32_MAX),
  exitCode: exitCodeOf,
  ports: json.list(MAX_ITEMS, decodePort),
  health: json.oneOf(["unhealthy", "notReady"]),
  isAwaitingSites: json.flag,
  hasExited: json.flag,
  isStoppedByHand: json.flag,
  isDiskFull: json.strictBoolean,
  isInterrupted: json.flag,
  hasFailedInit: json.flag,
  wasStarting: json.flag,
  hookFailure: json.optional(json.text()),
  listening: json.nonEmpty(json.list(LISTENING_MAX, port)),
} satisfies json.FieldsOf<Omit<TaskStatus, "state">>);

export function readTaskStatus(state: TaskState, value: unknown): TaskStatus {
  return { state, ...decodeStatus(value) };
}

const positive = json.where(json.count(), number => number > 0);
const name = json.required(json.nonEmpty(json.text()));
const cidr = json.where(json.text(), text => parseCidr(text) !== null);
const address = json.where(json.text(), text => parseIp(text) !== null);
const publicKey = json.where(json.text(), text => WIREGUARD_KEY.test(text));

const decodeMeshKey = json.object({
  generation: json.required(positive),
  publicKey: json.required(publicKey),
} satisfies json.FieldsOf<MeshKey>);

/** Drops a malformed address or key, because other nodes use them in commands. */
const decodeOverlay = json.object({
  addr: value => address(value) ?? "",
  publicKey: value => publicKey(value) ?? "",
  translated: json.flag,
  ownAddrs: json.optional(
    json.list(MAX_OWN_ADDRS, item => canonicalIp(boundedText(item))),
    Array.isArray,
  ),
  ipv6: json.flag,
  meshProblem: json.nonEmpty(json.text()),
  changesKeys: json.flag,
  meshKeys: json.nonEmpty(json.list(MAX_MESH_KEYS, decodeMeshKey)),
  lagging: json.nonEmpty(json.list(MESH_LAGGING_MAX, id)),
  problem: json.text(),
} satisfies json.FieldsOf<OverlayCapability>);

const decodeDescription = json.object({
  version: json.where(id, text => minorOf(text) !== null),
  hostname: json.text(),
  architecture: json.text(),
  os: json.text(),
  resources: json.object({
    nanoCpus: json.count(),
    memoryBytes: json.count(),
    generic: json.list(MAX_ITEMS, genericResourceOf),
  }),
  engineVersion: json.text(),
  engineLabels: json.textMap(MAX_ITEMS),
  plugins: json.list(MAX_ITEMS, json.object({ type: name, name })),
  networks: json.optional(json.list(MAX_HOST_NETWORKS, cidr)),
  globalVolumeDrivers: json.nonEmpty(json.names(MAX_ITEMS)),
  missing: json.optional(json.names(MAX_ITEMS), Array.isArray),
  edge: optionalText,
  apiAddr: optionalText,
  listenAddr: optionalText,
  httpAddr: optionalText,
  certificatePem: json.optional(json.text(CERTIFICATE_MAX_BYTES), json.isString),
  isEngineLost: json.flag,
  isStopping: json.flag,
  lacksHttp2: json.flag,
  needsReboot: json.flag,
  usesNftables: json.flag,
  standbyLack: optionalText,
  pruneFault: optionalText,
  machine: json.optional(id, json.isString),
  failedProbes: failedProbesOf,
  siteFaults: siteFaultsOf,
  overlay: json.optional(decodeOverlay, value => typeof value === "object" && value !== null),
  disk: diskOf,
  diskHolders: json.nonEmpty(decodeDiskHolders),
  roomRequest: positive,
  pool: json.optional(decodePoolUse),
  ...STRAY_CONTAINERS,
} satisfies json.FieldsOf<NodeDescription>);

export function readNodeDescription(value: unknown): NodeDescription {
  return { ...decodeDescription(value), ...previousAbilitiesIn(fieldsOf(value)) };
}

/** On some platforms, the exit code is negative if a process could not be started. */
function exitCodeOf(value: unknown): number {
  return typeof value === "number" && value < 0
    ? -countOf(-value, UINT32_MAX)
    : countOf(value, UINT32_MAX);
}

function genericResourceOf(value: unknown): GenericResourceSpec | null {
  const { NamedResourceSpec, DiscreteResourceSpec } = fieldsOf(value);
  const named = fieldsOf(NamedResourceSpec);
  const discrete = fieldsOf(DiscreteResourceSpec);
  const Kind = boundedText(named["Kind"] ?? discrete["Kind"]);
  if (Kind === "") return null;
  return NamedResourceSpec === undefined
    ? { DiscreteResourceSpec: { Kind, Value: countOf(discrete["Value"]) } }
    : { NamedResourceSpec: { Kind, Value: boundedText(named["Value"]) } };
}

function failedProbesOf(value: unknown): NodeDescription["failedProbes"] {
  const fields = fieldsOf(value);
  const failed = PROBED.filter(probe => typeof fields[probe] === "string");
  if (failed.length === 0) return undefined;
  return Object.fromEntries(failed.map(probe => [probe, boundedText(fields[probe])]));
}

function siteFaultsOf(value: unknown): NodeDescription["siteFaults"] {
  const faults = Object.entries(textMapOf(value, MAX_ITEMS)).flatMap(([site, text]) => {
    const fault = SITE_FAULTS.find(known => known === text);
    return fault === undefined ? [] : [[site, fault] as const];
  });
  return faults.length === 0 ? undefined : Object.fromEntries(faults);
}

function diskOf(value: unknown): NodeDescription["disk"] {
  const fields = fieldsOf(value);
  const [totalBytes, totalInodes] = [countOf(fields["totalBytes"]), countOf(fields["totalInodes"])];
  const freeBytes = Math.min(totalBytes, countOf(fields["freeBytes"]));
  const freeInodes = Math.min(totalInodes, countOf(fields["freeInodes"]));
  return totalBytes === 0 ? undefined : { totalBytes, freeBytes, totalInodes, freeInodes };
}
