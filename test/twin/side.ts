import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import Docker from "dockerode";
import type { ApiService, ApiTask } from "../../cli/types.ts";
import type { LabHost } from "../lab/lab.ts";
import { api } from "../support/e2e.ts";

/** The two sides of the twin. All facts come from their Engines, and none from swarmd's records. */

type Labels = Readonly<Record<string, string | undefined>>;

export interface Side {
  readonly name: "compose" | "swarmd";
  readonly hosts: readonly LabHost[];
  /** What the command `compose` of a step runs. */
  readonly compose: string;
  /** The command that manages volumes. */
  readonly client: string;
  /** The socket at which `docker` finds the containers of all hosts. */
  readonly apiPath: string;
  readonly projectLabel: string;
  /** Returns the service and the replica of a container. All one-off containers are of "one-off". */
  identify(labels: Labels): readonly [service: string, replica: number];
  /** Whether containers of the project are about to start or stop. */
  isBusy(project: string): Promise<boolean>;
  /** Whether a service is being updated, or is in the monitor period of its update. */
  isUpdating(project: string): Promise<boolean>;
}

export function composeSide(host: LabHost, program: string): Side {
  return {
    name: "compose",
    hosts: [host],
    compose: program,
    client: "docker",
    apiPath: host.dockerSocketPath,
    projectLabel: "com.docker.compose.project",
    identify: labels => {
      const label = (name: string): string => labels[`com.docker.compose.${name}`] ?? "";
      if (label("oneoff") === "True") return ["one-off", 1];
      return [label("service"), Number(label("container-number"))];
    },
    isBusy: async () => false,
    isUpdating: async () => false,
  };
}

export function swarmdSide(manager: LabHost, hosts: readonly LabHost[]): Side {
  const client = `swarmd -H unix://${manager.socketPath}`;
  const projectLabel = "com.docker.stack.namespace";
  const list = <T>(kind: string, project: string): Promise<T[]> => {
    const filters = encodeURIComponent(JSON.stringify({ label: [`${projectLabel}=${project}`] }));
    return api<T[]>(manager, "GET", `/${kind}?filters=${filters}`);
  };
  return {
    name: "swarmd",
    hosts,
    compose: `${client} compose`,
    client,
    apiPath: manager.socketPath,
    projectLabel,
    identify: labels => {
      const [, service = "", slot] = (labels["com.docker.swarm.task.name"] ?? "").split(/[_.]/);
      // With docker compose too, the container of a hook belongs to its service.
      const own = service.replace(/-pre-start(-\d+)?$/, "");
      return service.includes("-run-") ? ["one-off", 1] : [own, Number(slot)];
    },
    isBusy: async project => {
      const tasks = await list<ApiTask>("tasks", project);
      const services = await list<ApiService>("services", project);
      if (services.some(service => isReplacingTasks(service, tasks))) return true;
      return tasks.some(({ Status: { State }, DesiredState }) =>
        State === "running"
          ? ["shutdown", "remove"].includes(DesiredState)
          : ["assigned", "accepted", "preparing"].includes(State),
      );
    },
    isUpdating: async project => {
      const services = await list<ApiService>("services", project);
      return services.some(({ UpdateStatus }) => UpdateStatus?.State === "updating");
    },
  };
}

function isReplacingTasks({ ID, UpdateStatus }: ApiService, tasks: readonly ApiTask[]): boolean {
  const versions = tasks
    .filter(one => one.ServiceID === ID && ["ready", "running"].includes(one.DesiredState))
    .map(({ Spec }) => JSON.stringify(Spec));
  return UpdateStatus?.State === "updating" && new Set(versions).size > 1;
}

export interface Container {
  readonly service: string;
  /** Such as "web.2". The replicas are numbered without gaps. */
  readonly name: string;
  readonly host: string;
  readonly mounts: Docker.ContainerInfo["Mounts"];
  /** Returns the output of a script. */
  run(script: string): Promise<string>;
}

export async function runningContainers(side: Side, project: string): Promise<Container[]> {
  const filters = { label: [`${side.projectLabel}=${project}`] };
  const lists = side.hosts.map(async host => {
    const engine = engineOf(host);
    return (await engine.listContainers({ filters })).map(({ Id, Labels, Mounts: mounts }) => {
      const [service, replica] = side.identify(Labels);
      const run = (script: string): Promise<string> => runIn(engine.getContainer(Id), script);
      return { service, replica, host: host.name, mounts, run };
    });
  });
  const all = (await Promise.all(lists)).flat().sort((a, b) => a.replica - b.replica);
  return all.map(one => {
    const replicas = all.filter(({ service }) => service === one.service);
    return { ...one, name: `${one.service}.${replicas.indexOf(one) + 1}` };
  });
}

/** Reports the service of each container that starts after `sinceMs`, until the returned function is called. */
export async function watchStarts(
  side: Side,
  project: string,
  sinceMs: number,
  onStart: (service: string) => void,
): Promise<() => void> {
  const filters = { event: ["start"], label: [`${side.projectLabel}=${project}`] };
  const options = { filters, since: sinceMs / 1_000 };
  const streams = await Promise.all(side.hosts.map(host => engineOf(host).getEvents(options)));
  for (const input of streams) {
    createInterface({ input })
      .on("line", line => {
        onStart(side.identify(JSON.parse(line).Actor.Attributes)[0]);
      })
      // Starts may be missing from now on, so the comparison must fail.
      .on("error", error => onStart(`unknown (${error})`));
  }
  return () => {
    for (const stream of streams) (stream as Readable).destroy();
  };
}

function engineOf(host: LabHost): Docker {
  return new Docker({ socketPath: host.dockerSocketPath });
}

async function runIn(container: Docker.Container, script: string): Promise<string> {
  const exec = await container.exec({ Cmd: ["sh", "-c", script], AttachStdout: true, Tty: true });
  return text(await exec.start({ Tty: true }));
}
