import type { Mount } from "../../model/api/service-spec.ts";
import { badRequest } from "../../model/api/validate-errors.ts";

/**
 * Checks of mounts that only the task's node can do, with the texts of moby's executor
 * (daemon/cluster/executor/container/validate.go). Throws invalid_argument, and the task is
 * rejected.
 */
export function checkMounts(mounts: readonly Mount[]): void {
  for (const mount of mounts) checkMount(mount);
}

function checkMount({ Type: type, Source: source = "", Target: target = "" }: Mount): void {
  if (!isAbsolute(target)) {
    throw badRequest(`invalid mount target, must be an absolute path: ${target}`);
  }
  if (type === "bind" && !isAbsolute(source)) {
    throw badRequest(`invalid bind mount source, must be an absolute path: ${source}`);
  }
  if (type === "volume" && isAbsolute(source)) {
    throw badRequest(`invalid volume mount source, must not be an absolute path: ${source}`);
  }
  if (type === "tmpfs" && source !== "") {
    throw badRequest("invalid tmpfs source, source must be empty");
  }
}

function isAbsolute(path: string): boolean {
  return path.startsWith("/");
}
