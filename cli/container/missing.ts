import { type ApiClient, ApiError } from "../client.ts";
import { CliError } from "../errors.ts";

/**
 * Does `work` in a container. A daemon that does not know the task asks its own Engine, whose "No
 * such container" misleads: a worker knows no tasks by name.
 */
export async function inContainer<T>(
  client: ApiClient,
  task: string,
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const isUnknown =
      error instanceof ApiError &&
      error.status === 404 &&
      error.message.includes("No such container");
    if (!isUnknown) throw error;
    // On a worker, or in no cluster, this fails with the remedy.
    await client.get("/swarm");
    throw new CliError(`no such task or container: ${task}. To list tasks: swarmd ps`);
  }
}
