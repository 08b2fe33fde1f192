import { deepEqual } from "../../base/deep-equal.ts";
import { MS_PER_S } from "../../base/units.ts";
import { CLIENT_WAIT_MS, type ClientWait } from "../../model/state/client-wait.ts";
import { addressesOf, type OverlayService } from "../../model/state/overlay.ts";
import { familyOf, type IpFamily } from "../../model/text/ip.ts";
import { UPLINK } from "./names.ts";
import { INGRESS_TABLE, NftChanges, VIP_TABLE } from "./nft.ts";
import type { NetworkTable } from "./table.ts";

/**
 * Which new connections are held back in a network's namespace while a service's task is being replaced.
 * Their SYN packets are dropped, so the client's kernel retries until the new task listens.
 */
export interface Waits {
  readonly destinations: readonly Destination[];
  /**
   * The local tasks of the services that wait, each with its own service's virtual address. A task's
   * connections to its own service are never held back.
   */
  readonly members: readonly { readonly addr: string; readonly vip: string }[];
}

interface Destination {
  readonly addr: string;
  readonly port: number;
  readonly untilMs: number;
}

export const NO_WAITS: Waits = { destinations: [], members: [] };

/** The waits of one network on this node. A service or task has `wait` while its clients are held back. */
export function planWaits({ network, services, endpoints }: NetworkTable, nodeId: string): Waits {
  const replaced = [...services.values()].filter(({ wait }) => wait !== undefined);
  if (replaced.length === 0) return NO_WAITS;
  const vips = new Map(replaced.map(service => [service.serviceId, vipsOf(service)]));
  const tasks = [...endpoints.values()].filter(({ serviceId }) => vips.has(serviceId));
  const atTasks = tasks.flatMap(task => destinationsAt(addressesOf(task), task.wait));
  // On the ingress network, clients arrive at published ports instead of virtual addresses.
  if (network.ingress) {
    return { destinations: [...replaced.flatMap(publishedDestinations), ...atTasks], members: [] };
  }
  const members = tasks
    .filter(task => task.nodeId === nodeId)
    .flatMap(task =>
      addressesOf(task).flatMap(addr => {
        const vip = vips.get(task.serviceId)?.find(ip => familyOf(ip) === familyOf(addr));
        return vip === undefined ? [] : { addr, vip };
      }),
    );
  const atVips = replaced.flatMap(service => destinationsAt(vipsOf(service), service.wait));
  return { destinations: [...atVips, ...atTasks], members };
}

function vipsOf({ vip, vip6 = "" }: OverlayService): readonly string[] {
  return addressesOf({ addr: vip, addr6: vip6 });
}

function destinationsAt(addrs: readonly string[], wait?: ClientWait): readonly Destination[] {
  if (wait === undefined) return [];
  return addrs.flatMap(addr => wait.ports.map(port => ({ addr, port, untilMs: wait.untilMs })));
}

/** The published ports that wait, at the addresses through which the host forwards them into the network. */
function publishedDestinations({ ports, wait }: OverlayService): readonly Destination[] {
  if (wait === undefined) return [];
  const published = ports
    .filter(({ protocol, target }) => protocol === "tcp" && wait.ports.includes(target))
    .map(port => port.published);
  return destinationsAt([UPLINK.innerAddr, UPLINK.innerAddr6], { ...wait, ports: published });
}

interface WaitPlan {
  readonly waits: Waits;
  readonly ingress: boolean;
  readonly families: readonly IpFamily[];
}

/**
 * The `nft` commands that change the sets `waiting` and `members` (nft.ts) from `before` to the plan. Each
 * destination has a time-out in the kernel, so it expires without the daemon. The sets are emptied and filled
 * again, because deleting a single element would fail if it had already expired.
 */
export function waitScript(before: Waits, plan: WaitPlan, nowMs: number): string {
  if (deepEqual(before, plan.waits)) return "";
  return plan.families.map(family => refill(plan, family, nowMs)).join("");
}

function refill({ waits, ingress }: WaitPlan, family: IpFamily, nowMs: number): string {
  const changes = new NftChanges(ingress ? INGRESS_TABLE : VIP_TABLE, family);
  changes.flush("waiting");
  changes.flush("members");
  for (const { addr, port, untilMs } of waits.destinations) {
    // Cap the time-out, because this host's clock may be behind the leader's.
    const leftS = Math.floor(Math.min(untilMs - nowMs, CLIENT_WAIT_MS) / MS_PER_S);
    if (leftS > 0 && familyOf(addr) === family) {
      changes.add("waiting", `${addr} . ${port} timeout ${leftS}s`);
    }
  }
  for (const { addr, vip } of waits.members) {
    if (familyOf(addr) === family) changes.add("members", `${addr} . ${vip}`);
  }
  return changes.script();
}
