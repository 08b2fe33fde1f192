import { isIP } from "node:net";
import type { SwarmError } from "../base/errors.ts";
import { isId } from "../base/ids.ts";
import { mergeSwarmSpec } from "../control/core/swarm-spec.ts";
import { SWARM_SPEC_SHAPE } from "../model/api/api-shapes.ts";
import { BOOL, STRING, STRINGS, struct, UINT32 } from "../model/api/shape.ts";
import type { Fields } from "../model/api/untrusted.ts";
import { badRequest, badRequestAs500 } from "../model/api/validate-errors.ts";
import {
  DEFAULT_CLUSTER_PORT,
  DEFAULT_DATA_PATH_PORT,
  DEFAULT_SUBNET_SIZE,
  DEFAULT_SWARM_SPEC,
} from "../model/service/defaults.ts";
import { ENCRYPTED_PORT } from "../model/state/overlay.ts";
import type { Availability } from "../model/state/rows.ts";
import { normalizeSwarmSpec, validateSwarmSpec } from "../model/validation/cluster.ts";
import { decodeJson } from "../model/validation/decode.ts";
import type { InitRequest, JoinRequest } from "./ports.ts";

/**
 * Reads the bodies of `POST /swarm/init` and `POST /swarm/join` in two steps, as Docker does: `decode…`
 * checks the JSON types, and `read…` checks the values and fills in defaults.
 */

const MIN_DATA_PATH_PORT = 1_024;
const MAX_DATA_PATH_PORT = 49_151;
const MAX_SUBNET_SIZE = 32;
const AVAILABILITIES: readonly Availability[] = ["active", "pause", "drain"];

const ADDRESSES = {
  ListenAddr: STRING,
  AdvertiseAddr: STRING,
  DataPathAddr: STRING,
  Availability: STRING,
  FromSwarm: STRING,
};
const INIT_REQUEST_SHAPE = struct("swarm.InitRequest", {
  ...ADDRESSES,
  DataPathPort: UINT32,
  DefaultAddrPool: STRINGS,
  SubnetSize: UINT32,
  ForceNewCluster: BOOL,
  AutoLockManagers: BOOL,
  Unencrypted: BOOL,
  Spec: SWARM_SPEC_SHAPE,
});
const JOIN_REQUEST_SHAPE = struct("swarm.JoinRequest", {
  ...ADDRESSES,
  RemoteAddrs: STRINGS,
  JoinToken: STRING,
});

function text(body: Fields, name: string): string {
  return String(body[name] ?? "");
}

function count(body: Fields, name: string): number {
  return Number(body[name] ?? 0);
}

function texts(body: Fields, name: string): readonly string[] {
  const value = body[name];
  return Array.isArray(value) ? value : [];
}

/** Checks the types of a SwarmInitRequest, before everything else. The spec is read later. */
export function decodeInitRequest(value: unknown): Fields {
  return (decodeJson(INIT_REQUEST_SHAPE, value) ?? {}) as Fields;
}

export function decodeJoinRequest(value: unknown): Fields {
  return (decodeJson(JOIN_REQUEST_SHAPE, value) ?? {}) as Fields;
}

/** Refuses an empty address, with Docker's text. */
function address(field: string, value: string): string {
  if (value === "") throw badRequest(`invalid ${field} "": invalid empty address`);
  return value;
}

/** The node's availability. `refuse` makes the error, because Docker's status differs for init and join. */
function availability(body: Fields, refuse: (text: string) => SwarmError): Availability {
  const value = text(body, "Availability").toLowerCase();
  if (value === "") return "active";
  const known = AVAILABILITIES.find(candidate => candidate === value);
  if (known === undefined) throw refuse(`invalid Availability: "${value}"`);
  return known;
}

/** The id of the Docker swarm that the cluster takes over, if the request names one. */
function fromSwarm(body: Fields): Pick<InitRequest, "fromSwarm"> {
  const id = text(body, "FromSwarm");
  if (id !== "" && !isId(id))
    throw badRequest(`invalid FromSwarm "${id}": it must be the id of a swarm`);
  return id === "" ? {} : { fromSwarm: id };
}

