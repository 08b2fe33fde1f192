import { hasCallers } from "../../../src/model/service/callers.ts";
import { serverOf } from "../../../src/model/service/database-servers.ts";
import { type ImageVolumes, imageVolumesText } from "../../../src/model/service/image-volumes.ts";
import { IMAGE_VOLUMES_LABEL } from "../../../src/model/service/options/compose.ts";
import { isStep } from "../../compose-file/core/depends-on.ts";
import type { ComposeFile, ComposeService } from "../../compose-file/core/model.ts";
import type { Differ } from "./notes.ts";
import type { Seen } from "./project.ts";
import { declaresRequests, hasHealthCheck } from "./requests.ts";
import {
  isDependency,
  isGlobal,
  isJob,
  isLongRunning,
  servicesOf,
  settingsOf,
  withServices,
} from "./services.ts";

/** How containers start, end and start again. */

/** `docker compose` also accepts the words of `docker run` in `restart_policy`. */
const CONDITIONS: ReadonlyMap<string, string> = new Map([
  ["no", "none"],
  ["always", "any"],
  ["unless-stopped", "any"],
]);

function asStep(service: ComposeService): ComposeService {
  const { update_config: _update, rollback_config: _rollback, ...deploy } = service.deploy ?? {};
  return {
    ...service,
    deploy: { ...deploy, mode: isGlobal(service) ? "global-job" : "replicated-job" },
  };
}

/** The condition that the file gives the service. Empty if it gives none. */
export function statedRestart({ restart, deploy }: ComposeService): string {
  const [word = ""] = (deploy?.restart_policy?.condition || restart || "").split(":", 1);
  return CONDITIONS.get(word) ?? word;
}

/**
 * Whether the service starts again after a failure although it has no `restart`. A server does, because its
 * clients need it. Anything else may be a script, whose work must not be repeated.
 */
function restartsAnyway(
  name: string,
  service: ComposeService,
  file: ComposeFile,
  image: ImageVolumes,
  seen: Seen | undefined,
): boolean {
  if (statedRestart(service) !== "" || !isLongRunning(service)) return false;
  const settings = settingsOf(service, { [IMAGE_VOLUMES_LABEL]: imageVolumesText(image) });
  const signs = {
    hasDependants: isDependency(file, name),
    keepsData: settings.stateful || serverOf(settings) !== undefined,
  };
  // A check is for a program that keeps running, and `swarmd.live` stops a task in order to restart it.
  // STORED(0.8): a worker's health check gave no restarts, and an unchanged file must change nothing.
  const isChecked =
    (hasHealthCheck(service) && !seen?.isCheckedWithoutRestarts) ||
    settings.checks.live !== undefined;
  return isChecked || hasCallers(settings, signs) || declaresRequests(service);
}

function withRestart(service: ComposeService, fallback: string): ComposeService {
  const restart = service.restart || fallback;
  const policy = service.deploy?.restart_policy;
  if (policy === undefined) return { ...service, restart };
  const condition = statedRestart({ ...service, restart });
  return { ...service, deploy: { ...service.deploy, restart_policy: { ...policy, condition } } };
}

/** An empty check stands for that of the image. */
function withHealth(service: ComposeService, isAwaited: boolean): ComposeService {
  const { healthcheck } = service;
  if (healthcheck?.disable === true) return { ...service, healthcheck: { disable: true } };
  return isAwaited && healthcheck === undefined ? { ...service, healthcheck: {} } : service;
}

/** An empty list in the API means the image's entrypoint. */
function withEntrypoint(service: ComposeService, name: string, differ: Differ): ComposeService {
  if (service.entrypoint?.join("") !== "") return service;
  if ((service.command ?? []).length === 0) {
    differ(`service ${name}: an empty entrypoint also removes the image's command. Set command`);
  }
  return { ...service, entrypoint: [""] };
}

export function withLifecycles(
  file: ComposeFile,
  differ: Differ,
  imageOf: (service: string) => ImageVolumes,
  seenOf: (service: string) => Seen | undefined,
): ComposeFile {
  const dependencies = servicesOf(file).flatMap(([, { depends_on = [] }]) => depends_on);
  const awaited = new Set(
    dependencies.filter(({ condition }) => condition === "healthy").map(({ name }) => name),
  );
  const stepped = withServices(file, (service, name) =>
    isStep(file, name) || isJob(service) ? asStep(service) : service,
  );
  const servers = servicesOf(stepped)
    .filter(([name, service]) =>
      restartsAnyway(name, service, stepped, imageOf(name), seenOf(name)),
    )
    .map(([name]) => name);
  if (servers.length > 0)
    differ(`servers without restart start again after a failure: ${servers.join(", ")}`);
  return withServices(stepped, (service, name) => {
    // `restart_policy` with a delay or a number of attempts asks for restarts, even without a condition.
    const hasPolicy = service.deploy?.restart_policy !== undefined && !isJob(service);
    const restarted = withRestart(
      service,
      hasPolicy || servers.includes(name) ? "on-failure" : "no",
    );
    return withEntrypoint(withHealth(restarted, awaited.has(name)), name, differ);
  });
}
