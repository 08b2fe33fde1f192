import { PORT_MAX } from "../../base/units.ts";
import { PORT_PROTOCOL } from "../api/api-shapes.ts";
import type { GenericResourceSpec, PortConfig } from "../api/service-spec.ts";
import {
  boundedText,
  countOf,
  type Fields,
  fieldsOf,
  itemsOf,
  textMapOf,
  timeOf,
} from "../api/untrusted.ts";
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
import { decodeStrayContainers } from "../state/stray-containers.ts";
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

export function readTaskStatus(state: TaskState, value: unknown): TaskStatus {
  const fields = fieldsOf(value);
  const listening = itemsOf(
    fields["listening"],
    LISTENING_MAX,
    port => countOf(port, PORT_MAX) || null,
  );
  return {
    state,
    timestampMs: timeOf(fields["timestampMs"]),
    message: boundedText(fields["message"]),
    err: boundedText(fields["err"]),
    containerId: boundedText(fields["containerId"], ID_MAX_BYTES),
    pid: countOf(fields["pid"], UINT32_MAX),
    exitCode: exitCodeOf(fields["exitCode"]),
    ports: itemsOf(fields["ports"], MAX_ITEMS, portOf),
    ...(fields["health"] === "unhealthy" && { health: "unhealthy" }),
    ...(fields["health"] === "notReady" && { health: "notReady" }),
    ...(fields["isAwaitingSites"] === true && { isAwaitingSites: true }),
    ...(fields["hasExited"] === true && { hasExited: true }),
    ...(typeof fields["isDiskFull"] === "boolean" && { isDiskFull: fields["isDiskFull"] }),
    ...(fields["isInterrupted"] === true && { isInterrupted: true }),
    ...(fields["hasFailedInit"] === true && { hasFailedInit: true }),
    ...(fields["wasStarting"] === true && { wasStarting: true }),
    ...(fields["hookFailure"] !== undefined && { hookFailure: boundedText(fields["hookFailure"]) }),
    ...(listening.length > 0 && { listening }),
  };
}

/** On some platforms, the exit code is negative if a process could not be started. */
function exitCodeOf(value: unknown): number {
  return typeof value === "number" && value < 0
    ? -countOf(-value, UINT32_MAX)
    : countOf(value, UINT32_MAX);
}

function portOf(value: unknown): PortConfig | null {
  const fields = fieldsOf(value);
  const Protocol = PORT_PROTOCOL.values.find(protocol => protocol === fields["Protocol"]);
  const TargetPort = countOf(fields["TargetPort"], PORT_MAX);
  if (Protocol === undefined || TargetPort === 0) return null;
  const PublishedPort = countOf(fields["PublishedPort"], PORT_MAX);
  return { Protocol, TargetPort, PublishedPort, PublishMode: "host" };
}

export function readNodeDescription(value: unknown): NodeDescription {
  const fields = fieldsOf(value);
  const resources = fieldsOf(fields["resources"]);
  const version = boundedText(fields["version"], ID_MAX_BYTES);
  return {
    ...(minorOf(version) !== null && { version }),
    hostname: boundedText(fields["hostname"]),
    architecture: boundedText(fields["architecture"]),
    os: boundedText(fields["os"]),
    resources: {
      nanoCpus: countOf(resources["nanoCpus"]),
      memoryBytes: countOf(resources["memoryBytes"]),
      generic: itemsOf(resources["generic"], MAX_ITEMS, genericResourceOf),
    },
    engineVersion: boundedText(fields["engineVersion"]),
    engineLabels: textMapOf(fields["engineLabels"], MAX_ITEMS),
    plugins: itemsOf(fields["plugins"], MAX_ITEMS, pluginOf),
    ...networksOf(fields["networks"]),
    ...driversOf(fields["globalVolumeDrivers"]),
    ...previousAbilitiesIn(fields),
    ...(Array.isArray(fields["missing"]) && {
      missing: itemsOf(fields["missing"], MAX_ITEMS, item => boundedText(item) || null),
    }),
    ...(typeof fields["edge"] === "string" && { edge: boundedText(fields["edge"]) }),
    ...(typeof fields["apiAddr"] === "string" && { apiAddr: boundedText(fields["apiAddr"]) }),
    ...(typeof fields["listenAddr"] === "string" && {
      listenAddr: boundedText(fields["listenAddr"]),
    }),
    ...(typeof fields["httpAddr"] === "string" && { httpAddr: boundedText(fields["httpAddr"]) }),
    ...(typeof fields["certificatePem"] === "string" && {
      certificatePem: boundedText(fields["certificatePem"], CERTIFICATE_MAX_BYTES),
    }),
    ...(fields["isEngineLost"] === true && { isEngineLost: true }),
    ...(fields["isStopping"] === true && { isStopping: true }),
    ...(fields["lacksHttp2"] === true && { lacksHttp2: true }),
    ...(fields["needsReboot"] === true && { needsReboot: true }),
    ...(fields["usesNftables"] === true && { usesNftables: true }),
    ...(typeof fields["standbyLack"] === "string" && {
      standbyLack: boundedText(fields["standbyLack"]),
    }),
    ...(typeof fields["pruneFault"] === "string" && {
      pruneFault: boundedText(fields["pruneFault"]),
    }),
    ...(typeof fields["machine"] === "string" && {
      machine: boundedText(fields["machine"], ID_MAX_BYTES),
    }),
    ...failedProbesOf(fields["failedProbes"]),
    ...siteFaultsOf(fields["siteFaults"]),
    ...overlayOf(fields["overlay"]),
    ...diskOf(fields["disk"]),
    ...decodeDiskHolders(fields["diskHolders"]),
    ...(countOf(fields["roomRequest"]) > 0 && { roomRequest: countOf(fields["roomRequest"]) }),
    ...decodePoolUse(fields["pool"]),
    ...decodeStrayContainers(fields),
  };
}

