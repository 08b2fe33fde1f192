import { statfs } from "node:fs/promises";
import { errorMessage, orMissing } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { familyOf } from "../../model/text/ip.ts";
import { NAMESPACE_PREFIX, namespaceOf } from "../core/names.ts";
import type { NetworkPlan } from "../core/plan.ts";
import type { OverlayTable } from "../core/table.ts";
import { ingressReplyRouteOf } from "../ingress-reply-route.ts";
import type { LocalState } from "../local-state.ts";
import { listNamespaces } from "./host-facts.ts";
import type { Namespaces } from "./namespaces.ts";
import type { Sandboxes } from "./sandboxes.ts";

/** The type that statfs(2) gives for nsfs. */
const NAMESPACE_FILE_SYSTEM = 0x6e736673;

export interface NamespaceRepairsDeps {
  readonly table: OverlayTable;
  readonly state: LocalState;
  readonly namespaces: Namespaces;
  readonly sandboxes: Sandboxes;
  readonly logger: Logger;
}

/** Removes namespaces that nothing needs, and connects containers to new ones. */
export class NamespaceRepairs {
  readonly #deps: NamespaceRepairsDeps;

  constructor(deps: NamespaceRepairsDeps) {
    this.#deps = deps;
  }

  /** Removes namespaces that no network or container of this node needs. */
  async removeNamespaces(): Promise<void> {
    const known = new Set([
      ...this.#deps.table.networkIds().map(namespaceOf),
      ...[...this.#deps.state.endpoints.values()].map(({ networkId }) => namespaceOf(networkId)),
    ]);
    for (const name of await listNamespaces()) {
      if (!name.startsWith(NAMESPACE_PREFIX) || known.has(name)) continue;
      await this.#deps.namespaces.remove(name.slice(NAMESPACE_PREFIX.length));
    }
  }

  /**
   * Reconnects running containers that have lost their devices, for example because the network's namespace
   * was deleted. Returns false if any still lacks its device. An error is only logged, so that it does not
   * hold up other containers or the network. The next audit tries again.
   */
  async reconnectContainers(plan: NetworkPlan): Promise<boolean> {
    const { networkId } = plan;
    const { endpoints } = this.#deps.state;
    const all = [...endpoints.values()].filter(endpoint => endpoint.networkId === networkId);
    // `sandbox` is the path of the container's network namespace, and empty while it is not connected.
    const joined = all.filter(({ sandbox }) => sandbox !== "");
    if (joined.length === 0) return true;
    const devices = await this.#deps.namespaces.devices(networkId);
    const subnets = this.#deps.table.network(networkId)?.network.subnets ?? [];
    const subnet = subnets.find(other => familyOf(other.subnet) === "ipv4");
    const prefixBits = Number(subnet?.subnet.split("/")[1] ?? 0);
    const subnet6 = subnets.find(other => familyOf(other.subnet) === "ipv6");
    const has6 = subnet6 !== undefined && plan.families.includes("ipv6");
    let isDone = true;
    for (const endpoint of joined) {
      const { device, sandbox, addr } = endpoint;
      if (devices.has(device)) continue;
      const hasChangedMeanwhile = endpoints.get(endpoint.id) !== endpoint;
      if (hasChangedMeanwhile || !(await sandboxExists(sandbox))) continue;
      this.#deps.logger.warn("a container had lost its network", { network: networkId, addr });
      const ingress = ingressReplyRouteOf(endpoint, this.#deps);
      // A container on the ingress network has its default route there. The exception is one with host ports:
      // its default route is the Engine's bridge, and `ingress` describes a separate route for its replies.
      const isDefault = plan.ingress && ingress === null;
      const gateway = isDefault ? subnet?.gateway || null : null;
      const ipv6Route = has6 ? { ...subnet6, isDefault } : null;
      const into = { sandbox, prefixBits, gateway, ipv6Route, ingress };
      try {
        await this.#deps.sandboxes.plugInto(plan, endpoint, into);
      } catch (error) {
        isDone = false;
        const where = { network: networkId, addr, error: errorMessage(error) };
        this.#deps.logger.warn("a container cannot get its network back yet", where);
      }
    }
    return isDone;
  }
}

/**
 * Whether the container's namespace exists. An Engine that cleans up after a reboot leaves empty files at
 * the paths of old namespaces. Reconnecting such an endpoint would take the route from the container that
 * has its address now.
 */
export async function sandboxExists(path: string): Promise<boolean> {
  return (await orMissing(statfs(path)))?.type === NAMESPACE_FILE_SYSTEM;
}
