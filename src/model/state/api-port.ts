import type { AccessEntry, Member, Node } from "./rows.ts";
import type { StateView } from "./view.ts";

/** The usual port of Docker's API with TLS. */
export const DEFAULT_API_PORT = 2376;

const PORT = /:(\d+)$/;
const ANY_ADDRESS = new Set(["0.0.0.0", "[::]"]);

/** Splits `HOST:PORT`. An IPv6 address keeps its brackets. */
function splitPort(text: string): readonly [host: string, port: string] {
  return [text.replace(PORT, ""), PORT.exec(text)?.[1] ?? ""];
}

/** HOST:PORT of a manager's TLS API for users; null if it has none. */
function apiOf(member: Member, node: Node | undefined): string | null {
  const listens = node?.description?.apiAddr;
  if (listens === undefined) return null;
  const [host, port] = splitPort(listens);
  return `${ANY_ADDRESS.has(host) ? splitPort(member.addr)[0] : host}:${port}`;
}

/** HOST:PORT of the TLS API on each manager that has one. Managers that are ready come first. */
export function apiAddresses(view: StateView): readonly string[] {
  const nodes = view.table("nodes");
  const rankOf = ({ nodeId }: Member): number =>
    nodes.get(nodeId)?.status.state === "ready" ? 0 : 1;
  return [...view.table("members").all()]
    .sort((a, b) => rankOf(a) - rankOf(b))
    .map(member => apiOf(member, nodes.get(member.nodeId)))
    .filter(address => address !== null);
}

/**
 * The names and addresses of the TLS API, sorted and without brackets. Each manager's certificate has
 * all of them, so that a client may be sent to any manager.
 */
export function apiNames(view: StateView): readonly string[] {
  const given = [...view.table("access").all()].map(({ address }: AccessEntry) => address);
  const nodes = [...view.table("members").all()].flatMap(({ nodeId, addr }) => {
    const hostname = view.table("nodes").get(nodeId)?.description?.hostname ?? "";
    return [splitPort(addr)[0], hostname];
  });
  const hosts = [...nodes, ...[...apiAddresses(view), ...given].map(text => splitPort(text)[0])];
  const names = hosts.map(host => host.replace(/^\[|\]$/g, "")).filter(name => name !== "");
  return [...new Set(names)].sort();
}
