import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { compareTaskStates } from "../../src/model/state/task-state.ts";
import { type ApiClient, filtersQuery, orNull } from "../client.ts";
import { CliError } from "../errors.ts";
import { until } from "../hosts/until.ts";
import type { ApiTask } from "../types.ts";
import { type ApiObject, ENGINE_SOCKET, type OldSwarm } from "./core/swarm.ts";
import { type SwarmHost, swarmManager, type Takeover } from "./takeover.ts";

/**
 * A swarm gives the values of secrets only to tasks. So one task mounts them all, in memory, and root reads
 * them through /proc. Its image is empty, and it runs the host's own `sleep`: no registry is needed.
 */

/** The name of that service and of its image. */
export const READER = "swarmd-secret-reader";
const EMPTY_ARCHIVE = Buffer.alloc(1024);
const SYSTEM_FOLDERS =
  "for one in /usr /bin /lib /lib64; do if [ -d $one ]; then echo $one; fi; done";

/** The hosts remove the reader when the connection ends, so that it does not outlive a killed command. */
const REMOVE_AT_END = `trap '' HUP PIPE
echo waiting
cat >/dev/null
docker="docker -H unix://${ENGINE_SOCKET}"
{
  $docker service rm ${READER}
  for _ in $(seq 20); do
    $docker image inspect ${READER} || break
    $docker image rm ${READER} || sleep 0.5
  done
} >/dev/null 2>&1`;

/** Calls `take` with the value of each secret, in base64. */
export async function readSecrets(
  takeover: Takeover,
  old: OldSwarm,
  secrets: readonly ApiObject[],
  take: (secret: ApiObject, data: string) => Promise<void>,
): Promise<void> {
  const manager = swarmManager(takeover);
  const removeService = (): Promise<unknown> =>
    orNull(manager.call("DELETE", `/services/${READER}`));
  await removeService();
  if (secrets.length === 0) return;
  const host = readerHost(takeover, old);
  const guards = takeover.hosts.filter(other => other === host || other.engine === manager);
  const held = await Promise.all(guards.map(({ remote }) => remote.connection.hold(REMOVE_AT_END)));
  try {
    const pid = await startReader(takeover, manager, host, secrets);
    for (const [index, secret] of secrets.entries()) {
      await take(
        secret,
        await host.remote.run(`base64 -w 0 /proc/${pid}/root/run/secrets/${index}`),
      );
    }
  } finally {
    await removeService().finally(() => Promise.all(held.map(({ release }) => release())));
  }
}

/** A manager if possible, because that has all secrets already. */
function readerHost({ hosts }: Takeover, { nodes }: OldSwarm): SwarmHost {
  const active = hosts.filter(({ swarm }) =>
    nodes.some(({ ID, Spec }) => ID === swarm.NodeID && Spec.Availability === "active"),
  );
  const host = active.find(({ swarm }) => swarm.ControlAvailable) ?? active[0];
  if (host !== undefined) return host;
  throw new CliError("the secrets cannot be read, because no node of the swarm is active");
}

/** Returns the id of its process on the host. */
async function startReader(
  { context }: Takeover,
  manager: ApiClient,
  { engine, remote, swarm }: SwarmHost,
  secrets: readonly ApiObject[],
): Promise<number> {
  if ((await orNull(engine.get(`/images/${READER}/json`))) === null) {
    const archive = {
      query: { fromSrc: "-", repo: READER },
      stream: Readable.from([EMPTY_ARCHIVE]),
    };
    await text(await engine.open("POST", "/images/create", archive));
  }
  const folders = (await remote.run(SYSTEM_FOLDERS)).trim().split("\n");
  const { ID } = await manager.post<{ ID: string }>("/services/create", {
    Name: READER,
    TaskTemplate: {
      ContainerSpec: {
        Image: READER,
        Command: ["/bin/sleep", "3600"],
        StopSignal: "SIGKILL",
        Mounts: folders.map(path => ({ Type: "bind", Source: path, Target: path, ReadOnly: true })),
        Secrets: secrets.map(({ ID, Spec }, index) => ({
          SecretID: ID,
          SecretName: Spec.Name,
          File: { Name: String(index), UID: "0", GID: "0", Mode: 0o400 },
        })),
      },
      LogDriver: { Name: "none" },
      RestartPolicy: { Condition: "none" },
      Placement: { Constraints: [`node.id==${swarm.NodeID}`] },
    },
  });
  let status: ApiTask["Status"] | undefined;
  await until(context, async () => {
    const [task] = await manager.get<ApiTask[]>("/tasks", {
      filters: filtersQuery([`service=${ID}`]),
    });
    status = task?.Status;
    const hasStarted = status !== undefined && compareTaskStates(status.State, "running") >= 0;
    return hasStarted
      ? ""
      : `the task that reads the secrets must start: ${status?.Err ?? status?.State}`;
  });
  if (status?.State === "running") return Number(status.ContainerStatus?.PID);
  throw new CliError(`${remote.name}: the task that reads the secrets has failed: ${status?.Err}`);
}
