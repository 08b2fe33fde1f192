import {
  afterFirst,
  labels,
  type Mask,
  masked,
  variables,
  whole,
} from "../../model/access/masks.ts";
import type { Person } from "../../model/access/person.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { MOUNT_MASK } from "../../model/service/hidden-values.ts";
import { parseJson } from "../http/json-body.ts";
import { onlyAdmins } from "./refusals.ts";

/** Checks the requests of remote users to the containers of their tasks, and filters the answers. */

/**
 * Checks the body of an exec request, and returns the body to pass on. Throws permission_denied for
 * `docker exec --privileged`, which gives host privileges. The Engine ignores the case of field names.
 */
export function checkedExecBody(person: Person, body: Buffer): Buffer {
  const asked = fieldsOf(parseJson(body.toString("utf8")));
  const isPrivileged = Object.entries(asked).some(
    ([name, value]) => name.toLowerCase() === "privileged" && value !== false,
  );
  if (isPrivileged) throw onlyAdmins(person, "docker exec --privileged");
  // Serialize again, so that the Engine reads exactly what was checked, even if a key occurred twice.
  return Buffer.from(JSON.stringify(asked));
}

/** What `withoutValues` hides of a service, under the names that the Engine has for it. */
const CONTAINER_MASK: Mask = {
  // These two are in lists of containers.
  Command: whole,
  Labels: labels,
  Path: whole,
  Args: whole,
  Config: {
    Env: variables,
    Entrypoint: whole,
    Cmd: whole,
    Healthcheck: { Test: afterFirst },
    Labels: labels,
    Hostname: whole,
    WorkingDir: whole,
    User: whole,
  },
  HostConfig: {
    LogConfig: { Config: whole },
    Mounts: MOUNT_MASK,
    ExtraHosts: whole,
    Sysctls: whole,
  },
};

/** The Engine's description of a container, for a role below `deploy`. */
export function withoutContainerValues(container: unknown): unknown {
  return masked(CONTAINER_MASK, container);
}
