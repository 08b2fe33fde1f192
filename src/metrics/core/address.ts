import { PORT_MAX } from "../../base/units.ts";

/** The address and port of the metrics. */
export interface HttpAddress {
  readonly host: string;
  readonly port: number;
}

/**
 * Reads ADDRESS:PORT. Null for other texts. Names of hosts and interfaces are not accepted, because
 * they do not show who can connect.
 */
export function parseHttpAddress(text: string): HttpAddress | null {
  const [, v6, v4, port = ""] =
    /^(?:\[([0-9a-fA-F:.]+)\]|(localhost|\d+\.\d+\.\d+\.\d+)):(\d{1,5})$/.exec(text) ?? [];
  const host = v6 ?? v4;
  const isPort = port !== "" && Number(port) <= PORT_MAX;
  return host === undefined || !isPort ? null : { host, port: Number(port) };
}

/** Whether only this host can connect to it. */
export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127\.\d+\.\d+\.\d+$/.test(host);
}
