import { isIPv4 } from "node:net";
import { hostNetworks } from "../../model/state/host-networks.ts";
import { readInterfaces } from "../../system/sockets/interfaces.ts";
import { readHostRoutes } from "../../system/sockets/network-namespace.ts";
import type { InfoAnswer } from "./answers.ts";

/** IPv4 networks that the host uses itself (addresses and routes), and its Engine's pools. */
export async function networksInUse(
  info: Pick<InfoAnswer, "DefaultAddressPools">,
): Promise<readonly string[]> {
  const addresses = Object.values(await readInterfaces()).flat();
  const routes = await readHostRoutes();
  return hostNetworks([
    ...addresses
      .filter(address => isIPv4(address.address))
      .map(address => `${address.address}/${address.prefixBits}`),
    ...parseRouteTable(routes),
    ...(info.DefaultAddressPools ?? []).map(({ Base }) => Base),
  ]);
}

/** CIDRs of the destinations in `/proc/net/route`, whose numbers are little-endian. */
export function parseRouteTable(text: string): readonly string[] {
  const [_heading, ...lines] = text.trim().split("\n");
  return lines.flatMap(line => {
    const [, destination = "", , , , , , mask = ""] = line.split("\t");
    // The prefix length is the number of ones in the mask.
    const bits = Number.parseInt(mask, 16).toString(2).replaceAll("0", "").length;
    const address = [...Buffer.from(destination, "hex")].reverse().join(".");
    return address === "" ? [] : `${address}/${bits}`;
  });
}
