import { MS_PER_MINUTE } from "../../base/units.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import {
  awaitsListening,
  declaredTcpPorts,
  isDeclared,
  isInRange,
  isRequestPort,
  routedPorts,
} from "../../model/service/listening.ts";
import { readService } from "../../model/service/read-service.ts";
import { targetKey } from "../../model/service/service-port.ts";
import { hasCheck } from "../../model/service/start-order.ts";
import { CLIENT_WAIT_MS } from "../../model/state/client-wait.ts";
import type { CheckStatus } from "./check-tally.ts";

/**
 * Rules about the ports on which a task listens. They have two users:
 * - usage-meter.ts marks the load of a task during its "start-up". For a task without a check, that lasts
 *   until it listens on a port of its service (`awaitedPorts`).
 * - port-watch.ts polls the ports. Each poll is a "reading". An update may keep a new task from being ready
 *   until certain ports are open (`withAwaitedPorts`).
 */

/** The start-up ends after this time anyway: some programs never listen, or hide their sockets. */
const START_UP_MAX_MS = 10 * MS_PER_MINUTE;
/** A new task waits this long for a port that only its predecessor has shown: the release may drop it. */
const UNDECLARED_WAIT_MS = MS_PER_MINUTE;
/** A task that takes no requests at all is more likely still starting, so it gets more time. */
const FIRST_PORT_WAIT_MS = 4 * MS_PER_MINUTE;
const FIRST_READING_MS = 250;
const START_UP_READING_MS = 1_000;
/** While a declared port is closed, the polling interval grows to this share of the task's age. */
const CLOSED_PORT_SHARE = 1 / 30;
/** While a start waits for a port, it is delayed by at most this share. */
const AWAITED_SHARE = 1 / 8;
const URGENT_READING_MS = 100;
const LATE_READING_MS = 10 * MS_PER_MINUTE;
/** A local address and port, and the state: LISTEN for TCP, unconnected for UDP (proc_net(5)). */
const SOCKETS = {
  tcp: / (\w+):(\w{4}) \w+:0000 0A /g,
  udp: / (\w+):(\w{4}) \w+:0000 07 /g,
} as const;
/** 127.0.0.0/8, also mapped to IPv6, and ::1, in little-endian words. */
const LOOPBACK = /^(?:(?:0{16}FFFF0000)?\w{6}7F|0{24}01000000)$/;

export type Protocol = keyof typeof SOCKETS;

/** The ports that end the start-up, such as `80/tcp`. Empty with a check, or after `START_UP_MAX_MS`. */
export function awaitedPorts(spec: ServiceSpec, runningMs: number): readonly string[] {
  const service = readService(spec);
  if (hasCheck(service) || runningMs >= START_UP_MAX_MS) return [];
  return [...service.ports.map(targetKey), ...routedPorts(service).map(port => `${port}/tcp`)];
}

/** The ports that accept clients from outside the container, from the kernel's table of sockets. */
export function portsInTable(protocol: Protocol, table: string): readonly number[] {
  return [...table.matchAll(SOCKETS[protocol])]
    .filter(([, address = ""]) => !LOOPBACK.test(address))
    .map(([, , port = ""]) => Number.parseInt(port, 16));
}

/** Who waits for a port of a task to open: clients whose connections are held back, its start, or nobody. */
export type PortWaiter = "clients" | "start" | "nobody";

/**
 * Delay until the ports are polled again. Each poll walks all sockets of the host, so the delay grows with
 * `watchedMs`, the time since polling began. The first case that applies decides:
 * - Clients wait, for at most `CLIENT_WAIT_MS`: from 0.1 s to 1 s.
 * - Its start waits, or clients still do: from 0.1 s to 1 s, as 1/8 of `watchedMs`.
 * - No port is open during the start-up, or a declared one is closed: it doubles up to 1 s or 1/30 of
 *   `watchedMs`.
 * - Otherwise it doubles up to 10 minutes.
 */
export function nextReadingMs(
  spec: ServiceSpec,
  listening: readonly number[],
  watchedMs: number,
  waiter: PortWaiter,
): number {
  // Urgent polling slows down too, because the new version may never open the port.
  if (waiter === "clients" && watchedMs < CLIENT_WAIT_MS) {
    return Math.max(URGENT_READING_MS, (START_UP_READING_MS * watchedMs) / CLIENT_WAIT_MS);
  }
  if (waiter !== "nobody")
    return Math.min(Math.max(URGENT_READING_MS, AWAITED_SHARE * watchedMs), START_UP_READING_MS);
  // Waiting as long again as the polling has lasted doubles the delay each time.
  const doubledMs = Math.max(FIRST_READING_MS, watchedMs);
  const service = readService(spec);
  const lacksPort =
    listening.length === 0 ||
    declaredTcpPorts(service).some(range => !listening.some(port => isInRange(port, range)));
  // A command that deploys a new site waits for its ports, and the next release takes its order from them,
  // so they must be noticed soon. But many programs never open a port, so the delay still grows.
  if (lacksPort && awaitsListening(service) && watchedMs < START_UP_MAX_MS)
    return Math.min(doubledMs, Math.max(START_UP_READING_MS, CLOSED_PORT_SHARE * watchedMs));
  return Math.min(doubledMs, LATE_READING_MS);
}

/**
 * Whether the health of a task may be checked before the Engine does it. A program may pass its check before
 * it has opened its last port, and compose files rely on the Engine's interval to cover that time. If there
 * are no `former` ports, or one of them never opens, the Engine's check decides.
 */
export function mayCheckEarly(
  former: readonly number[] | undefined,
  listening: readonly number[] | null,
): boolean {
  if (former === undefined) return true;
  return former.length > 0 && former.every(port => listening?.includes(port));
}

/** How long after its start a task that listens on these ports waits for undeclared ones. */
export function undeclaredWaitMs(listening: readonly number[]): number {
  return listening.some(isRequestPort) ? UNDECLARED_WAIT_MS : FIRST_PORT_WAIT_MS;
}

/**
 * The `awaited` ports that still hold a new task back. The undeclared ones do not once the wait for them is
 * over, or once the task has opened a port that its predecessor lacked: the release has then moved the port.
 */
export function stillAwaited(
  spec: ServiceSpec,
  awaited: readonly number[],
  listening: readonly number[] | null,
  isWaitOver: boolean,
): readonly number[] {
  const hasMoved = listening?.some(port => isRequestPort(port) && !awaited.includes(port));
  return isWaitOver || hasMoved
    ? awaited.filter(port => isDeclared(readService(spec), port))
    : awaited;
}

/** Marks the task as not ready while an awaited port is closed. `listening` is null until it is known. */
export function withAwaitedPorts(
  checks: CheckStatus,
  awaited: readonly number[],
  listening: readonly number[] | null,
): CheckStatus {
  const missing = awaited.filter(port => !listening?.includes(port));
  if (missing.length === 0 || !checks.isReady || !checks.isLive) return checks;
  const ports = `${missing.length === 1 ? "port" : "ports"} ${missing.join(", ")}`;
  return { ...checks, isReady: false, why: `it does not listen on ${ports}, or only on localhost` };
}
