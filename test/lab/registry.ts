import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { eventually } from "../support/eventually.ts";
import type { LabContext } from "./context.ts";
import { inUnderlay } from "./network.ts";
import { clientAddr } from "./plan.ts";

/**
 * Debian's registry stands in for Docker Hub. It runs outside all hosts, and their Engines use it as
 * a mirror, so images keep the names that users write.
 */

const PORT = 5000;
const START_TIMEOUT_MS = 60_000;

export function registryAddress(network: string): string {
  return `${clientAddr(network)}:${PORT}`;
}

/** The registry ends with the lab's network. */
export async function startRegistry(lab: LabContext): Promise<void> {
  const [addr, path] = [registryAddress(lab.config.network), join(lab.dir, "registry")];
  const storage = { filesystem: { rootdirectory: path } };
  await writeFile(`${path}.yml`, JSON.stringify({ version: "0.1", storage, http: { addr } }));
  const serve = 'setsid -f docker-registry serve "$0.yml" </dev/null >"$0.log" 2>&1';
  await inUnderlay(lab.dir, "registry", ["sh", "-c", serve, path]);
  await eventually(() => inUnderlay(lab.dir, "registry", ["curl", "-fsS", `http://${addr}/v2/`]), {
    what: `the registry answers (see ${path}.log)`,
    timeoutMs: START_TIMEOUT_MS,
  });
}

/** The arguments with which an Engine uses the registry. */
export function mirrorArgs(lab: LabContext): readonly string[] {
  const addr = registryAddress(lab.config.network);
  return ["--registry-mirror", `http://${addr}`, "--insecure-registry", addr];
}

/** The name under which an image of Docker Hub is pushed: an Engine pushes nothing to a mirror. */
export function mirroredName(lab: LabContext, image: string): string {
  return `${registryAddress(lab.config.network)}/${image.includes("/") ? "" : "library/"}${image}`;
}
