import { isSwarmError } from "../../../src/base/errors.ts";
import { listed } from "../../../src/base/text.ts";
import { isDockerSocket, SWARMD_SOCKET } from "../../../src/model/service/docker-socket.ts";
import { validateNetworkSpec } from "../../../src/model/validation/objects.ts";
import { validateServiceSpec } from "../../../src/model/validation/service.ts";
import type { ApiService, ApiTask } from "../../types.ts";
import { networkCopy, serviceCopy } from "./copies.ts";
import { byService, isLive } from "./slots.ts";
import { isStandaloneOn, type Side } from "./standalone.ts";
import {
  type ApiNetwork,
  BESIDE_PORT,
  type Choices,
  containerName,
  type ListedContainer,
  movedServices,
  type OldSwarm,
  settingsOf,
  swarmServiceOf,
} from "./swarm.ts";

/** What cannot be moved, needs a decision, or should be known before the switch. */

export interface Finding {
  /** Whether nothing is changed until it is resolved. */
  readonly blocks: boolean;
  readonly text: string;
  readonly remedy: string;
}

/** What a host's Engine tells. */
export interface SeenEngine {
  readonly hostname: string;
  readonly containers: readonly ListedContainer[];
  /** The anonymous volumes of running tasks that contain data. */
  readonly filledVolumes: readonly string[];
  /** The ids of the standalone containers that were started with `--rm`. */
  readonly autoRemoved: readonly string[];
}

export interface Survey {
  readonly old: OldSwarm;
  readonly engines: readonly SeenEngine[];
  readonly choices: Choices;
}

export function blocker(text: string, remedy: string): Finding {
  return { blocks: true, text, remedy };
}

export function note(text: string, remedy = ""): Finding {
  return { blocks: false, text, remedy };
}

export function surveyFindings(survey: Survey): readonly Finding[] {
  const { old, choices } = survey;
  const unmovable = unmovableObjects(old, choices);
  const tasks = byService(old.tasks);
  const services = movedServices(old, choices);
  const used = new Set(services.flatMap(usedIds));
  return [
    ...unknownNames(old, choices),
    ...[...unmovable].map(([id, finding]) => ({ ...finding, blocks: used.has(id) })),
    ...services.flatMap(service => ofService(service, tasks.get(service.ID) ?? [], survey)),
    ...old.plugins
      .filter(name => !choices.without.includes(name))
      .map(name =>
        blocker(
          `service ${name} installs a plugin, which swarmd does not do`,
          "Install it on each host with `docker plugin install` under another name, " +
            `and add --without ${name}`,
        ),
      ),
    ...survey.engines.flatMap(engine => [
      ...ofAnonymousVolumes(engine, choices),
      ...findingsOfStandalone(engine, "swarm", old.networks),
    ]),
    ...ofSocket(survey),
    ...ofSwarm(old, choices),
  ];
}

/** By id. They are a blocker only if a service uses them. */
export function unmovableObjects(
  old: OldSwarm,
  { givenSecrets }: Choices,
): ReadonlyMap<string, Finding> {
  const found = new Map<string, Finding>();
  for (const { ID, Spec } of old.secrets) {
    const why = Spec.Driver ? "comes from a driver" : Spec.Templating && "is a template";
    if (!why || givenSecrets.includes(Spec.Name)) continue;
    const text = `secret ${Spec.Name} ${why}, so it cannot be read`;
    found.set(ID, note(text, `Add --secret ${Spec.Name}=FILE`));
  }
  for (const network of old.networks) {
    const why = refusal(() => validateNetworkSpec(networkCopy(network)));
    const reason = network.Driver === "overlay" ? why : `it has the driver ${network.Driver}`;
    const text = `network ${network.Name} cannot be moved: ${reason}`;
    if (why !== "")
      found.set(network.Id, note(text, "Add --without SERVICE for each service on it"));
  }
  return found;
}

function refusal(check: () => void): string {
  try {
    check();
    return "";
  } catch (error) {
    if (isSwarmError(error)) return error.message.replace(/^rpc error: code = \w+ desc = /, "");
    throw error;
  }
}

function usedIds(service: ApiService): readonly string[] {
  const { networks, secrets } = settingsOf(service);
  return [...networks.map(({ Target }) => Target), ...secrets.map(({ SecretID = "" }) => SecretID)];
}

function unknownNames(
  old: OldSwarm,
  { without, allowEmpty, givenSecrets }: Choices,
): readonly Finding[] {
  const services = [...old.services.map(({ Spec }) => Spec.Name), ...old.plugins];
  const secrets = old.secrets.map(({ Spec }) => Spec.Name);
  return [
    ...[...without, ...allowEmpty]
      .filter(name => !services.includes(name))
      .map(name => `service ${name}`),
    ...givenSecrets.filter(name => !secrets.includes(name)).map(name => `secret ${name}`),
  ].map(what => blocker(`the swarm has no ${what}`, "Correct the flag that names it"));
}

