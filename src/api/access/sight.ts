import type { SwarmEvent } from "../../control/swarm-events.ts";
import type { Person } from "../../model/access/person.ts";
import { roleInCluster, roleOn } from "../../model/access/projects.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { parseJson } from "../http/json-body.ts";

/** Nodes belong to nobody, so only people with a right for the whole cluster see their events. */
export function seesEvent(person: Person, { type, attributes }: SwarmEvent): boolean {
  if (type === "node") return roleInCluster(person) !== null;
  return roleOn(person, attributes[type === "backup" ? "service" : "name"] ?? "") !== null;
}

/** Every container of a task has this label, and events contain the labels. */
const SERVICE_LABEL = "com.docker.swarm.service.name";

/** @param line - an event of the Engine in JSON. */
export function seesEngineEvent(person: Person, line: string): boolean {
  const { Type, Actor } = fieldsOf(parseJson(line));
  const service = fieldsOf(fieldsOf(Actor)["Attributes"])[SERVICE_LABEL];
  return Type === "container" && typeof service === "string" && roleOn(person, service) !== null;
}
