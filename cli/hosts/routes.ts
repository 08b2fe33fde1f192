import { userInfo } from "node:os";
import { type CliContext, withClient } from "../context.ts";
import { CliError } from "../errors.ts";
import { parseSshHost, type SshHost } from "../ssh/address.ts";
import { sshSettings } from "../ssh/settings.ts";
import type { ApiNode } from "../types.ts";
import { becomeRoot, connectAsking } from "./connect.ts";
import { parseRoute, SSH_LABEL, type SshRoute } from "./core/ssh-label.ts";
import { passwordOnce } from "./fleet.ts";
import { nameOf } from "./membership.ts";
import { RemoteHost } from "./remote-host.ts";

const DEFAULT_PORT = "22";

/** Finds out how a host is reached without this machine's configuration of ssh. */
export async function routeTo(host: SshHost): Promise<SshRoute> {
  const settings = await sshSettings(host);
  const [user = "", hostname = "", port = DEFAULT_PORT] = ["user", "hostname", "port"].map(name =>
    settings.get(name),
  );
  const hops = settings.get("proxyjump")?.split(",") ?? [];
  // Other people have accounts of their own on the host.
  const isOwnAccount = user === userInfo().username && user !== "root";
  return {
    address: `${isOwnAccount ? "" : `${user}@`}${hostname}${port === DEFAULT_PORT ? "" : `:${port}`}`,
    jump: (await Promise.all(hops.filter(hop => hop !== "none").map(plainHop))).join(","),
    alias: host.host === hostname ? "" : host.host,
  };
}

/** A jump host may be a name of this machine's configuration, too. ssh prints addresses in brackets. */
async function plainHop(hop: string, index: number): Promise<string> {
  const text = hop.replace(/^ssh:\/\//, "").replace(/\[([\d.]+)\]/, "$1");
  if (text.includes("[")) return text;
  const { address, jump } = await routeTo(parseSshHost(`ssh://${text}`));
  // ssh follows the configuration's own ProxyJump only for the first hop.
  return index === 0 && jump !== "" ? `${jump},${address}` : address;
}

/** The route in a node's label. Null if it has none. */
export function labelledRoute({ Spec }: ApiNode): SshRoute | null {
  return parseRoute(Spec.Labels?.[SSH_LABEL] ?? "");
}

/** Returns the address of a node's host. This machine's own settings for it may have a key and more. */
export async function hostOf(node: ApiNode): Promise<SshHost> {
  const route = labelledRoute(node);
  if (route === null) {
    const name = nameOf(node);
    const label = `swarmd node update --label-add ${SSH_LABEL}=USER@HOST ${name}`;
    throw new CliError(`the address of ${name} for ssh is not known. Set it: ${label}`);
  }
  const host = parseSshHost(`ssh://${route.address}`);
  if (route.alias !== "") {
    const own = { ...host, host: route.alias, user: "", port: "" };
    if ((await sshSettings(own)).get("hostname") === host.host) return own;
  }
  if (route.jump === "") return host;
  const settings = await sshSettings(host);
  const hasOwnProxy = settings.has("proxyjump") || settings.has("proxycommand");
  return hasOwnProxy ? host : { ...host, jump: route.jump };
}

/**
 * Connects to the host of a node, and keeps the connection for as long as `work` takes. `advice` follows
 * the reason if the host is not reached.
 */
export async function withHost<T>(
  context: CliContext,
  node: ApiNode,
  work: (host: RemoteHost) => Promise<T>,
  advice = "",
): Promise<T> {
  const ssh = await hostOf(node);
  const result = await connectAsking(ssh);
  if ("cause" in result) throw new CliError(`${ssh.host}: ${result.cause}${advice}`);
  using host = new RemoteHost(ssh.host, ssh, result.connection);
  await becomeRoot(host.connection, passwordOnce(context));
  return await work(host);
}

export function isWorkingManager({ Spec, ManagerStatus }: ApiNode): boolean {
  return Spec.Role === "manager" && ManagerStatus?.Reachability === "reachable";
}

/** Gives `work` a context that asks one of `nodes`, because the user's own connection may lead to `node`. */
export function withOtherManager<T>(
  context: CliContext,
  node: ApiNode,
  nodes: readonly ApiNode[],
  work: (asked: CliContext) => Promise<T>,
): Promise<T> {
  const other = nodes.find(
    otherNode =>
      otherNode.ID !== node.ID && isWorkingManager(otherNode) && otherNode.Status.State === "ready",
  );
  if (other === undefined) throw new CliError("no other manager works: see swarmd node ls");
  return withHost(context, other, async host => work(withClient(context, await host.client())));
}
