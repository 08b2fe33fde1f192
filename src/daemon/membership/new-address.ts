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
 * Returns the node's state with its addresses resolved again; the same object if nothing has changed.
 * An address given to `init` or `join` is kept until the daemon's setting changes. An address that came
 * from a setting or from the interfaces follows that source. Throws invalid_argument if a new setting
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

/**
 * Updates the listen address. `listening`, like `advertised` below, records the origin of the address:
 * the daemon's setting at that time, and whether the user gave the address instead (`asked`).
 */
function followListening(state: NodeState, setting: string, interfaces: Interfaces): NodeState {
  const { listening, listenAddr: present, advertiseAddr } = state;
  // STORED(0.1): that release did not record where the address came from.
  if (listening === undefined) return { ...state, listening: { setting, asked: true } };
  const hasSettingChanged = listening.setting !== setting;
  // An address that the user gave, or that the setting spells out, does not depend on the interfaces.
  if (!hasSettingChanged && (listening.asked || isIP(hostPart(setting)) !== 0)) return state;
  const resolve = (): string => resolveListenAddr(setting, interfaces);
  const listenAddr = hasSettingChanged ? resolve() : keepOrResolve(present, resolve, interfaces);
  const next = { ...state, listenAddr, listening: { setting, asked: false } };
  // The advertised port follows the listening port, unless the two differed before.
  if (portOf(advertiseAddr) !== portOf(present)) return next;
  return advertise(next, hostPrefix(advertiseAddr) + portOf(listenAddr));
}

/** Updates the advertised address, and the record of how it was chosen. */
function followAdvertised(state: NodeState, setting: string, interfaces: Interfaces): NodeState {
  const { advertised, advertiseAddr: present } = state;
  const addr = currentAdvertiseAddr(state, setting, interfaces);
  if (addr === present) {
    if (advertised?.setting === setting) return state;
    // Only the setting has changed. Without one, the address is kept as if the user had given it.
    return { ...state, advertised: { setting, asked: setting === "" } };
  }
  // If the node listened only on the old advertised address, it now listens on the new address.
  const listenAddr = state.listenAddr.replace(hostPrefix(present), hostPrefix(addr));
  return advertise({ ...state, listenAddr, advertised: { setting, asked: false } }, addr);
}

/** Updates the address for overlay traffic, if the user gave an interface for it. */
function followDataPath(state: NodeState, interfaces: Interfaces): NodeState {
  const { dataPathInterface: name, dataPathAddr: present } = state;
  if (name === undefined) return state;
  const resolve = (): string => resolveDataPathAddr(name, interfaces);
  const dataPathAddr = keepOrResolve(present, resolve, interfaces);
  return { ...state, dataPathAddr };
}

/** Sets the advertised address, also in this node's own entry in the list of managers. */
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

/** The `host:` part of host:port. */
function hostPrefix(addr: string): string {
  return addr.slice(0, addr.lastIndexOf(":") + 1);
}

function portOf(addr: string): string {
  return addr.slice(addr.lastIndexOf(":") + 1);
}

/** The address that the node should advertise now, which may be the one that it has. */
function currentAdvertiseAddr(state: NodeState, setting: string, interfaces: Interfaces): string {
  const { advertised, advertiseAddr, listenAddr } = state;
  const resolve = (): string => resolveAdvertiseAddr(setting, listenAddr, interfaces);
  // A new setting applies at once. If the setting was removed, the address stays.
  if (advertised?.setting !== setting) return setting === "" ? advertiseAddr : resolve();
  // Keep an address that the user gave: behind NAT, no interface has it. Replace only a detected address.
  return advertised.asked ? advertiseAddr : keepOrResolve(advertiseAddr, resolve, interfaces);
}

/**
 * Returns `present` as long as the host has that address, even if its interface has others too.
 * Otherwise returns the address that `resolve` finds, or `present` if it finds none.
 */
function keepOrResolve(present: string, resolve: () => string, interfaces: Interfaces): string {
  if (isLocal(hostPart(present), interfaces)) return present;
  try {
    const addr = resolve();
    // An interface that comes up may get its IPv6 address first. Wait for IPv4, which the other hosts use.
    return isIPv4(hostPart(present)) && !isIPv4(hostPart(addr)) ? present : addr;
  } catch (error) {
    // The host has several candidates, or none at the moment. Keep the old address, which may return.
    if (isSwarmError(error, "invalid_argument")) return present;
    throw error;
  }
}

function isLocal(host: string, interfaces: Interfaces): boolean {
  return Object.values(interfaces).some(list => list.some(({ address }) => address === host));
}