/** Checks a SwarmInitRequest, with Docker's order and texts, and completes its spec. */
export function readInitRequest(body: Fields): InitRequest {
  const listenAddr = address("ListenAddr", text(body, "ListenAddr"));
  const spec = mergeSwarmSpec(DEFAULT_SWARM_SPEC, normalizeSwarmSpec(body["Spec"]));
  const pool = texts(body, "DefaultAddrPool");
  const subnetSize = count(body, "SubnetSize") || DEFAULT_SUBNET_SIZE;
  checkPool(pool, subnetSize);
  const dataPathPort = count(body, "DataPathPort") || DEFAULT_DATA_PATH_PORT;
  if (dataPathPort < MIN_DATA_PATH_PORT || dataPathPort > MAX_DATA_PATH_PORT) {
    const range = `${MIN_DATA_PATH_PORT}-${MAX_DATA_PATH_PORT}`;
    throw badRequestAs500(
      `Datapath port number is not in valid range (${range}) : ${dataPathPort}`,
    );
  }
  if (dataPathPort === ENCRYPTED_PORT) {
    throw badRequest(
      `data path port ${dataPathPort} is reserved for encrypted networks: choose another one, such as 4791`,
    );
  }
  validateSwarmSpec(spec);
  const autoLock = body["AutoLockManagers"] === true || spec.EncryptionConfig.AutoLockManagers;
  return {
    listenAddr,
    advertiseAddr: text(body, "AdvertiseAddr"),
    dataPathAddr: text(body, "DataPathAddr"),
    dataPathPort,
    defaultAddrPool: pool,
    subnetSize,
    forceNewCluster: body["ForceNewCluster"] === true,
    autoLockManagers: autoLock,
    ...(body["Unencrypted"] === true && { isUnencrypted: true }),
    availability: availability(body, badRequestAs500),
    spec: { ...spec, EncryptionConfig: { AutoLockManagers: autoLock } },
    ...fromSwarm(body),
  };
}

function checkPool(pool: readonly string[], subnetSize: number): void {
  if (subnetSize > MAX_SUBNET_SIZE) {
    throw badRequestAs500(`subnet size is out of range: ${subnetSize}`);
  }
  for (const cidr of pool) {
    const [ip = "", prefix = ""] = cidr.split("/");
    const bits = isIP(ip) === 6 ? 128 : 32;
    const ok = isIP(ip) !== 0 && /^\d{1,3}$/.test(prefix) && Number(prefix) <= bits;
    if (!ok) throw badRequestAs500(`invalid base pool ${cidr}: invalid CIDR address: ${cidr}`);
    if (subnetSize < Number(prefix)) {
      throw badRequestAs500(
        `invalid CIDR: "${cidr}". Subnet size is too small for pool: ${subnetSize}`,
      );
    }
  }
}

/** Checks a SwarmJoinRequest. Adds the cluster port to remote addresses without a port. */
export function readJoinRequest(body: Fields): JoinRequest {
  const listenAddr = address("ListenAddr", text(body, "ListenAddr"));
  const remoteAddrs = texts(body, "RemoteAddrs");
  if (remoteAddrs.length === 0) throw badRequest("at least 1 RemoteAddr is required to join");
  return {
    listenAddr,
    advertiseAddr: text(body, "AdvertiseAddr"),
    dataPathAddr: text(body, "DataPathAddr"),
    remoteAddrs: remoteAddrs.map(addr => withPort(address("remoteAddr", addr))),
    joinToken: text(body, "JoinToken"),
    availability: availability(body, badRequest),
    ...fromSwarm(body),
  };
}

function withPort(addr: string): string {
  if (isIP(addr) === 6) return `[${addr}]:${DEFAULT_CLUSTER_PORT}`;
  return /:\d+$/.test(addr) ? addr : `${addr}:${DEFAULT_CLUSTER_PORT}`;
}
