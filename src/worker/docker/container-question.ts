import { type IncomingMessage, request } from "node:http";
import type { Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/deadline.ts";
import { isSwarmError, SwarmError } from "../../base/errors.ts";
import type { CheckTarget } from "../../model/service/options/checks.ts";
import { connectToContainer } from "./container-port.ts";

/** Status codes from 200 to 399 are good, as in Kubernetes. */
const GOOD_FROM = 200;
const BAD_FROM = 400;

/**
 * Makes a health check: connects to the port in the network namespace of the process. Rejects with
 * the reason if there is no good answer.
 */
export async function checkContainer(
  pid: number,
  target: CheckTarget,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const { scheme, port, timeoutMs } = target;
  try {
    await withDeadline(clock, "check", timeoutMs, signal, async inner => {
      const socket = await connectToContainer(pid, port, inner);
      try {
        if (scheme !== "tcp") await getFrom(socket, target, inner);
      } finally {
        socket.destroy();
      }
    });
  } catch (error) {
    if (!isSwarmError(error, "deadline_exceeded")) throw error;
    throw new SwarmError("deadline_exceeded", `no answer within ${timeoutMs} ms`);
  }
}

/** Sends a GET over the connection. Rejects unless the status is good. */
export function getFrom(
  socket: Socket,
  target: Omit<CheckTarget, "timeoutMs">,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const { scheme, port, path, headers } = target;
  // A health check accepts any certificate.
  const secured = (): Socket => connectTls({ socket, rejectUnauthorized: false });
  return new Promise((resolve, reject) => {
    const asking = request({
      createConnection: () => (scheme === "https" ? secured() : socket),
      path,
      headers: {
        Host: `localhost:${port}`,
        "User-Agent": "swarmd",
        Connection: "close",
        ...headers,
      },
      signal,
    });
    asking.once("error", reject);
    asking.once("response", response => {
      const { statusCode = 0 } = response;
      if (statusCode >= GOOD_FROM && statusCode < BAD_FROM) resolve(response);
      else reject(new SwarmError("failed_precondition", `answered ${statusCode}`));
    });
    asking.end();
  });
}