function ofService(
  service: ApiService,
  tasks: readonly ApiTask[],
  { old, choices }: Survey,
): readonly Finding[] {
  const { name, isJob, mounts, ports, restart } = settingsOf(service);
  const update = service.UpdateStatus?.State ?? "";
  const refused = refusal(() => validateServiceSpec(serviceCopy(service, old, choices)));
  const change = `Change it in the swarm, or add --without ${name}`;
  const checks: readonly (readonly [isSo: boolean, text: string, remedy: string])[] = [
    [["updating", "rollback_started"].includes(update), "is being updated", "Wait until that ends"],
    [
      // Each run of a one-off service leaves its update paused.
      update.endsWith("paused") && tasks.some(isLive),
      "has a paused update, and all its tasks would start with that version",
      `Complete the update, or run: docker service rollback ${name}`,
    ],
    [isJob && tasks.some(isLive), "is a job that has not ended", `Wait, or add --without ${name}`],
    [mounts.some(({ Type }) => Type === "cluster"), "mounts a CSI volume", change],
    [
      mounts.some(({ Source = "" }) => Source.includes(".Node.ID")),
      "names a volume after the node's id, which changes",
      change,
    ],
    [
      ports.some(
        ({ PublishedPort, Protocol }) => PublishedPort === BESIDE_PORT && Protocol === "tcp",
      ),
      `publishes port ${BESIDE_PORT}, which swarmd needs`,
      change,
    ],
    [refused !== "", `is not valid for swarmd: ${refused}`, change],
  ];
  const blockers = checks
    .filter(([isSo]) => isSo)
    .map(([, text, remedy]) => blocker(`service ${name} ${text}`, remedy));
  const runsOnce = !isJob && restart.condition === "none" && tasks.some(isLive);
  const again = note(
    `service ${name} runs and has no restart policy. It stops, and starts from the beginning`,
  );
  return runsOnce ? [...blockers, again] : blockers;
}

function ofAnonymousVolumes(
  engine: SeenEngine,
  { allowEmpty, without }: Choices,
): readonly Finding[] {
  return engine.containers.flatMap(container => {
    const name = swarmServiceOf(container);
    const filled = (container.Mounts ?? []).filter(({ Name = "" }) =>
      engine.filledVolumes.includes(Name),
    );
    if (filled.length === 0 || ["", ...allowEmpty, ...without].includes(name)) return [];
    const paths = listed(filled.map(({ Destination }) => Destination));
    return blocker(
      `service ${name} has data in an anonymous volume on ${engine.hostname} (${paths}). ` +
        "Each new task starts without it, as in swarm mode",
      `Copy it to a named volume and mount that. If it is not needed, add --allow-empty ${name}`,
    );
  });
}

export function findingsOfStandalone(
  engine: SeenEngine,
  side: Side,
  networks: readonly ApiNetwork[],
): readonly Finding[] {
  const { hostname, containers, autoRemoved } = engine;
  return containers
    .filter(container => isStandaloneOn(side, container, networks))
    .map(container => {
      const what = `container ${containerName(container)} on ${hostname}`;
      const remedy = "Stop it, and run it again after the switch";
      if (autoRemoved.includes(container.Id))
        return blocker(`${what} was started with --rm`, remedy);
      const local = networks.find(
        network => network.Driver !== "overlay" && isStandaloneOn(side, container, [network]),
      );
      if (local !== undefined) {
        return blocker(
          `${what} is on network ${local.Name}, which cannot be moved`,
          "Put it on a local network",
        );
      }
      const sharer = containers.find(
        ({ HostConfig }) => HostConfig.NetworkMode === `container:${container.Id}`,
      );
      return sharer === undefined
        ? note(
            `${what} is replaced by a copy with the same name, files and volumes, and without its logs`,
          )
        : blocker(
            `${what} shares its network with ${containerName(sharer)}`,
            `Remove ${containerName(sharer)}, and run it again after the switch`,
          );
    });
}

function ofSocket({ old, engines, choices }: Survey): readonly Finding[] {
  const services = movedServices(old, choices)
    .map(settingsOf)
    .filter(({ mounts }) => mounts.some(({ Source }) => isDockerSocket(Source)));
  const containers = engines
    .flatMap(engine => engine.containers)
    .filter(container => isStandaloneOn("swarm", container, old.networks))
    .filter(({ Mounts }) => Mounts?.some(({ Source }) => isDockerSocket(Source)));
  const names = [...services.map(({ name }) => name), ...containers.map(containerName)];
  if (names.length === 0) return [];
  const text = `docker.sock is mounted by ${names.join(", ")}`;
  if (choices.socket === "engine")
    return [note(`${text}. They keep it, and do not see swarmd's services`)];
  if (choices.socket === "swarmd") {
    const remedy = "Make the same change in your stack files, or the next deployment undoes it";
    return [note(`${text}. They get ${SWARMD_SOCKET} in its place`, remedy)];
  }
  return [
    blocker(
      `${text}. Through it, programs such as Traefik and Portainer would only see the old, empty swarm`,
      "Add --socket swarmd to mount swarmd's socket in its place, or --socket engine to keep it",
    ),
  ];
}

function ofSwarm({ swarm: { Spec } }: OldSwarm, { without }: Choices): readonly Finding[] {
  const notes: readonly (readonly [isSo: boolean, text: string, remedy: string])[] = [
    [
      true,
      `swarmd uses port ${BESIDE_PORT}/tcp between the hosts, also after the swarm has ended`,
      "",
    ],
    [true, "encryption between the hosts uses WireGuard, at ports 51820/udp and 51821/udp", ""],
    [without.length > 0, `left out, and stopped by the switch: ${without.join(", ")}`, ""],
    [
      Spec.EncryptionConfig?.AutoLockManagers === true,
      "the swarm has autolock, and the new cluster starts without it",
      "Afterwards, run: swarmd update --autolock",
    ],
    [
      (Spec.CAConfig?.ExternalCAs?.length ?? 0) > 0,
      "the swarm has an external CA, and the new cluster starts with its own",
      "Afterwards, run: swarmd ca --rotate --ca-cert FILE --external-ca …",
    ],
  ];
  return notes.filter(([isSo]) => isSo).map(([, text, remedy]) => note(text, remedy));
}
