import type { Labels } from "../../api/service-spec.ts";
import { csvPairs, csvText } from "../../text/csv-pairs.ts";

/** Docker API `DeviceMapping`. */
export interface DeviceMapping {
  readonly PathOnHost: string;
  readonly PathInContainer: string;
  readonly CgroupPermissions: string;
}

/** Docker API `DeviceRequest`. */
export interface DeviceRequest {
  readonly Driver: string;
  /** -1 means all. 0 if `DeviceIDs` names the devices. */
  readonly Count: number;
  readonly DeviceIDs: readonly string[];
  readonly Capabilities: readonly (readonly string[])[];
  readonly Options: Labels;
}

/** The value of `--device` or `--gpus` as fields of `HostConfig` in Docker's API. */
export interface DeviceOptions {
  readonly Devices?: readonly DeviceMapping[];
  readonly DeviceRequests?: readonly DeviceRequest[];
}

const PATH = "/[^:,\\0-\\x1f]+";
/** `HOST_PATH[:CONTAINER_PATH][:ACCESS]`, where the access is any of r (read), w (write) and m (mknod). */
const DEVICE = new RegExp(`^(${PATH})(?::(${PATH}))?(?::([rwm]{1,3}))?$`);
/** A device of the Container Device Interface (CDI): vendor/class=name. */
const CDI_DEVICE = /^[a-zA-Z][\w.-]*\/[a-zA-Z][\w-]*=[a-zA-Z0-9][\w.:-]*$/;
const ALL_ACCESS = "rwm";

function deviceMapping(text: string): DeviceMapping | null {
  const [, host, container = host, access = ALL_ACCESS] = DEVICE.exec(text) ?? [];
  if (host === undefined || container === undefined) return null;
  // Each of the letters r, w and m may occur only once.
  if (new Set(access).size !== access.length) return null;
  return { PathOnHost: host, PathInContainer: container, CgroupPermissions: access };
}

/** Parses comma-separated devices. Null if one is invalid, or if two have the same path in the container. */
export function parseDevices(text: string): DeviceOptions | null {
  const words = text.split(",");
  const named = words.filter(word => CDI_DEVICE.test(word));
  const mappings = words.filter(word => !CDI_DEVICE.test(word)).map(deviceMapping);
  const Devices = mappings.filter(mapping => mapping !== null);
  const targets = new Set([...named, ...Devices.map(device => device.PathInContainer)]);
  // An invalid word or a repeated target leaves fewer targets than words.
  if (targets.size !== words.length) return null;
  const request = { Driver: "cdi", Count: 0, DeviceIDs: named, Capabilities: [], Options: {} };
  return {
    ...(Devices.length > 0 && { Devices }),
    ...(named.length > 0 && { DeviceRequests: [request] }),
  };
}

const GPU = "gpu";
const ALL = -1;
const GPU_KEYS: readonly string[] = ["driver", "count", "device", "capabilities", "options"];

function gpuCount(text: string): number | null {
  if (text === "all") return ALL;
  return /^[1-9]\d{0,3}$/.test(text) ? Number(text) : null;
}

/**
 * Parses one value of `docker run --gpus`, such as `all`, `2` or `driver=nvidia,count=2`. Null if invalid.
 */
function gpuRequest(text: string): DeviceRequest | null {
  // A bare number or `all` is short for `count=…`.
  const pairs = csvPairs(text).map(([key, value]) =>
    gpuCount(key) === null ? ([key, value] as const) : (["count", key] as const),
  );
  const fields = new Map(pairs);
  const isKnown = pairs.every(([key, value]) => GPU_KEYS.includes(key) && value !== "");
  const repeatsKey = fields.size !== pairs.length;
  if (pairs.length === 0 || repeatsKey || !isKnown) return null;
  const ids = fields.get("device")?.split(",") ?? [];
  const count = gpuCount(fields.get("count") ?? "1");
  const hasIdsAndCount = ids.length > 0 && fields.has("count");
  if (count === null || ids.includes("") || hasIdsAndCount) return null;
  const capabilities = fields.get("capabilities")?.split(",") ?? [];
  return {
    Driver: fields.get("driver") ?? "",
    Count: ids.length > 0 ? 0 : count,
    DeviceIDs: ids,
    Capabilities: [[GPU, ...capabilities.filter(name => name !== GPU)]],
    Options: Object.fromEntries(csvPairs(fields.get("options") ?? "")),
  };
}

/** The value of the option `gpus` that makes this request. */
export function gpuText(request: DeviceRequest): string {
  const { Driver, Count, DeviceIDs, Capabilities, Options } = request;
  const others = (Capabilities[0] ?? []).filter(name => name !== GPU);
  const options = Object.entries(Options).map(([key, value]) => `${key}=${value}`);
  const count = Count === ALL ? "all" : String(Count);
  const parts = [
    ["driver", Driver],
    ["count", Count === 0 ? "" : count],
    ["device", DeviceIDs.join(",")],
    ["capabilities", others.join(",")],
    ["options", csvText(options)],
  ] as const;
  return csvText(parts.filter(([, value]) => value !== "").map(part => part.join("=")));
}

/** Parses GPU requests that are separated by `;`. Null if one is invalid. */
export function parseGpus(text: string): DeviceOptions | null {
  const requests = text.split(";").map(gpuRequest);
  const DeviceRequests = requests.filter(request => request !== null);
  return DeviceRequests.length === requests.length ? { DeviceRequests } : null;
}
