import { serverOf } from "../../../src/model/service/database-servers.ts";
import { known } from "../../../src/model/service/known-programs.ts";
import { HOST_LABEL } from "../../../src/model/service/options/host-names.ts";
import { mainServiceOf } from "../../compose-file/core/companions.ts";
import type { ComposeFile, ComposeService } from "../../compose-file/core/model.ts";
import { hasReplicas, servicesOf, settingsOf } from "./services.ts";
import { isSharingWebServer } from "./web-servers.ts";

/** What the file says about the requests that a service takes. */

const STORE_PORTS = [...known("port"), ...known("brokerPort")];

export function hasHealthCheck({ healthcheck }: ComposeService): boolean {
  return healthcheck !== undefined && healthcheck.disable !== true;
}

/** Whether the file alone shows it. Replicas run side by side anyway, so a health check suffices there. */
export function declaresRequests(service: ComposeService): boolean {
  const { ports = [], expose = [], deploy } = service;
  return (
    ports.length + expose.length > 0 ||
    deploy?.labels?.[HOST_LABEL] !== undefined ||
    (hasHealthCheck(service) && hasReplicas(service))
  );
}

/** The services that name this one in `depends_on`. Its companions do so without calling it. */
export function dependantsOf(file: ComposeFile, name: string): readonly ComposeService[] {
  return servicesOf(file)
    .map(([, other]) => other)
    .filter(other => mainServiceOf(other) !== name)
    .filter(({ depends_on = [] }) => depends_on.some(dependency => dependency.name === name));
}

/** Whether a service or a route of Traefik would send requests to the service, if it listened. */
export function isCalled(name: string, service: ComposeService, file: ComposeFile): boolean {
  return dependantsOf(file, name).length > 0 || settingsOf(service).traefikRoutes.length > 0;
}

/**
 * Whether a service that listens on these ports may be a cache, a broker or a database, whose clients must
 * all reach the same task. A ready-made image that needs no other service has nowhere else to keep its state.
 */
export function mayHoldState(
  service: ComposeService,
  listening: readonly number[],
  isBuilt: boolean,
): boolean {
  const { depends_on = [] } = service;
  const isStore =
    serverOf(settingsOf(service)) !== undefined ||
    listening.some(port => STORE_PORTS.includes(port));
  return isStore || (!isBuilt && depends_on.length === 0 && !isSharingWebServer(service));
}
