import type { SwarmEvent } from "../../control/swarm-events.ts";
import { labels, type Mask, masked } from "../../model/access/masks.ts";
import type { Person, Role } from "../../model/access/person.ts";
import { isAtLeast, roleInCluster, roleOn } from "../../model/access/projects.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { parseJson } from "../http/json-body.ts";

/** Whether the person may see an event of the cluster. Node events need a role in the whole cluster. */
export function seesEvent(person: Person, { type, attributes }: SwarmEvent): boolean {
  if (type === "node") return roleInCluster(person) !== null;
  return roleOn(person, attributes[type === "backup" ? "service" : "name"] ?? "") !== null;
}

/** Every container of a task has this label, and events contain the labels. */
const SERVICE_LABEL = "com.docker.swarm.service.name";

/** The person's role for the container with these labels. Null if it is not of a task that they may see. */
export function roleOnContainer(person: Person, containerLabels: unknown): Role | null {
  const service = fieldsOf(containerLabels)[SERVICE_LABEL];
  return typeof service === "string" ? roleOn(person, service) : null;
}

/** The attributes of an event that the Engine adds to the container's labels. */
const EVENT_ATTRIBUTES = ["name", "image", "exitCode", "signal", "execID", "execDuration"];

/** The actions `exec_create` and `exec_start` end with their command, also those of health checks. */
const withoutCommand: Mask = action => action.replace(/^(exec_\w+): .*/s, "$1: (hidden)");

const EVENT_MASK: Mask = {
  Action: withoutCommand,
  status: withoutCommand,
  Actor: { Attributes: (text, key) => (EVENT_ATTRIBUTES.includes(key) ? text : labels(text, key)) },
};

/** What the person may see of an event of the Engine, which `line` has as JSON. Null if nothing. */
export function shownEngineEvent(person: Person, line: string): string | null {
  const event = fieldsOf(parseJson(line));
  const role = roleOnContainer(person, fieldsOf(event["Actor"])["Attributes"]);
  if (event["Type"] !== "container" || role === null) return null;
  if (isAtLeast(role, "deploy")) return line;
  // `timeNano` has more digits than a number, so numbers keep their source text.
  const exact: unknown = JSON.parse(line, keepDigits);
  return JSON.stringify(masked(EVENT_MASK, exact));
}

function keepDigits(_key: string, value: unknown, context?: { readonly source?: string }): unknown {
  return typeof value === "number" ? JSON.rawJSON(context?.source ?? "") : value;
}
