import type { Person } from "../../model/access/person.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { hideVariables } from "../../model/service/hidden-values.ts";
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

/** The Engine's description of a container, without the values of its variables. */
export function withoutVariables(json: string): string {
  const container = fieldsOf(parseJson(json));
  const config = fieldsOf(container["Config"]);
  const variables = Array.isArray(config["Env"]) ? config["Env"].map(String) : [];
  return JSON.stringify({ ...container, Config: { ...config, Env: hideVariables(variables) } });
}
