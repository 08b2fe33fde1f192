import { REBOOT_DUE_LABEL, REBOOT_LABEL } from "../../src/model/state/reboot.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { follow, Pending } from "../follow.ts";
import { updateNode } from "../node/update.ts";
import { patiently } from "../patience.ts";
import { offerRebalance } from "../service/rebalance.ts";
import type { ApiNode } from "../types.ts";
import {
  commandsOf,
  nextToReboot,
  quorumRefusal,
  type RebootNode,
  rebootRefusal,
  turnOf,
} from "./core/reboot.ts";
import { nameOf } from "./membership.ts";
import { AGAIN, examineHost, rebootHost } from "./reboot-host.ts";
import { withHost, withOtherManager } from "./routes.ts";

export interface RebootFlags {
  readonly all?: boolean;
  readonly ifNeeded?: boolean;
  readonly timeout: string;
}

const SETTLING_MS = 30_000;

type Host = RebootNode & { readonly node: ApiNode };

/** `swarmd host reboot`. */
export async function rebootHosts(
  outer: CliContext,
  refs: readonly string[],
  flags: RebootFlags,
): Promise<void> {
  if ((flags.all === true) === refs.length > 0) {
    throw new CliError("name the nodes to reboot, or use --all", EXIT_USAGE);
  }
  // Each host is connected several times, and sudo's password is asked for once.
  let password: Promise<string> | undefined;
  const context: CliContext = { ...outer, secret: prompt => (password ??= outer.secret(prompt)) };
  let hosts = await listHosts(context);
  const named = await Promise.all(
    refs.map(ref => context.client().get<ApiNode>(`/nodes/${encodeURIComponent(ref)}`)),
  );
  const wanted = hosts.filter(({ id }) => flags.all === true || named.some(({ ID }) => ID === id));
  const command = flags.all === true ? "all" : named.map(nameOf).sort().join();
  // With --if-needed, the hosts themselves know what is left.
  const due = wanted.filter(host => !flags.ifNeeded && commandsOf(host).includes(command));
  if (due.length > 0) context.warn(`Continuing with ${due.map(({ name }) => name).join(", ")}.`);
  const left = await chooseHosts(context, hosts, due.length > 0 ? due : wanted, flags);
  if (left.size === 0) return context.out("No host needs a reboot.\n");
  for (const id of flags.ifNeeded ? [] : left) {
    await updateNode(context.client(), id, ({ Labels: labels = {}, ...spec }) => {
      const commands = new Set([...commandsOf({ labels }), command]);
      return { ...spec, Labels: { ...labels, [REBOOT_DUE_LABEL]: [...commands].join(" ") } };
    });
  }
  for (;;) {
    const next = nextToReboot(hosts.filter(({ id }) => left.has(id)));
    if (next === undefined) return;
    refuse(rebootRefusal(next, hosts));
    const nodes = hosts.map(({ node }) => node);
    hosts = await withOtherManager(context, next.node, nodes, async asked => {
      const isLast = left.size === 1;
      await rebootHost(asked, next.node, { timeout: flags.timeout, isLast });
      // The last host has come back without its tasks.
      if (isLast) await offerRebalance(asked, asked.client(), "move");
      left.delete(next.id);
      return settledHosts(asked, left);
    });
  }
}

/**
 * The hosts, once the next of `left` may reboot, or after `SETTLING_MS`. A manager that has just booted
 * is busy, and may count as unreachable again for a moment.
 */
export function settledHosts(
  context: CliContext,
  left: ReadonlySet<string>,
): Promise<readonly Host[]> {
  const untilMs = context.nowMs() + SETTLING_MS;
  return follow(context, { afterwards: AGAIN }, async () => {
    const hosts = await listHosts(context);
    const next = nextToReboot(hosts.filter(({ id }) => left.has(id)));
    const refusal = next === undefined ? null : quorumRefusal(next, hosts);
    return refusal === null || context.nowMs() >= untilMs
      ? hosts
      : new Pending("all managers must answer");
  });
}

function refuse(reason: string | null): void {
  if (reason !== null) throw new CliError(reason);
}

async function listHosts(context: CliContext): Promise<readonly Host[]> {
  const nodes = await patiently(context, () => context.client().get<ApiNode[]>("/nodes"));
  return nodes.map(withoutEndedTurn).map(node => {
    const { ID: id, Spec, Status, ManagerStatus } = node;
    const isUp = Status.State === "ready" && ManagerStatus?.Reachability !== "unreachable";
    const role = ManagerStatus?.Leader === true ? "leader" : Spec.Role;
    return { id, name: nameOf(node), labels: Spec.Labels ?? {}, role, isUp, node };
  });
}

/** A user who has made the node active has given up its reboot, so the next one starts anew. */
function withoutEndedTurn(node: ApiNode): ApiNode {
  const { [REBOOT_LABEL]: _, ...Labels } = node.Spec.Labels ?? {};
  return node.Spec.Availability === "active" ? { ...node, Spec: { ...node.Spec, Labels } } : node;
}

/** Returns ids. Finds all reasons against a reboot that can be known before anything is changed. */
async function chooseHosts(
  context: CliContext,
  hosts: readonly Host[],
  wanted: readonly Host[],
  flags: RebootFlags,
): Promise<Set<string>> {
  const chosen = new Set<string>();
  for (const host of wanted) {
    if (turnOf(host) === null) {
      if (!host.isUp) refuse(`${host.name} is down: start it, remove it, or name the other nodes`);
      const { isNeeded } = await withHost(context, host.node, examineHost);
      if (flags.ifNeeded === true && !isNeeded) continue;
    }
    refuse(quorumRefusal(host, hosts));
    chosen.add(host.id);
  }
  return chosen;
}
