import { isStep } from "../../compose-file/core/depends-on.ts";
import type { ComposeFile, ComposeService } from "../../compose-file/core/model.ts";
import type { Differ } from "./notes.ts";
import { isGlobal, isJob, servicesOf, withServices } from "./services.ts";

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

function saysRestart({ restart, deploy }: ComposeService): boolean {
  return Boolean(restart || deploy?.restart_policy?.condition);
}

function withRestart(service: ComposeService): ComposeService {
  const restart = service.restart || (isJob(service) ? "no" : "on-failure");
  const policy = service.deploy?.restart_policy;
  if (policy === undefined) return { ...service, restart };
  const [word = ""] = (policy.condition || restart).split(":", 1);
  const condition = CONDITIONS.get(word) ?? word;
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

export function withLifecycles(file: ComposeFile, differ: Differ): ComposeFile {
  const dependencies = servicesOf(file).flatMap(([, { depends_on = [] }]) => depends_on);
  const awaited = new Set(
    dependencies.filter(({ condition }) => condition === "healthy").map(({ name }) => name),
  );
  const stepped = withServices(file, (service, name) =>
    isStep(file, name) || isJob(service) ? asStep(service) : service,
  );
  const silent = servicesOf(stepped).filter(
    ([, service]) => !isJob(service) && !saysRestart(service),
  );
  if (silent.length > 0) {
    differ(
      `services without restart start again after a failure: ${silent.map(([name]) => name).join(", ")}`,
    );
  }
  return withServices(stepped, (service, name) =>
    withEntrypoint(withHealth(withRestart(service), awaited.has(name)), name, differ),
  );
}
