import { isIPv4 } from "node:net";
import { DEFAULT_DATA_PATH_PORT } from "../../src/model/service/defaults.ts";
import { MESH_PORT } from "../../src/model/state/overlay.ts";
import { agrees, confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import {
  EVERYBODY,
  type Firewall,
  openingCommands,
  type Ports,
  parseFirewalls,
  showFirewalls,
} from "./core/firewall.ts";

/** Opens the cluster's ports in ufw and firewalld, for the other hosts only. */

/** A present or future host of the cluster. */
export interface Peer {
  readonly name: string;
  /** A new host may have several, because the test that chooses one needs an open port. */
  readonly addresses: readonly string[];
  readonly isNew: boolean;
  /** Runs a script as root. Null: the host's own firewall is not looked at. */
  readonly run: ((script: string) => Promise<string>) | null;
}

export interface FirewallOptions {
  /** `--open-firewall`. */
  readonly opensFirewall: boolean;
  readonly isDryRun: boolean;
  /** `--yes`: nothing is asked, but no firewall is changed. */
  readonly isSure: boolean;
}

/** `open`: no firewall is known to be in the way. */
export type FirewallOutcome = "open" | "opened" | "closed";

interface Inspected {
  readonly peer: Peer;
  readonly firewalls: readonly Firewall[];
  readonly commands: readonly string[];
  /** Why the firewall could not be read. Empty if it was. */
  readonly fault: string;
}

const EDGE_PORTS: Ports = { tcp: [80, 443], udp: [] };

/** Those of WireGuard are included, because any stack may create an encrypted network. */
export function clusterPorts(tcp: readonly number[], dataPathPort: number | undefined): Ports {
  const udp = [dataPathPort || DEFAULT_DATA_PATH_PORT, MESH_PORT, MESH_PORT + 1];
  return { tcp: [...new Set(tcp)], udp };
}

/**
 * Prints the commands that are missing, and runs them if the user agrees. Closed ports do not fail here:
 * rules that are not understood may open them, and the tests of the network have the last word.
 */
export async function openFirewalls(
  context: CliContext,
  peers: readonly Peer[],
  ports: Ports,
  { opensFirewall, isDryRun, isSure }: FirewallOptions,
): Promise<FirewallOutcome> {
  const all = await Promise.all(peers.map(peer => inspect(peer, peers, ports)));
  for (const { peer, fault } of all) {
    if (fault !== "") context.warn(`The firewall of ${peer.name} was not checked: ${fault}`);
  }
  context.out(edgeNote(all));
  const closed = all.filter(({ commands }) => commands.length > 0);
  if (closed.length === 0) return "open";
  for (const { peer, commands } of closed) {
    context.out(`To open the firewall of ${peer.name} for the other hosts:\n${block(commands)}`);
  }
  const mayAsk = !isDryRun && !isSure;
  if (!opensFirewall && !(mayAsk && (await agrees(context, "Run these commands?")))) {
    context.out("No firewall is changed. Run these commands yourself, or add --open-firewall.\n\n");
    return "closed";
  }
  if (isDryRun) return "closed";
  for (const { peer, commands } of closed) {
    context.out(`Opening the firewall of ${peer.name}\n`);
    await peer.run?.(["set -e", ...commands].join("\n")).catch((error: unknown) => {
      throw new CliError(`cannot open the firewall of ${peer.name}: ${faultText(error)}`);
    });
  }
  context.out("\n");
  return "opened";
}

/** Asks whether to carry out the plan that follows the firewalls. */
export function confirmPlan(
  context: CliContext,
  question: string,
  outcome: FirewallOutcome,
): Promise<void> {
  return confirm(
    context,
    question,
    outcome === "opened" ? "only the firewalls were changed" : undefined,
  );
}

async function inspect(peer: Peer, peers: readonly Peer[], ports: Ports): Promise<Inspected> {
  // The addresses come from other hosts, and root's shell reads them.
  const others = peers.filter(other => other !== peer).map(other => other.addresses.filter(isIPv4));
  try {
    const firewalls = parseFirewalls((await peer.run?.(showFirewalls(others.flat()))) ?? "");
    const commands = firewalls.flatMap(firewall =>
      others.flatMap(addresses => openingCommands(firewall, addresses, ports)),
    );
    return { peer, firewalls, commands, fault: "" };
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    return { peer, firewalls: [], commands: [], fault: error.message };
  }
}

/** Unlike published ports, the proxy is behind the firewall. Who may reach it is the user's decision. */
function edgeNote(all: readonly Inspected[]): string {
  const hosts = new Map<string, string[]>();
  for (const { peer, firewalls } of all.filter(inspected => inspected.peer.isNew)) {
    const text = block(
      firewalls.flatMap(firewall => openingCommands(firewall, [EVERYBODY], EDGE_PORTS)),
    );
    if (text !== "") hosts.getOrInsert(text, []).push(peer.name);
  }
  const note = ([text, names]: [string, string[]]): string =>
    `Before \`swarmd edge on\`, open its ports yourself on ${names.join(", ")}:\n${text}\n`;
  return [...hosts].map(note).join("");
}

function block(commands: readonly string[]): string {
  return commands.map(command => `  ${command}\n`).join("");
}
