/**
 * On SIGUSR1, Node.js opens its debugger, unless the program listens to that signal. The debugger
 * runs any code with the rights of the process for everybody who can connect. It also opens for a
 * signal that comes before the first line of the program. This flag gives it an address to which
 * the kernel allows no TCP connection. `--disable-sigusr1` would keep the signal from the program
 * too, and older versions of Node.js refuse it.
 */
export const UNREACHABLE_DEBUGGER = "--inspect-port=255.255.255.255:9229";

/**
 * These flags prefer little memory to speed, because the daemon runs on each host beside the user's
 * programs. The young generation is small. The old one is collected when it has grown by 40 %,
 * while Node.js would let it double. A leader under load needs a third less memory. Below 40 MB only
 * `MemoryTrimmer` has the old generation collected. This costs a busy leader some 10 MB, but
 * otherwise it would spend a third of the processor time of each commit on collecting the end of the
 * log again and again.
 *
 * Only the daemon has them. With such flags Node.js compiles its own modules at each start, which
 * takes a third as long as the start itself.
 */
export const DAEMON_FLAGS = [
  "--max-semi-space-size=4",
  "--heap-growing-percent=40",
  "--initial-old-space-size=40",
  // Of the two optimizing compilers, this one costs 1.5 MB and only shortens the warm-up.
  "--no-maglev",
  // `MemoryTrimmer` calls `vm.measureMemory`, and the warning would break the format of the log.
  "--disable-warning=ExperimentalWarning",
] as const;

/**
 * The daemon's environment. Each part that writes to a disk that hangs keeps one of Node.js' threads for
 * files. With the usual four, none would be left for the log, the proxy's files or the look-up of a name.
 */
export const DAEMON_ENV = { UV_THREADPOOL_SIZE: "16" } as const;
