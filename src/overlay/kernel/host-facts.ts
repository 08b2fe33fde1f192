import { existsSync, readFileSync, statSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import { isIPv4, isIPv6 } from "node:net";
import type { Commands } from "../../base/commands.ts";
import { errorMessage } from "../../base/errors.ts";
import type { IpFamily } from "../../model/text/ip.ts";
import { readInterfaces } from "../../system/sockets/interfaces.ts";
import { readHostRoutes } from "../../system/sockets/network-namespace.ts";
import { UPLINK } from "../core/names.ts";
import {
  hostTableScript,
  INGRESS_TABLE,
  ingressTable,
  NftChanges,
  VIP_TABLE,
  vipTable,
} from "../core/nft.ts";

/** Where `ip netns` keeps the names of namespaces. */
export const NETNS_DIR = "/run/netns";

/** The network features of this host's kernel and programs. */
export interface HostFacts {
  /** Why overlay networks are unavailable; null if available. */
  readonly problem: string | null;
  /**
   * Containers can have IPv6 addresses, and published ports answer on the host's IPv6 addresses.
   */
  readonly ipv6: boolean;
  /** Why published ports cannot answer on this host; null if they can. */
  readonly publishingProblem: string | null;
  /** Why encryption is unavailable; null if available. */
  readonly wireguardProblem: string | null;
  /** Why SCTP ports cannot be published; null if they can. */
  readonly sctpProblem: string | null;
  /** Warnings about things that work less well. */
  readonly warnings: readonly string[];
}

/** What is known about this host. The overlay sets both fields when it starts, and keeps them up to date. */
export interface LocalHost {
  facts: HostFacts;
  underlay: Underlay;
}

/** Programs that overlay networks need, with a harmless command for each. */
const NEEDED: readonly (readonly string[])[] = [
  ["ip", "-V"],
  ["bridge", "-V"],
  ["nft", "--version"],
  ["nsenter", "--version"],
];
/** Optional programs. `off` says what does not work without each. */
const WANTED: readonly { readonly command: readonly string[]; readonly off: string }[] = [
  {
    command: ["conntrack", "--version"],
    off: "UDP flows stay with a backend that is gone (install conntrack)",
  },
  {
    command: ["iptables", "--version"],
    off: "published ports stay closed where the policy of FORWARD is DROP (install iptables)",
  },
];
/** The oldest version that swarmd was tested with. */
const OLDEST_NFTABLES = "0.9.8";
const PROBE_NAMESPACE = "swarmd-probe";
const PROBE_DEVICE = "vxprobe";
const PROBE_TUNNEL = "swgprobe";
/** The last VXLAN id, which no network gets. */
const PROBE_VNI = 0xff_ffff;
const DEFAULT_MTU = 1_500;
/** Succeeds if an upgrade of the kernel has removed the modules of the running one. */
const MODULES_GONE = '[ -d /lib/modules ] && ! [ -d "/lib/modules/$(uname -r)" ]';
const SCTP_TRACKING = "/proc/sys/net/netfilter/nf_conntrack_sctp_timeout_established";
/** Finds SCTP in the kernel, or loads its module. */
const SCTP_SOCKETS = "grep -qw ^SCTP /proc/net/protocols || modprobe -n -q sctp";

/**
 * Tries everything that overlay networks need, to report missing features now instead of failing
 * later.
 */
export async function probeHost(commands: Commands): Promise<HostFacts> {
  const optionalPrograms = Promise.all(
    WANTED.map(async ({ command, off }) =>
      (await succeeds(commands, command)) ? null : `no ${command[0]}: ${off}`,
    ),
  );
  const wireguard = missingWireguard(commands);
  // Each of these is a reason or null. Without overlay networks, the later checks inherit that reason.
  const problem = (await missingPrograms(commands)) ?? (await missingFeatures(commands));
  const publishingProblem = problem ?? (await missingPublishing(commands));
  const ipv6Problem = problem ?? (await missingIpv6(commands, publishingProblem === null));
  const warnings = (await optionalPrograms).filter(warning => warning !== null);
  if (problem === null && publishingProblem !== null) {
    warnings.push(`no published ports: ${publishingProblem}`);
  }
  if (problem === null && ipv6Problem !== null) {
    warnings.push(`IPv6 is off in overlay networks on this host: ${ipv6Problem}`);
  }
  // Check SCTP last: the probes above have loaded the conntrack module, if there is one.
  const sctpProblem = await missingSctp(commands);
  const ipv6 = ipv6Problem === null;
  return {
    problem,
    ipv6,
    publishingProblem,
    wireguardProblem: await wireguard,
    sctpProblem,
    warnings,
  };
}

async function missingSctp(commands: Commands): Promise<string | null> {
  const [tracked, sockets] = await Promise.all([
    succeeds(commands, ["test", "-e", SCTP_TRACKING]),
    succeeds(commands, ["sh", "-c", SCTP_SOCKETS]),
  ]);
  if (!sockets) return "the kernel has no SCTP support (CONFIG_IP_SCTP), built in or as a module";
  return tracked ? null : "the kernel cannot track SCTP connections (CONFIG_NF_CT_PROTO_SCTP)";
}

async function missingWireguard(commands: Commands): Promise<string | null> {
  if (!(await succeeds(commands, ["wg", "--version"]))) {
    return "missing program: wg (wireguard-tools)";
  }
  // An interrupted probe may have left its device.
  await succeeds(commands, ["ip", "link", "del", PROBE_TUNNEL]);
  const add = ["ip", "link", "add", PROBE_TUNNEL, "type", "wireguard"];
  const inKernel = await succeeds(commands, add);
  if (inKernel) await succeeds(commands, ["ip", "link", "del", PROBE_TUNNEL]);
  if (inKernel || (await succeeds(commands, ["wireguard-go", "--version"]))) return null;
  const problem = "the kernel has no WireGuard, and wireguard-go is not installed";
  return `${problem}${await rebootAdvice(commands)}`;
}

async function rebootAdvice(commands: Commands): Promise<string> {
  if (!(await succeeds(commands, ["sh", "-c", MODULES_GONE]))) return "";
  return " (the modules of the running kernel are gone, as after an upgrade: reboot this host)";
}

/** Why IPv6 does not work; null if it does. With `publishes`, the rules of published ports are tried too. */
async function missingIpv6(commands: Commands, publishes: boolean): Promise<string | null> {
  try {
    await commands.run(["test", "-d", "/proc/sys/net/ipv6"]);
  } catch (error) {
    return errorMessage(error);
  }
  const rules = vipRules("ipv6");
  return refusedRules(commands, publishes ? rules + publishingRules("ipv6") : rules);
}

/** Why ports cannot be published; null if they can. Old nftables refuses only the ingress rules. */
async function missingPublishing(commands: Commands): Promise<string | null> {
  const refused = await refusedRules(commands, publishingRules("ipv4"));
  if (refused === null) return null;
  const version = await commands.run(["nft", "--version"]).catch(() => "nftables");
  return (
    `${version.trim()} or the kernel refuses their rules. Install a newer nftables, at least ` +
    `${OLDEST_NFTABLES}, and restart swarmd (${refused})`
  );
}

/** A sample of every kind of rule for virtual addresses. */
function vipRules(family: IpFamily): string {
  const changes = new NftChanges(VIP_TABLE, family);
  changes.chain(1);
  return vipTable(family === "ipv4" ? UPLINK.hostAddr : UPLINK.hostAddr6) + changes.script();
}

/** A sample of every kind of rule for published ports. */
function publishingRules(family: IpFamily): string {
  const changes = new NftChanges(INGRESS_TABLE, family);
  changes.chain(1);
  const ports = [{ key: "tcp . 80", at: ["127.0.0.1", "::1", "10.0.0.0/8"] }];
  const rules = { addr: UPLINK.hostAddr, subnets: ["10.0.0.0/24"], ports, guardedPort: 4_790 };
  const host = hostTableScript({ ...rules, ipv6: family === "ipv6" });
  return ingressTable(family) + changes.script() + host;
}

/** Loads rules in an empty namespace. Returns the error; null if they are accepted. */
async function refusedRules(commands: Commands, script: string): Promise<string | null> {
  const ns = PROBE_NAMESPACE;
  try {
    await commands.run(["ip", "netns", "add", ns]);
    await commands.run(inProbe(["nft", "-f", "-"]), script);
    return null;
  } catch (error) {
    return errorMessage(error);
  } finally {
    await succeeds(commands, ["ip", "netns", "del", ns]);
  }
}

async function missingPrograms(commands: Commands): Promise<string | null> {
  if (process.getuid?.() !== 0) return "the daemon does not run as root";
  const works = await Promise.all(NEEDED.map(command => succeeds(commands, command)));
  const missing = NEEDED.filter((_command, at) => works[at] === false).map(([program]) => program);
  if (missing.length === 0) return null;
  return `missing programs: ${missing.join(", ")} (packages iproute2, nftables, util-linux)`;
}

/** Creates a namespace, a tunnel and a table with maps, and removes them. */
async function missingFeatures(commands: Commands): Promise<string | null> {
  const ns = PROBE_NAMESPACE;
  const steps: readonly (readonly [what: string, command: readonly string[], input: string])[] = [
    ["network namespaces", ["ip", "netns", "add", ns], ""],
    [
      "VXLAN",
      ["ip", "-n", ns, "-batch", "-"],
      `link add ${PROBE_DEVICE} type vxlan id ${PROBE_VNI} dstport 4789 nolearning\n`,
    ],
    ["nftables NAT with maps", inProbe(["nft", "-f", "-"]), vipRules("ipv4")],
  ];
  try {
    // An interrupted probe may have left its namespace.
    await succeeds(commands, ["ip", "netns", "del", ns]);
    for (const [what, command, input] of steps) {
      try {
        await commands.run(command, input);
      } catch (error) {
        const problem = `the kernel or its tools lack ${what}: ${errorMessage(error)}`;
        return `${problem}${await rebootAdvice(commands)}`;
      }
    }
    return null;
  } finally {
    await succeeds(commands, ["ip", "netns", "del", ns]);
  }
}

function inProbe(command: readonly string[]): readonly string[] {
  return ["nsenter", `--net=/run/netns/${PROBE_NAMESPACE}`, ...command];
}

async function succeeds(commands: Commands, command: readonly string[]): Promise<boolean> {
  try {
    await commands.run(command);
    return true;
  } catch {
    return false;
  }
}

/** The device that leads to other hosts. */
export interface Underlay {
  readonly mtu: number;
  /** False if the advertised address is translated on the way (an elastic IP). */
  readonly hasAddr: boolean;
  /** Only if `hasAddr` is false: the addresses that the kernel may choose as the source of tunnels. */
  readonly ownAddrs?: readonly string[];
}

/** Devices that lead to containers and virtual machines, not to other hosts. */
const INNER_DEVICE = /^(docker|br-[0-9a-f]{12}|veth|virbr|swin|swg)/;

/** The device with this address, else that of the default route. */
export async function underlayOf(addr: string): Promise<Underlay> {
  const interfaces = Object.entries(await readInterfaces());
  const found = interfaces.find(([, addrs]) => addrs.some(({ address }) => address === addr));
  const device = found?.[0] ?? (await defaultDevice());
  const text = await readFile(`/sys/class/net/${device}/mtu`, "utf8").catch(() => "");
  // An IPv6 address always counts as present. Without `hasAddr` a tunnel gets no source address, and the
  // kernel would then make it an IPv4 tunnel.
  const hasAddr = found !== undefined || isIPv6(addr);
  const mtu = Number(text.trim()) || DEFAULT_MTU;
  if (hasAddr) return { mtu, hasAddr };
  const ownAddrs = interfaces
    .filter(([name]) => !INNER_DEVICE.test(name))
    .flatMap(([, addrs]) => addrs)
    .filter(({ address, internal }) => !internal && isIPv4(address))
    .map(({ address }) => address);
  return { mtu, hasAddr, ownAddrs };
}

async function defaultDevice(): Promise<string> {
  const routes = await readHostRoutes();
  // In /proc/net/route, the default route has the destination 00000000 after the name of its device.
  return /^(\S+)\t00000000\t/m.exec(routes)?.[1] ?? "";
}

/** Names of all network namespaces. */
export async function listNamespaces(): Promise<readonly string[]> {
  return readdir(NETNS_DIR).catch(() => []);
}

/** The inode of a namespace, which identifies it even if its name is reused. Null if it does not exist. */
export function inodeOf(namespace: string): number | null {
  // Synchronous, because each audit calls this for each network, and the folder is in memory.
  return statSync(`${NETNS_DIR}/${namespace}`, { throwIfNoEntry: false })?.ino ?? null;
}

/** Whether the host filters with `iptables-legacy`, which sends no notifications of changes. */
export function hasOldIptables(): boolean {
  const names = ["/proc/net/ip_tables_names", "/proc/net/ip6_tables_names"];
  return names.some(name => existsSync(name) && readFileSync(name, "utf8").includes("filter"));
}
