import { PORT_MAX } from "../../../src/base/units.ts";
import { familyOf, parseCidr } from "../../../src/model/text/ip.ts";

export function isManagerCount(text: string): boolean {
  return /^[1357]$/.test(text);
}

/** All managers get the same value, so it cannot be an address of one of them. */
export function isApiAddr(text: string): boolean {
  const [, port] = /^(?:0\.0\.0\.0|\[::\]):([1-9]\d{0,4})$/.exec(text) ?? [];
  return port !== undefined && Number(port) <= PORT_MAX;
}

/** Hosts reach each other by IPv4. */
export function isNetwork(text: string): boolean {
  return familyOf(text) === "ipv4" && parseCidr(text) !== null;
}
