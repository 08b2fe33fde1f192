export { down } from "./down.ts";
export { run } from "./run.ts";
export { exec, logs, ps } from "./services.ts";
export { config, up } from "./up.ts";
