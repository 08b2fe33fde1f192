export { printHistory, rollBack } from "../releases/releases.ts";
export { config } from "./config.ts";
export { down } from "./down.ts";
export { projectName } from "./open.ts";
export { run } from "./run.ts";
export { exec, logs, ps } from "./services.ts";
export { up } from "./up.ts";
