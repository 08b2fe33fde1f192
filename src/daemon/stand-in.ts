import { StandIn } from "../overlay/stand-in/stand-in.ts";
import { HostCommands } from "../system/host-commands.ts";
import { KernelRng } from "../system/kernel-rng.ts";
import { standardError } from "../system/log-output.ts";
import { newLogger } from "../system/logger.ts";
import { realClock } from "../system/real.ts";

/**
 * The entry point of `stand-in.js`, which answers DNS queries while the daemon is down. Its arguments
 * come from the daemon, which may be of an earlier release.
 */

const [script = "", nodeId = "", dir = "", pluginSocket = "", socketPath = ""] =
  process.argv.slice(1);
const log = standardError();
const logger = newLogger({ level: () => "info" }, log).child({ part: "stand-in" });
const commands = new HostCommands({ clock: realClock });
// Reports readiness with an empty line. Write errors are ignored, because the daemon may be dead.
const onReady = (): void => void process.stdout.on("error", () => undefined).write("\n");
const deps = { commands, clock: realClock, rng: new KernelRng(), logger, onReady };
const standIn = new StandIn({ script, nodeId, dir, pluginSocket, socketPath }, deps);
process.on("SIGTERM", () => standIn.stop());
await standIn.run();
await log.flushed();
process.exit();
