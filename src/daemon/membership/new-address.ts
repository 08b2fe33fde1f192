import { isIP, isIPv4 } from "node:net";
import { deepEqual } from "../../base/deep-equal.ts";
import { isSwarmError } from "../../base/errors.ts";
import type { DaemonConfig } from "../config.ts";
import type { NodeState } from "../disk/node-state.ts";
import {
  hostPart,
  type Interfaces,
  resolveAdvertiseAddr,
  resolveDataPathAddr,
  resolveListenAddr,
} from "../node/addresses.ts";

type Settings = Pick<DaemonConfig, "advertiseAddr" | "listenAddr">;

/**
 * Returns the node's state with its addresses for this start; the same object if nothing has
 * changed. An address given to `init` or `join` stays until the daemon's own setting changes. An
 * address from a setting or the interfaces follows them. Throws invalid_argument if a new setting
 * names no address of this host.
 */
export function movedState(
  state: NodeState,
  settings: Settings,
  interfaces: Interfaces,
): NodeState {
  const listening = followListening(state, settings.listenAddr, interfaces);
  const advertising = followAdvertised(listening, settings.advertiseAddr, interfaces);
  const moved = followDataPath(advertising, interfaces);
  return deepEqual(moved, state) ? state : moved;
}

function followListening(state: NodeState, setting: string, interfaces: Interfaces): NodeState {
  const { listening, listenAddr: present, advertiseAddr } = state;
  // COMPAT(0.1): release 0.1 did not record where the address came from.
  if (listening === undefined) return { ...state, listening: { setting, asked: true } };
  const isNew = listening.setting !== setting;
  if (!isNew && (listening.asked || isIP(hostPart(setting)) !== 0)) return state;
  const resolve = (): string => resolveListenAddr(setting, interfaces);
  const listenAddr = isNew ? resolve() : successor(present, resolve, interfaces);
  const next = { ...state, listenAddr, listening: { setting, asked: false } };
  if (portOf(advertiseAddr) !== portOf(present)) return next;
  return advertise(next, prefix(advertiseAddr) + portOf(listenAddr));
}

function followAdvertised(state: NodeState, setting: string, interfaces: Interfaces): NodeState {
  const { advertised, advertiseAddr: present } = state;
  const addr = addressNow(state, setting, interfaces);
  if (addr === present) {
    if (advertised?.setting === setting) return state;
    return { ...state, advertised: { setting, asked: setting === "" } };
  }
  // If the node listened on the old address only, it listens on the new one.
  const listenAddr = state.listenAddr.replace(prefix(present), prefix(addr));
  return advertise({ ...state, listenAddr, advertised: { setting, asked: false } }, addr);
}

function followDataPath(state: NodeState, interfaces: Interfaces): NodeState {
  const { dataPathInterface: name, dataPathAddr: present } = state;
  if (name === undefined) return state;
  const resolve = (): string => resolveDataPathAddr(name, interfaces);
  const dataPathAddr = successor(present, resolve, interfaces);
  return { ...state, dataPathAddr };
}

function advertise(state: NodeState, addr: string): NodeState {
  const managers = state.managers.map(manager =>
    manager === state.advertiseAddr ? addr : manager,
  );
  return { ...state, advertiseAddr: addr, managers };
}

/** Whether the setting is an interface, whose address may change while the node runs. */
export function isInterface(setting: string): boolean {
  return setting !== "" && isIP(hostPart(setting)) === 0;
}

/** `host:` of host:port. */
function prefix(addr: string): string {
  return addr.slice(0, addr.lastIndexOf(":") + 1);
}

function portOf(addr: string): string {
  return addr.slice(addr.lastIndexOf(":") + 1);
}

function addressNow(state: NodeState, setting: string, interfaces: Interfaces): string {
  const { advertised, advertiseAddr, listenAddr } = state;
  const resolve = (): string => resolveAdvertiseAddr(setting, listenAddr, interfaces);
  if (advertised?.setting !== setting) return setting === "" ? advertiseAddr : resolve();
  // Behind address translation, no interface has the advertised address. Only a found address is
  // replaced.
  return advertised.asked ? advertiseAddr : successor(advertiseAddr, resolve, interfaces);
}

/**
 * The present address while the host has it: an interface can have others, too. Then the one that
 * `resolve` finds, if there is one.
 */
function successor(present: string, resolve: () => string, interfaces: Interfaces): string {
  if (isLocal(hostPart(present), interfaces)) return present;
  try {
    const addr = resolve();
    // An interface may get its IPv6 address first, but hosts reach each other by IPv4.
    return isIPv4(hostPart(present)) && !isIPv4(hostPart(addr)) ? present : addr;
  } catch (error) {
    // The host has several addresses, or none at the moment: the present one may return.
    if (isSwarmError(error, "invalid_argument")) return present;
    throw error;
  }
}

function isLocal(host: string, interfaces: Interfaces): boolean {
  return Object.values(interfaces).some(list => list.some(({ address }) => address === host));
}
