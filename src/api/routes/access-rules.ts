import { SwarmError } from "../../base/errors.ts";
import type { Person } from "../../model/access/person.ts";
import { isAtLeast, isLimited, roleAnywhere } from "../../model/access/projects.ts";
import { FALLBACK_API_VERSION, splitVersion } from "../../model/api/version.ts";
import { reachableRequest } from "../../model/node/container-requests.ts";
import { onlyAdmins } from "../access/refusals.ts";
import type { KnownRequests } from "./known-requests.ts";

/**
 * Throws permission_denied if the person may not send such a request. `url` is as the client sent it.
 * Operations of the cluster have their own rules (`control/access/rules.ts`).
 */
export function checkRequest(
  known: KnownRequests,
  person: Person | null,
  method: string,
  url: string,
): void {
  if (!isLimited(person)) return;
  const { path } = splitVersion(url.split("?", 1)[0] ?? "", FALLBACK_API_VERSION);
  // `RemoteContainers` asks the cluster about the container.
  if (reachableRequest(method, path)?.isStopOrStart === false) return;
  const rule = known.rule(method, path);
  if (rule === "operations") return;
  if (rule === "unknown") throw new SwarmError("not_found", `${path}: not found`);
  if (rule === "admin") throw onlyAdmins(person, `${method} ${path}`);
  if (isAtLeast(roleAnywhere(person), rule)) return;
  const text = `${method} ${path} needs the role ${rule}, which ${person.name} does not have`;
  throw new SwarmError("permission_denied", `${text}: an admin can grant it (swarmd access add)`);
}
