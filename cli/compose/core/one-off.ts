import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { asOneOff } from "../../../src/model/service/one-off.ts";
import { WITH_LABEL } from "../../../src/model/service/options/companion.ts";
import { containerOption } from "../../../src/model/service/options/container-options.ts";
import { DATA_LABEL } from "../../../src/model/service/options/data.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { STACK_LABEL } from "../../../src/model/state/stack-names.ts";

/** The limit for the name of a service. */
const NAME_CHARS = 63;

export interface RunSettings {
  /** Makes the name unique. */
  readonly suffix: string;
  /** For the container. */
  readonly name?: string | undefined;
  /** Empty: that of the service. */
  readonly command: readonly string[];
  readonly entrypoint?: readonly string[] | undefined;
  /** `NAME=value` */
  readonly env: readonly string[];
  readonly user?: string | undefined;
  readonly workdir?: string | undefined;
  readonly tty: boolean;
  readonly isAttached: boolean;
}

/**
 * A job with one container like those of the service. It has none of the service's ports, host names
 * or aliases, so that it gets none of its requests.
 */
export function oneOffOf(spec: ServiceSpec, run: RunSettings): ServiceSpec {
  const { name, labels, container, networks, data } = readService(spec);
  const ending = `-run-${run.suffix}`;
  const isKept = (key: string): boolean =>
    key === STACK_LABEL ||
    key === WITH_LABEL ||
    containerOption(key.replace(/^swarmd\./, "")) !== undefined;
  const replaced = new Set(run.env.map(variableName));
  const { entrypoint, command, isAttached } = run;
  const { Hostname: _, ...ofService } = container;
  const ContainerSpec = {
    ...ofService,
    ...(entrypoint && { Command: entrypoint.length > 0 ? entrypoint : [""], Args: [] }),
    ...(command.length > 0 && { Args: command }),
    ...(run.user && { User: run.user }),
    ...(run.workdir && { Dir: run.workdir }),
    Env: [
      ...(container.Env ?? []).filter(variable => !replaced.has(variableName(variable))),
      ...run.env,
    ],
    Healthcheck: { Test: ["NONE"] },
    TTY: run.tty,
    OpenStdin: isAttached,
  };
  const job: ServiceSpec = {
    Name: name.slice(0, NAME_CHARS - ending.length) + ending,
    Labels: {
      ...Object.fromEntries(Object.entries(labels).filter(([key]) => isKept(key))),
      ...(data !== "prefer" && { [DATA_LABEL]: data }),
    },
    TaskTemplate: {
      ...spec.TaskTemplate,
      ContainerSpec,
      Networks: networks.map(({ Target }) => ({
        Target,
        ...(run.name && { Aliases: [run.name] }),
      })),
    },
  };
  return asOneOff(job, isAttached);
}

function variableName(variable: string): string {
  return variable.split("=", 1)[0] ?? "";
}
