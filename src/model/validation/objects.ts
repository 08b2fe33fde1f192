import { SwarmError } from "../../base/errors.ts";
import { goQuote } from "../../base/go-text.ts";
import { CONFIG_SPEC_SHAPE, NETWORK_SPEC_SHAPE, SECRET_SPEC_SHAPE } from "../api/api-shapes.ts";
import type { Shape } from "../api/shape.ts";
import { badRequest, refusal } from "../api/validate-errors.ts";
import { validateDnsName, validateObjectName } from "../api/validate-names.ts";
import { validateLabelCount } from "../service/labels.ts";
import { MTU_MAX, MTU_MIN, MTU_OPTION, parseMtu } from "../state/overlay.ts";
import type { Config, Network, Secret } from "../state/rows.ts";
import { familyOf, networkContains, parseCidr, parseIp } from "../text/ip.ts";
import { decodeJson } from "./decode.ts";

/**
 * Secrets must be smaller than this, and configs smaller than the next limit (SwarmKit
 * api/validation/secrets.go, controlapi/config.go).
 */
export const SECRET_BYTES_END = 500 * 1024;
export const CONFIG_BYTES_END = 1000 * 1024;

/** Adds an empty name if there is none. The validation then refuses it. */
function withName<T extends { readonly Name?: string }>(
  shape: Shape<T>,
  input: unknown,
): T & { readonly Name: string } {
  const spec = decodeJson(shape, input);
  return { ...spec, Name: spec?.Name ?? "" } as T & { readonly Name: string };
}

/** Reads a SecretSpec from parsed JSON. Throws invalid_argument with Go's error. */
export function normalizeSecretSpec(input: unknown): Secret["spec"] {
  return withName(SECRET_SPEC_SHAPE, input);
}

/** Reads a ConfigSpec from parsed JSON. Throws invalid_argument with Go's error. */
export function normalizeConfigSpec(input: unknown): Config["spec"] {
  return withName(CONFIG_SPEC_SHAPE, input);
}

/** Reads a NetworkCreateRequest from parsed JSON. Throws invalid_argument with Go's error. */
export function normalizeNetworkSpec(input: unknown): Network["spec"] {
  return withName(NETWORK_SPEC_SHAPE, input);
}

/** Checks a new secret. A driver could provide its data, but swarmd has no drivers for secrets. */
export function validateSecretSpec(spec: Secret["spec"]): void {
  validateObjectName(spec.Name);
  validateLabelCount(spec.Labels);
  if (spec.Driver !== undefined) {
    const { Name: driver = "" } = spec.Driver;
    if (driver === "") throw refusal("secret driver must have a name");
    // Managers run no plugins, so every driver is unknown.
    const text = `plugin ${goQuote(driver)} not found`;
    throw new SwarmError("not_found", text, { rpc: "Unknown" });
  }
  validatePayload("secret", spec.Data, SECRET_BYTES_END);
}

/** Checks a new config. */
export function validateConfigSpec(spec: Config["spec"]): void {
  validateObjectName(spec.Name);
  validateLabelCount(spec.Labels);
  validatePayload("config", spec.Data, CONFIG_BYTES_END);
}

function validatePayload(kind: string, data: string | undefined, end: number): void {
  const { length } = Uint8Array.fromBase64(data ?? "");
  if (length < 1 || length >= end) {
    throw refusal(`${kind} data must be larger than 0 and less than ${end} bytes`);
  }
}

type NetworkSpec = Network["spec"];
type IpamConfig = NonNullable<NonNullable<NetworkSpec["IPAM"]>["Config"]>[number];

/** The drivers for networks of the cluster. An empty name means overlay. */
const SHARED_DRIVERS: ReadonlySet<string> = new Set(["", "overlay"]);

/** The IPAM drivers for networks of the cluster. */
const IPAM_DRIVERS: ReadonlySet<string> = new Set(["", "default"]);

function pluginNotFound(driver: string): SwarmError {
  return new SwarmError("not_found", `plugin ${goQuote(driver)} not found`);
}

/** Limits subnets, because each new one is compared with those of all networks. */
const SUBNETS_MAX = 100;

/** Checks name, driver, labels and address pools of a new network. */
export function validateNetworkSpec(spec: NetworkSpec): void {
  const { Driver: driver = "" } = spec;
  if (!SHARED_DRIVERS.has(driver)) throw pluginNotFound(driver);
  const { Driver: ipam = "" } = spec.IPAM ?? {};
  if (!IPAM_DRIVERS.has(ipam)) throw refusal(`error during lookup of plugin ${ipam}`);
  const subnets = spec.IPAM?.Config ?? [];
  if (subnets.length > SUBNETS_MAX) {
    const text = `IPAM.Config has ${subnets.length} subnets, at most ${SUBNETS_MAX} are allowed`;
    throw refusal(`${text}: create several networks`);
  }
  for (const config of subnets) validateIpam(config);
  validateFamilies(spec);
  validateMtu(spec);
  if (spec.Attachable === true && spec.Ingress === true) {
    throw refusal("ingress network cannot be attachable");
  }
  validateDnsName(spec.Name);
  validateLabelCount(spec.Labels);
}

/**
 * The longest IPv6 prefix. A subnet's first and last addresses are not used, and a smaller subnet would
 * have no others for the gateway and a container.
 */
const V6_PREFIX_MAX = 126;

function validateFamilies({ EnableIPv4, EnableIPv6, IPAM }: NetworkSpec): void {
  if (EnableIPv4 === false) {
    throw refusal("an overlay network always has IPv4 addresses: remove --ipv4=false");
  }
  for (const { Subnet = "" } of IPAM?.Config ?? []) {
    if (familyOf(Subnet) === "ipv4") continue;
    if (EnableIPv6 !== true) {
      throw refusal(`subnet ${Subnet} is IPv6, and the network is not: add --ipv6`);
    }
    if (Number(Subnet.split("/")[1]) > V6_PREFIX_MAX) {
      throw refusal(`subnet ${Subnet} is too small: /${V6_PREFIX_MAX} is the smallest for IPv6`);
    }
  }
}

function validateMtu({ Options, EnableIPv6 }: NetworkSpec): void {
  const asked = Options?.[MTU_OPTION];
  if (asked === undefined) return;
  // `parseMtu` returns null for a number that is too large too, so one comparison checks both limits.
  const mtu = parseMtu(asked) ?? 0;
  const least = EnableIPv6 === true ? MTU_MIN.ipv6 : MTU_MIN.ipv4;
  if (mtu >= least) return;
  throw refusal(`invalid MTU ${asked} (${MTU_OPTION}): it must be from ${least} to ${MTU_MAX}`);
}

function validateIpam({
  Subnet = "",
  IPRange: range = "",
  Gateway: gateway = "",
}: IpamConfig): void {
  const subnet = parseCidr(Subnet);
  if (subnet === null) {
    throw badRequest(`Invalid subnet ${Subnet} : invalid CIDR address: ${Subnet}`);
  }
  if (range !== "") {
    const pool = parseCidr(range);
    if (pool === null) throw refusal(`ipam configuration: invalid range ${range}`);
    if (!networkContains(subnet, pool.base)) {
      throw refusal(`ipam configuration: subnet ${Subnet} does not contain range ${range}`);
    }
  }
  if (gateway !== "") {
    const address = parseIp(gateway);
    if (address === null) throw refusal(`ipam configuration: invalid gateway ${gateway}`);
    if (!networkContains(subnet, address)) {
      throw refusal(`ipam configuration: subnet ${Subnet} does not contain gateway ${gateway}`);
    }
  }
}
