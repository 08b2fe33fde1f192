import type { Clock, Timer } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { US_PER_MS, US_PER_S } from "../base/units.ts";

/** The default watchdog time-out. While the event loop hangs, containers get no DNS answers. */
const DEFAULT_TIMEOUT_US = 20 * US_PER_S;
const NOTIFICATIONS_PER_TIMEOUT = 4;

/** Constants of Linux. */
const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0x80000;
const MSG_DONTWAIT = 0x40;

export interface WatchdogDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Whether a restarted daemon would be locked (autolock), and wait for a user to give the unlock key. */
  readonly locksAtRestart: () => boolean;
}

/**
 * Makes systemd restart the daemon if its event loop hangs (sd_notify(3)). The daemon enables the watchdog
 * itself, instead of `WatchdogSec` in the unit. After a downgrade, that setting would make systemd keep
 * killing the earlier release, which sends no notifications.
 *
 * systemd cannot tell a hanging daemon from a paused virtual machine, so it may restart a healthy daemon.
 * With autolock, that daemon would stay down until a user unlocks it. So the watchdog is off in that case,
 * unless the user has set `WatchdogSec`.
 */
export class Watchdog {
  readonly #deps: WatchdogDeps;
  #timer: Timer | null = null;

  constructor(deps: WatchdogDeps) {
    this.#deps = deps;
  }

  async start(env: NodeJS.ProcessEnv, pid: number): Promise<void> {
    const { NOTIFY_SOCKET, SYSTEMD_EXEC_PID, WATCHDOG_USEC } = env;
    // A daemon that `swarmd init` has started may inherit the variables of another unit.
    if (NOTIFY_SOCKET === undefined || SYSTEMD_EXEC_PID !== String(pid)) return;
    const { clock, logger, locksAtRestart } = this.#deps;
    // The unit's `WatchdogSec`, or 0 without one. A limit of 0 turns the watchdog off.
    const configuredUs = Number(WATCHDOG_USEC) || 0;
    const timeoutUs = configuredUs || DEFAULT_TIMEOUT_US;
    try {
      const notify = await notifier(NOTIFY_SOCKET);
      const beat = (): void => {
        const limitUs = locksAtRestart() ? configuredUs : timeoutUs;
        const errno = notify(`WATCHDOG_USEC=${limitUs}\nWATCHDOG=1`);
        if (errno !== 0) logger.warn("cannot notify systemd's watchdog", { errno });
        this.#timer = clock.setTimer(
          "watchdog",
          timeoutUs / US_PER_MS / NOTIFICATIONS_PER_TIMEOUT,
          beat,
        );
      };
      beat();
    } catch (error) {
      logger.warn("systemd will not restart a daemon that hangs", { error: errorMessage(error) });
    }
  }

  stop(): void {
    this.#timer?.cancel();
  }
}

/**
 * Returns a function that sends a message to systemd, and returns the errno or 0. It calls the C
 * library, because Node.js has no Unix datagram sockets.
 */
async function notifier(path: string): Promise<(text: string) => number> {
  const { default: koffi } = await import("koffi");
  const library = koffi.load(null);
  const sendto = library.func(
    "long sendto(int, const void *, size_t, int, const void *, uint32_t)",
  );
  const family = new Uint8Array(new Uint16Array([AF_UNIX]).buffer);
  // struct sockaddr_un. A leading "@" stands for an abstract socket, whose name begins with a zero byte.
  const address = Buffer.concat([family, Buffer.from(path.replace(/^@/, "\0"))]);
  // The socket stays open, so that running out of file descriptors does not look like a hang.
  const fd: number = library.func("int socket(int, int, int)")(
    AF_UNIX,
    SOCK_DGRAM | SOCK_CLOEXEC,
    0,
  );
  if (fd < 0) throw new Error(`cannot create a socket: error ${koffi.errno()}`);
  return text => {
    const data = Buffer.from(text);
    const sent = sendto(fd, data, data.length, MSG_DONTWAIT, address, address.length);
    return sent < 0 ? koffi.errno() : 0;
  };
}
