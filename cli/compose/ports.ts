import { addressesAt } from "../../src/model/service/options/publish-address.ts";
import { readService } from "../../src/model/service/read-service.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { ofStack } from "../stack/removal.ts";
import type { ApiService, ApiTask } from "../types.ts";
import type { ProjectFlags } from "./open.ts";
import { containersOf } from "./replicas.ts";
import { openDeployed } from "./selection.ts";

/** A published port, with the fields of docker compose. */
interface Publisher {
  readonly URL: string;
  readonly TargetPort: number;
  readonly PublishedPort: number;
  readonly Protocol: string;
}

/** The ports of the service, and those that the task has on its own host. */
export function publishersOf(
  { Spec, Endpoint }: ApiService,
  task: ApiTask | undefined,
): readonly Publisher[] {
  const ofTask = task?.Status.PortStatus?.Ports ?? [];
  const ofService = (Endpoint?.Ports ?? []).filter(({ PublishMode }) => PublishMode !== "host");
  return [...ofService, ...ofTask].flatMap(
    ({ TargetPort = 0, PublishedPort = 0, Protocol = "tcp" }) => {
      const addresses = addressesAt(readService(Spec).publishAddresses, {
        TargetPort,
        PublishedPort,
      });
      return (addresses.length === 0 ? ["0.0.0.0"] : addresses).map(URL => ({
        URL,
        TargetPort,
        PublishedPort,
        Protocol,
      }));
    },
  );
}

export interface PortFlags {
  readonly protocol?: string;
  readonly index?: string;
}

/** `swarmd compose port`. */
export async function port(
  context: CliContext,
  project: ProjectFlags,
  { service, target }: { readonly service: string; readonly target: string | undefined },
  flags: PortFlags,
): Promise<void> {
  if (target !== undefined && !/^\d{1,5}$/.test(target))
    throw new CliError(`${target} is not a port number`, EXIT_USAGE);
  const deployed = await openDeployed(context, project, [service]);
  const [[task], services] = await Promise.all([
    containersOf(context, deployed, service, flags),
    context.client().get<ApiService[]>("/services", { filters: ofStack(deployed.stack) }),
  ]);
  const all = services
    .filter(({ ID }) => ID === task.ServiceID)
    .flatMap(own => publishersOf(own, task));
  const nameOf = ({ TargetPort, Protocol }: Publisher): string => `${TargetPort}/${Protocol}`;
  const protocol = flags.protocol?.toLowerCase();
  if (target === undefined) {
    for (const one of all.filter(({ Protocol }) => Protocol === (protocol ?? Protocol)))
      context.out(`${nameOf(one)} -> ${addressOf(one)}\n`);
    return;
  }
  const wanted = `${Number(target)}/${protocol ?? "tcp"}`;
  const found = all.find(publisher => nameOf(publisher) === wanted);
  if (found === undefined) {
    const others = [...new Set(all.map(nameOf))].join(", ") || "none";
    throw new CliError(
      `${service} does not publish port ${wanted}. Its published ports: ${others}`,
    );
  }
  context.out(`${addressOf(found)}\n`);
}

function addressOf({ URL, PublishedPort }: Publisher): string {
  return `${URL.includes(":") ? `[${URL}]` : URL}:${PublishedPort}`;
}
