import type { Labels } from "../../../src/model/api/service-spec.ts";
import { CRON_LABEL } from "../../../src/model/service/options/schedule.ts";
import { readService, type ServiceSettings } from "../../../src/model/service/read-service.ts";
import { mapValues } from "../../compose-file/core/dict.ts";
import { type ComposeFile, type ComposeService, serviceOf } from "../../compose-file/core/model.ts";
import { containerName } from "./names.ts";

/** Each step of the translation takes a loaded file, and returns one that is closer to a stack's. */

export function servicesOf(file: ComposeFile): readonly (readonly [string, ComposeService])[] {
  return Object.entries(file.services).map(([name, service]) => [name, serviceOf(service)]);
}

export function withServices(
  file: ComposeFile,
  change: (service: ComposeService, name: string) => ComposeService,
): ComposeFile {
  return {
    ...file,
    services: mapValues(file.services, (written, name) => change(serviceOf(written), name)),
  };
}

export function isGlobal({ deploy }: ComposeService): boolean {
  return deploy?.mode?.startsWith("global") === true;
}

export function isJob({ deploy }: ComposeService): boolean {
  return deploy?.mode?.endsWith("-job") === true;
}

export function isLongRunning(service: ComposeService): boolean {
  const labels = { ...service.labels, ...service.deploy?.labels };
  return !isJob(service) && labels[CRON_LABEL] === undefined;
}

/** The service as the cluster will read it, as far as its labels, image and command tell. */
export function settingsOf(service: ComposeService, moreLabels: Labels = {}): ServiceSettings {
  const { entrypoint: Command = [], command: Args = [], image: Image = "", deploy } = service;
  return readService({
    Labels: { ...service.labels, ...deploy?.labels, ...moreLabels },
    TaskTemplate: { ContainerSpec: { Image, Command, Args } },
  });
}

export function hasReplicas({ deploy }: ComposeService): boolean {
  return (deploy?.replicas ?? 1) > 1;
}

/** The service whose container has this name under `docker compose`. Null if the file has none. */
export function serviceOfContainer(
  project: string,
  file: ComposeFile,
  container: string,
): string | null {
  const found = servicesOf(file).find(
    ([name, { container_name = containerName(project, name) }]) => container_name === container,
  );
  return found?.[0] ?? null;
}

/** Whether a service of the file names this one in `depends_on`. */
export function isDependency(file: ComposeFile, name: string): boolean {
  return servicesOf(file).some(([, { depends_on = [] }]) =>
    depends_on.some(dependency => dependency.name === name),
  );
}
