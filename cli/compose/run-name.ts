import { runNameOf } from "../../src/model/service/container-names.ts";
import { isTerminal } from "../../src/model/state/task-state.ts";
import { orNull } from "../client.ts";
import { reachState } from "../container/one-off.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { ofStack } from "../stack/removal.ts";
import type { ApiService, ApiTask } from "../types.ts";

/** `swarmd compose run --name`. */

/** Scripts rely on the refusal of a name that is in use, so that a command does not run twice at once. */
export async function checkRunName(
  context: CliContext,
  stack: string,
  name: string,
): Promise<void> {
  if (!/^[a-zA-Z0-9][\w.-]+$/.test(name)) {
    const text = `invalid container name "${name}": use two or more letters, digits, _, . and -`;
    throw new CliError(text, EXIT_USAGE);
  }
  const [client, query] = [context.client(), { filters: ofStack(stack) }];
  const [services, tasks] = await Promise.all([
    client.get<ApiService[]>("/services", query),
    client.get<ApiTask[]>("/tasks", query),
  ]);
  const hasEnded = ({ ID }: ApiService): boolean =>
    tasks.some(({ ServiceID, Status }) => ServiceID === ID && isTerminal(Status.State));
  const job = services.find(service => runNameOf(service.Spec) === name && !hasEnded(service))?.Spec
    .Name;
  if (job !== undefined)
    throw new CliError(
      `the name ${name} is already in use. To end that run: swarmd service rm ${job}`,
    );
}

/** The next line of a script may be `docker exec NAME`. */
export async function untilNamed(context: CliContext, job: string, name: string): Promise<void> {
  await reachState(context, job, "running", `The job continues: swarmd service ps ${job}`);
  if ((await orNull(context.client().get(`/containers/${name}/json`), [403, 404])) !== null) return;
  context.warn(
    `warning: docker finds this container only as ${job}. ` +
      `The name ${name} needs a service with a network`,
  );
}