function failedProbesOf(value: unknown): Pick<NodeDescription, "failedProbes"> {
  const fields = fieldsOf(value);
  const names = PROBED.filter(name => typeof fields[name] === "string");
  if (names.length === 0) return {};
  return { failedProbes: Object.fromEntries(names.map(name => [name, boundedText(fields[name])])) };
}

function diskOf(value: unknown): Pick<NodeDescription, "disk"> {
  const fields = fieldsOf(value);
  const [totalBytes, totalInodes] = [countOf(fields["totalBytes"]), countOf(fields["totalInodes"])];
  const freeBytes = Math.min(totalBytes, countOf(fields["freeBytes"]));
  const freeInodes = Math.min(totalInodes, countOf(fields["freeInodes"]));
  return totalBytes === 0 ? {} : { disk: { totalBytes, freeBytes, totalInodes, freeInodes } };
}

function siteFaultsOf(value: unknown): Pick<NodeDescription, "siteFaults"> {
  const faults = Object.entries(textMapOf(value, MAX_ITEMS)).flatMap(([site, text]) => {
    const fault = SITE_FAULTS.find(known => known === text);
    return fault === undefined ? [] : [[site, fault] as const];
  });
  return faults.length === 0 ? {} : { siteFaults: Object.fromEntries(faults) };
}

function networksOf(value: unknown): { readonly networks?: readonly string[] } {
  if (value === undefined) return {};
  const cidrs = itemsOf(value, MAX_HOST_NETWORKS, item =>
    parseCidr(boundedText(item)) === null ? null : boundedText(item),
  );
  return { networks: cidrs };
}

function driversOf(value: unknown): Pick<NodeDescription, "globalVolumeDrivers"> {
  const drivers = itemsOf(value, MAX_ITEMS, item => boundedText(item) || null);
  return drivers.length === 0 ? {} : { globalVolumeDrivers: drivers };
}

function pluginOf(value: unknown): NodeDescription["plugins"][number] | null {
  const fields = fieldsOf(value);
  const [type, name] = [boundedText(fields["type"]), boundedText(fields["name"])];
  return type === "" || name === "" ? null : { type, name };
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

/** Decodes the overlay part. Drops a malformed address or key, because other nodes use them in commands. */
function overlayOf(value: unknown): { readonly overlay?: OverlayCapability } {
  if (typeof value !== "object" || value === null) return {};
  const fields = fieldsOf(value);
  const addr = boundedText(fields["addr"]);
  const publicKey = boundedText(fields["publicKey"]);
  return {
    overlay: {
      addr: parseIp(addr) === null ? "" : addr,
      publicKey: WIREGUARD_KEY.test(publicKey) ? publicKey : "",
      ...(fields["translated"] === true && { translated: true }),
      ...(Array.isArray(fields["ownAddrs"]) && {
        ownAddrs: itemsOf(fields["ownAddrs"], MAX_OWN_ADDRS, item =>
          canonicalIp(boundedText(item)),
        ),
      }),
      ...(fields["ipv6"] === true && { ipv6: true }),
      ...meshOf(fields),
      problem: boundedText(fields["problem"]),
    },
  };
}

/** Decodes how far the node is with the rotation of its WireGuard keys. */
function meshOf(fields: Fields): Partial<OverlayCapability> {
  const meshProblem = boundedText(fields["meshProblem"]);
  const meshKeys = itemsOf(fields["meshKeys"], MAX_MESH_KEYS, meshKeyOf);
  const lagging = itemsOf(fields["lagging"], MESH_LAGGING_MAX, id => boundedText(id, ID_MAX_BYTES));
  return {
    ...(meshProblem !== "" && { meshProblem }),
    ...(fields["changesKeys"] === true && { changesKeys: true }),
    ...(meshKeys.length > 0 && { meshKeys }),
    ...(lagging.length > 0 && { lagging }),
  };
}

function meshKeyOf(value: unknown): MeshKey | null {
  const fields = fieldsOf(value);
  const generation = countOf(fields["generation"]);
  const publicKey = boundedText(fields["publicKey"]);
  return generation > 0 && WIREGUARD_KEY.test(publicKey) ? { generation, publicKey } : null;
}
