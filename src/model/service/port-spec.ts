import { PORT_MAX } from "../../base/units.ts";
import { PORT_PROTOCOL } from "../api/api-shapes.ts";

/** The short form of a published port: [ADDRESS:][PUBLISHED:]TARGET[/PROTOCOL]. */
export interface PortSpec {
  readonly address: string;
  /** If empty, the cluster chooses the port. */
  readonly published: string;
  readonly target: string;
  readonly protocol: string;
}

export type PortRange = readonly [first: number, last: number];

/** Splits the text without checking the parts. */
export function splitPortSpec(text: string): PortSpec {
  const parts = text.split(":");
  const [target = "", protocol = ""] = (parts.at(-1) ?? "").split("/");
  return {
    address: parts.slice(0, -2).join(":"),
    published: parts.at(-2) ?? "",
    target,
    protocol: protocol === "" ? "tcp" : protocol,
  };
}

/** Returns null for anything but a number from 0 to 65535. */
export function parsePort(text: string): number | null {
  const port = /^\d+$/.test(text) ? Number(text) : PORT_MAX + 1;
  return port <= PORT_MAX ? port : null;
}

/** Reads "80" or "80-90". Null for other texts. */
export function parsePortRange(text: string): PortRange | null {
  const [first = "", second = first] = text.split("-");
  const [start, end] = [parsePort(first), parsePort(second)];
  return start === null || end === null || end < start ? null : [start, end];
}

/** Returns null for an unknown protocol. */
export function parseProtocol(text: string): (typeof PORT_PROTOCOL.values)[number] | null {
  return PORT_PROTOCOL.values.find(known => known === text.toLowerCase()) ?? null;
}
