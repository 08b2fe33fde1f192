import { SwarmError } from "../../base/errors.ts";
import type { ContainerOwner } from "../../control/core/tasks/container-owner.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { unscoped } from "../../model/state/stack-names.ts";
import { composeCommand } from "../../model/text/compose-commands.ts";
import { CLUSTER_LABEL } from "../../worker/core/container-config.ts";
import type { Exchange } from "../exchange.ts";
import { parseJson } from "../http/json-body.ts";

/** The commands of `docker` that change a container, and what replaces each for a compose service. */
const COMPOSE_WORDS = {
  rm: "rm -sf",
  stop: "stop",
  restart: "restart",
  pause: null,
  unpause: null,
} as const;
type Verb = keyof typeof COMPOSE_WORDS;

const SHORT_ID_CHARS = 12;

/**
 * Refuses a command such as `docker stop` for a task's container that the local Engine does not have. The
 * Engine would answer "No such container", which `docker rm -f` takes for success. Or it would change an
 * old container of the same name that the replica has left on this host.
 */
export async function refuseUnreachedTask(exchange: Exchange, verb: Verb): Promise<void> {
  const ref = exchange.param("ref");
  const { deps, signal } = exchange;
  const owner = await exchange.controlOrNull()?.call("task.containerOwner", { ref }, signal);
  if (!owner) return;
  const path = `/containers/${encodeURIComponent(ref)}/json`;
  const { status, body } = await deps.engine.request("GET", path, { signal });
  if (status === 200) {
    const { Id, Config } = fieldsOf(parseJson(body.toString()));
    const isOfTask = CLUSTER_LABEL in fieldsOf(fieldsOf(Config)["Labels"]);
    // The Engine may change a standalone container, and the task's current container.
    if (!isOfTask || Id === owner.containerId) return;
  }
  throw new SwarmError(
    "failed_precondition",
    `container ${ref} belongs to service ${owner.service}, and is on ${owner.host}. ` +
      adviceFor(verb, owner),
  );
}

function adviceFor(verb: Verb, { service, project, containerId }: ContainerOwner): string {
  const words = COMPOSE_WORDS[verb];
  return project === null || words === null
    ? `On that host, run: docker ${verb} ${containerId.slice(0, SHORT_ID_CHARS)}`
    : `Use: ${composeCommand(project, `${words} ${unscoped(project, service)}`)}`;
}
