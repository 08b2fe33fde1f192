import { SwarmError } from "../../base/errors.ts";
import { PORT_MAX } from "../../base/units.ts";
import { FORK_LABEL } from "../service/options/fork.ts";
import { hostName } from "../service/options/host-names.ts";
import type { Destination } from "../state/overlay.ts";
import type { Network } from "../state/rows.ts";
import { stackOf } from "../state/stack-names.ts";
import type { StateView } from "../state/view.ts";
import { canonicalIp } from "../text/ip.ts";

/**
 * The destinations that a fork may reach (`Fork.allowed`). Specs need nothing for them: the allocator
 * connects each new task on a network of such a fork to the ingress network, whose rules let only these
 * connections pass. The list changes only in a refresh, which replaces all tasks.
 */

const HOST_AND_PORT = /^(?:\[([^\]]*:[^\]]*)\]|([^:]+)):([0-9]+)$/;
/** In a container, these lead to the container itself, or are not routed. */
const NOT_OUTSIDE = /^(?:localhost$|127(?:\.\d+){3}$|0\.0\.0\.0$|::1?$|fe80:)/;

/** The destination, or else why the text is none. */
function readDestination(text: string): Destination | string {
  const [, inBrackets, plain, digits] = HOST_AND_PORT.exec(text) ?? [];
  const given = inBrackets ?? plain;
  if (given === undefined) {
    return "expected HOST:PORT, such as api.example.com:443, 192.0.2.7:5432 or [2001:db8::7]:443";
  }
  const host = canonicalIp(given) ?? hostName(given);
  if (host === null) return `${given} is neither a host name nor an address`;
  if (NOT_OUTSIDE.test(host)) return `${given} does not lead out of a container`;
  const port = Number(digits);
  return port >= 1 && port <= PORT_MAX ? { host, port } : `the port must be from 1 to ${PORT_MAX}`;
}

/** Reads HOST:PORT. Throws invalid_argument. */
export function parseDestination(text: string): Destination {
  const found = readDestination(text);
  if (typeof found !== "string") return found;
  throw new SwarmError("invalid_argument", `invalid destination "${text}": ${found}`);
}

/** The name of the fork to which the network belongs. Undefined for any other network. */
export function forkOfNetwork(network: Network | undefined): string | undefined {
  const labels = network?.spec.Labels;
  return labels?.[FORK_LABEL] === undefined ? undefined : stackOf(labels);
}

/** What a task on these networks may reach. Null unless one of them belongs to a fork. */
export function allowedOn(
  view: StateView,
  networks: readonly { readonly networkId: string }[],
): readonly Destination[] | null {
  const name = networks
    .map(({ networkId }) => forkOfNetwork(view.table("networks").get(networkId)))
    .find(fork => fork !== undefined);
  if (name === undefined) return null;
  const texts = view.table("forks").get(name)?.allowed ?? [];
  return texts.map(readDestination).filter(found => typeof found !== "string");
}
