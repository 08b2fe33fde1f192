import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { fieldsOf } from "../../src/model/api/untrusted.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { parseImageReference } from "../../src/model/text/reference.ts";
import { type ApiClient, ApiError, orNull } from "../client.ts";
import { hasDigest } from "../compose-file/core/names.ts";
import { registryAuth } from "../stack/requests/registry-auth.ts";
import { authHeader, withDigest } from "../stack/requests/service-image.ts";
import type { ApiService } from "../types.ts";
import { type Finding, note } from "./core/findings.ts";
import { type ListedContainer, settingsOf, swarmServiceOf } from "./core/swarm.ts";
import { swarmManager, type Takeover } from "./takeover.ts";

/**
 * Where the services' images come from. The swarm's API hides its credentials, so those of `docker
 * login` are tried.
 */

const TIMEOUT_MS = 15_000;
/** Prints each configuration on one line. */
const CONFIGURATIONS = `for home in /root "$(getent passwd "\${SUDO_USER:-nobody}" | cut -d: -f6)"; do
  if [ -r "$home/.docker/config.json" ]; then tr -d '\\n' <"$home/.docker/config.json"; echo; fi
done`;

type Environment = Readonly<Record<string, string | undefined>>;

export interface ImageSources {
  /** By image: the X-Registry-Auth that it needs. */
  readonly auths: ReadonlyMap<string, string>;
  /** The images that no registry gives, and that a manager has just as the tasks run them. */
  readonly ofManager: readonly string[];
  readonly findings: readonly Finding[];
}

export async function findImages(
  takeover: Takeover,
  services: readonly ApiService[],
): Promise<ImageSources> {
  const users = Map.groupBy(services.map(settingsOf), ({ image }) => image);
  const { auths, missing } = await tryRegistries(takeover, [...users.keys()]);
  const running = await Promise.all(
    takeover.hosts.map(({ engine }) => engine.get<ListedContainer[]>("/containers/json")),
  );
  const ofManager: string[] = [];
  const findings: Finding[] = [];
  for (const image of missing.filter(name => !hasDigest(name))) {
    const own = await orNull(swarmManager(takeover).get<{ Id: string }>(`/images/${image}/json`));
    if (own === null) continue;
    const names = users.get(image)?.map(({ name }) => name) ?? [];
    const tasks = running.flat().filter(container => names.includes(swarmServiceOf(container)));
    if (tasks.every(({ ImageID }) => ImageID === own.Id)) ofManager.push(image);
    else findings.push(differing(image));
  }
  const unavailable = missing.filter(image => !ofManager.includes(image));
  for (const [registry, images] of Map.groupBy(unavailable, registryOf))
    findings.push(missingAt(registry, images));
  return { auths, ofManager, findings };
}

/** Pins an image of the manager as a deployment does, so that the next one restarts nothing. */
export async function withManagersImage(
  manager: ApiClient,
  spec: ServiceSpec,
): Promise<ServiceSpec> {
  const api = { find: (path: string) => orNull(manager.get(path)) };
  return (await withDigest(api, { ...spec }, readService(spec).image, true, null)).ready;
}

function registryOf(image: string): string {
  return parseImageReference(image).domain;
}

async function tryRegistries(
  takeover: Takeover,
  images: readonly string[],
): Promise<Pick<ImageSources, "auths"> & { readonly missing: readonly string[] }> {
  const environments =
    images.length === 0 ? [] : [process.env, ...(await loginsOfManagers(takeover))];
  const { warn } = takeover.context;
  const auths = new Map<string, string>();
  const missing: string[] = [];
  for (const own of Map.groupBy(images, registryOf).values()) {
    const logins = environments.map(environment =>
      registryAuth(own[0] ?? "", { environment, warn }),
    );
    const candidates = [null, ...new Set(await Promise.all(logins))];
    let isSilent = false;
    for (const image of own) {
      const found: Answer = isSilent ? "silent" : await firstAccepted(takeover, image, candidates);
      isSilent = found === "silent";
      if (typeof found === "string") missing.push(image);
      else if (found.auth !== null) auths.set(image, found.auth);
    }
  }
  return { auths, missing };
}

type Answer = { readonly auth: string | null } | "refused" | "silent";

/** The hosts may reach a registry that this machine does not, so a manager asks. */
async function firstAccepted(
  takeover: Takeover,
  image: string,
  candidates: readonly (string | null)[],
): Promise<Answer> {
  for (const auth of candidates) {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    try {
      const options = { headers: authHeader(auth), signal };
      await swarmManager(takeover).call("GET", `/distribution/${image}/json`, options);
      return { auth };
    } catch (error) {
      if (signal.aborted) return "silent";
      if (!(error instanceof ApiError)) throw error;
    }
  }
  return "refused";
}

function differing(image: string): Finding {
  return note(
    `the hosts have different images named ${image}, and each keeps its own`,
    "The next deployment gives all of them the image of the manager that it is sent to",
  );
}

function missingAt(registry: string, images: readonly string[]): Finding {
  const names = images.map(image => image.replace(/@.*/, "")).join(", ");
  return note(
    `${names} cannot be pulled from ${registry}: credentials are missing, or it does not ` +
      "have them. Tasks start where they ran, but cannot move to a host without their image",
    `For private images, run \`docker login ${registry}\` here or on a manager before the switch`,
  );
}

/** In the form of the variable that `registryAuth` reads. */
async function loginsOfManagers({ hosts, context }: Takeover): Promise<readonly Environment[]> {
  const environments: Environment[] = [];
  for (const { remote } of hosts.filter(({ swarm }) => swarm.ControlAvailable)) {
    for (const line of (await remote.run(CONFIGURATIONS)).split("\n").filter(Boolean)) {
      try {
        const entries = Object.entries(fieldsOf(fieldsOf(JSON.parse(line))["auths"]));
        const auths = Object.fromEntries(entries.filter(([, entry]) => fieldsOf(entry)["auth"]));
        environments.push({ ...process.env, DOCKER_AUTH_CONFIG: JSON.stringify({ auths }) });
      } catch {
        // The parser's message would quote the credentials.
        context.warn(`${remote.name}: ignoring .docker/config.json, which is not valid JSON`);
      }
    }
  }
  return environments;
}
