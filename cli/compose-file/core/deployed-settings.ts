import { type Dict, dictOf, isDict, textOf } from "./dict.ts";

/**
 * `docker compose` accepts these limits in the service itself. In version 3 of the format they are
 * in `deploy.resources`, whose values win.
 */
const LIMITS = [
  ["mem_limit", "limits", "memory", textOf],
  ["cpus", "limits", "cpus", textOf],
  ["cpu_quota", "limits", "cpus", cpusOfQuota],
  ["pids_limit", "limits", "pids", Number],
  ["mem_reservation", "reservations", "memory", textOf],
] as const;

/** These values mean that there is no limit. */
const UNLIMITED: readonly string[] = ["0", "-1"];
/** Microseconds. The kernel's default. */
const CPU_PERIOD = 100_000;

/** The quota is the processor time in each period. */
function cpusOfQuota(quota: unknown, { cpu_period: period }: Dict): string {
  const cpus = Number(quota) / (Number(period ?? 0) || CPU_PERIOD);
  return String(Number(cpus.toFixed(3)));
}

/** Moves limits to `deploy.resources`, and `scale` to `deploy.replicas`. */
export function withDeployedSettings(service: Dict): Dict {
  const { deploy } = service;
  if (deploy !== undefined && deploy !== null && !isDict(deploy)) return service;
  const rest: Record<string, unknown> = { ...service };
  const resources: Record<string, unknown> = { ...dictOf(dictOf(deploy)["resources"]) };
  const moved: Record<string, unknown> = {};
  for (const [key, section, name, read] of LIMITS) {
    const value = service[key];
    if (typeof value !== "string" && typeof value !== "number") continue;
    delete rest[key];
    if (UNLIMITED.includes(textOf(value))) continue;
    resources[section] = { [name]: read(value, service), ...dictOf(resources[section]) };
    moved["resources"] = resources;
  }
  if (service["cpu_quota"] !== undefined) delete rest["cpu_period"];
  if (service["scale"] !== undefined) {
    moved["replicas"] = dictOf(deploy)["replicas"] ?? service["scale"];
    delete rest["scale"];
  }
  return Object.keys(moved).length > 0
    ? { ...rest, deploy: { ...dictOf(deploy), ...moved } }
    : rest;
}
