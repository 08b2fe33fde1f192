import { cidrText, masked, parseCidr } from "./ip.ts";

/** The network of a CIDR or of a single address, as it is stored. Null for other strings. */
export function networkText(text: string): string | null {
  const network = parseCidr(text.includes("/") ? text : `${text}/${text.includes(":") ? 128 : 32}`);
  return network === null ? null : cidrText(masked(network));
}

/** Reads up to `max` networks with commas between them. Null for other strings. */
export function parseNetworks(text: string, max: number): readonly string[] | null {
  const networks = text.split(",").map(entry => networkText(entry.trim()));
  const valid = networks.filter(network => network !== null);
  return valid.length < networks.length || valid.length > max ? null : [...new Set(valid)];
}
