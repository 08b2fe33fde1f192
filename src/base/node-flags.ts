/**
 * A flag that disables the debugger, by giving it an address that no TCP connection can reach. On
 * SIGUSR1, Node.js opens its debugger unless the program already listens to that signal, and anyone who
 * connects can run code as this process. `--disable-sigusr1` would hide the signal from the program
 * too.
 */
export const UNREACHABLE_DEBUGGER = "--inspect-port=255.255.255.255:9229";

/**
 * The daemon's Node.js flags. They trade speed for memory, because the daemon runs on every host next
 * to the user's programs. The young generation is small. The old generation is collected when it has
 * grown by 40 % instead of doubling, so a leader under load needs a third less memory.
 *
 * Below 40 MB, only `MemoryTrimmer` triggers a collection of the old generation. That costs a busy
 * leader some 10 MB. Otherwise it would spend a third of each commit's CPU time on collections that
 * scan the end of the log again and again.
 *
 * Other commands do not use these flags. With them, Node.js recompiles its own modules at each start,
 * which makes the start a third longer.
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
 * The daemon's environment, with a larger thread pool. Each part that writes to a hanging disk blocks
 * one thread. With the default of four, none would be left for the log, the proxy's files or DNS
 * look-ups.
 */
export const DAEMON_ENV = { UV_THREADPOOL_SIZE: "16" } as const;
