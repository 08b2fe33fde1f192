import { deepEqual } from "../../../src/base/deep-equal.ts";
import { errorMessage } from "../../../src/base/errors.ts";
import { harmsText } from "../../../src/model/answers/harm.ts";
import type { DeployOutcome, StackStatus } from "../../../src/model/answers/stack-views.ts";
import { isRefusal } from "../../../src/model/api/answer-notes.ts";
import { rawImage, withRawImage, withRawTask } from "../../../src/model/api/raw-spec.ts";
import type { NamedSpec, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { mayHarmData } from "../../../src/model/harms/left-data.ts";
import { specsOf } from "../../../src/model/harms/specs.ts";
import { harmsOfStackFile, SERVICE_HARMS } from "../../../src/model/harms/table.ts";
import { changeLine } from "../../../src/model/service/change-words.ts";
import { openPorts } from "../../../src/model/service/exposure.ts";
import { saysKeep } from "../../../src/model/service/options/data.ts";
import { addressesAt, nameOfPort } from "../../../src/model/service/options/publish-address.ts";
import { CRON_LABEL } from "../../../src/model/service/options/schedule.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import type { Provenance } from "../../../src/model/state/release-rows.ts";
import { STACK_LABEL, scoped, unscoped } from "../../../src/model/state/stack-names.ts";
import type { ApiObject } from "../../compose-file/core/api-object.ts";
import { withoutHostAccess } from "../../compose-file/core/container-options.ts";
import {
  type PlannedObject,
  planNetworks,
  planObjects,
} from "../../compose-file/core/convert-objects.ts";
import {
  type ObjectIds,
  type PlannedService,
  planServices,
} from "../../compose-file/core/convert-service.ts";
import { dictOf } from "../../compose-file/core/dict.ts";
import { composeError, quoted } from "../../compose-file/core/errors.ts";
import type { LookUp } from "../../compose-file/core/interpolate.ts";
import type { ComposeFile } from "../../compose-file/core/model.ts";
import { hasDigest, IMAGE_LABEL, isBuiltInNetwork } from "../../compose-file/core/names.ts";
import {
  exchangesPorts,
  inOrderOfPorts,
  type ServiceChange,
} from "../../compose-file/core/port-order.ts";
import type { Query, StackApi } from "./api.ts";
import { authHeader, withDigest } from "./service-image.ts";

export interface DeployOptions {
  readonly stack: string;
  readonly prune: boolean;
  /** Also if `swarmd compose` has made the stack. */
  readonly takesOver?: boolean;
  readonly provenance?: Required<Provenance>;
  /** When to ask the registry for the digest of an image. */
  readonly resolveImage: "always" | "changed" | "never";
}

export interface DeployDeps {
  readonly api: StackApi;
  out(text: string): void;
  warn(line: string): void;
  /** Throws if the file cannot be read. */
  readBytes(path: string): Uint8Array;
  readonly lookUp: LookUp;
  /** The X-Registry-Auth header for an image. Null to send none. */
  authOf(image: string): Promise<string | null>;
  /** Runs after all checks. */
  beforeChanges?(): Promise<void>;
  /** Aborts to end the deployment after the present step. */
  readonly interrupt?: AbortSignal;
}

type ServiceObject = StoredObject & { readonly Spec: NamedSpec };

interface PlannedChange extends ServiceChange {
  readonly spec: ApiObject;
  /** The present service. Undefined for a new one. */
  readonly known: ServiceObject | undefined;
}

interface StoredObject {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly Name: string };
}

type ObjectKind = "secret" | "config";

interface CheckedFile {
  readonly networks: ReadonlyMap<string, ApiObject>;
  /** Their specs have the content. */
  readonly secrets: readonly PlannedObject[];
  readonly configs: readonly PlannedObject[];
  readonly services: readonly PlannedService[];
}

function placeholderSpecs({ services }: CheckedFile): ReadonlyMap<string, ApiObject> {
  return new Map(services.map(({ name, placeholderSpec }) => [name, placeholderSpec]));
}

/** A deployment remembers its finished steps for the error message. */
class Deployment {
  readonly #options: DeployOptions;
  readonly #deps: DeployDeps;
  readonly #done: string[] = [];

  constructor(options: DeployOptions, deps: DeployDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /** Returns the ids of the created and updated services. */
  async run(file: ComposeFile): Promise<string[]> {
    const checked = await this.#checked(file);
    const { networks, secrets, configs, services } = checked;
    await this.#refuseHarms(file, checked);
    await this.#deps.beforeChanges?.();
    try {
      await this.#createNetworks(networks);
      for (const secret of secrets) await this.#putObject("secret", secret);
      for (const config of configs) await this.#putObject("config", config);
      const specs = await this.#specsOf(services);
      // Docker removes first, also if the new services then cannot be deployed.
      const left = await this.#prune(file, specs);
      const ids = await this.#deployServices(specs);
      await this.#record();
      if (left.length > 0) throw composeError(left.join("\n"));
      return ids;
    } catch (error) {
      this.#tellDone();
      throw error;
    }
  }

  /** Asks the leader what `run` would change. */
  async plan(file: ComposeFile): Promise<DeployOutcome> {
    return this.#askLeader(file, await this.#checked(file));
  }

  /** The leader would refuse a harmful update too, but only after the changes that come before it. */
  async #refuseHarms(file: ComposeFile, checked: CheckedFile): Promise<void> {
    const specs = placeholderSpecs(checked);
    const path = `/swarmd/v1/stacks/${encodeURIComponent(this.#options.stack)}`;
    const { specs: before } = (await this.#deps.api.get(path, { specs: "true" })) as StackStatus;
    // `#held` refuses the services of a compose project.
    if (before.some(spec => readService(spec).isCompose)) await this.#held(specs);
    const removed = this.#options.prune ? before.map(({ Name }) => Name) : [];
    const change = specsOf(before, [...specs.values()] as ServiceSpec[], removed);
    const { harms: ofLeader = [] } = mayHarmData(change)
      ? await this.#askLeader(file, checked)
      : {};
    const harms = [...harmsOfStackFile({ ...change, unset: file.unset ?? [] }), ...ofLeader];
    if (harms.length > 0) throw composeError(harmsText(harms));
  }

  async #askLeader(file: ComposeFile, checked: CheckedFile): Promise<DeployOutcome> {
    const { networks, secrets, configs } = checked;
    const specs = placeholderSpecs(checked);
    const held = new Map((await this.#held(specs)).map(service => [service.Spec.Name, service]));
    const Services: ApiObject[] = [];
    for (const spec of specs.values()) {
      Services.push((await this.#withImage(spec, held.get(String(spec["Name"])))).ready);
    }
    const request = {
      Networks: [...networks.values()],
      Secrets: secrets.map(({ spec }) => spec),
      Configs: configs.map(({ spec }) => spec),
      Services,
      Remove: (await this.#orphans(file, specs)).map(({ Spec }) => Spec.Name),
    };
    const path = `/swarmd/v1/stacks/${encodeURIComponent(this.#options.stack)}/deploy`;
    const query = { plan: "true", specs: "true" };
    const plan = (await this.#deps.api.post(path, request, query)) as DeployOutcome;
    return {
      ...plan,
      harms: (plan.harms ?? []).filter(({ kind }) => SERVICE_HARMS.includes(kind)),
    };
  }

  /** Reads the file and its objects, and checks what can be known before any change. */
  async #checked(file: ComposeFile): Promise<CheckedFile> {
    const { stack } = this.#options;
    const planned = planServices(stack, file);
    const networks = planNetworks(stack, file);
    const secrets = this.#readAll(planObjects(stack, "secret", file.secrets));
    const configs = this.#readAll(planObjects(stack, "config", file.configs));
    await this.#checkManager();
    const services = await this.#allowed(file, planned);
    await this.#checkExternal(networks.external);
    return { networks: networks.own, secrets, configs, services };
  }

  #readAll(planned: readonly PlannedObject[]): PlannedObject[] {
    return planned.map(object => {
      const Data = Buffer.from(this.#contentOf(object)).toString("base64");
      return Data === "" ? object : { ...object, spec: { ...object.spec, Data } };
    });
  }

  #contentOf({ name, content }: PlannedObject): Uint8Array {
    if (content.is === "file") return this.#deps.readBytes(content.path);
    if (content.is === "text") return Buffer.from(content.text);
    if (content.is === "elsewhere") return new Uint8Array();
    const value = this.#deps.lookUp(content.name);
    if (value !== undefined) return Buffer.from(value);
    throw composeError(
      `the variable ${content.name} is not set, and ${name} takes its content from it`,
    );
  }

  /** The stack is deployed, whether or not its history knows. */
  async #record(): Promise<void> {
    const { api, warn } = this.#deps;
    const { stack, provenance } = this.#options;
    try {
      await api.post(`/swarmd/v1/stacks/${encodeURIComponent(stack)}/releases`, {}, provenance);
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      warn(`The release was not recorded: ${error.message}`);
    }
  }

  /** The services that the stack has. Throws if they belong to a compose project. */
  async #held(specs: ReadonlyMap<string, ApiObject>): Promise<readonly ServiceObject[]> {
    const { stack, takesOver = false } = this.#options;
    const held = (await this.#deps.api.get("/services", this.#ofStack())) as ServiceObject[];
    const ofProject = held.map(({ Spec }) => Spec).filter(spec => readService(spec).isCompose);
    if (ofProject.length === 0 || takesOver) return held;
    const lines = ofProject.flatMap(before => {
      const after = specs.get(unscoped(stack, before.Name));
      return after === undefined ? [] : `  ${changeLine(stack, before, after)}`;
    });
    throw composeError(
      [
        `stack ${stack} was made by swarmd compose, and stack deploy gives the file another meaning:`,
        ...lines,
        "The data of directories such as ./data would stay behind in their volumes.",
        "Use swarmd compose up, or add --take-over",
      ].join("\n"),
    );
  }

  #tellDone(): void {
    if (this.#done.length === 0) return;
    this.#deps.warn(
      `The stack is partly deployed. Done: ${this.#done.join(", ")}. Fix the error and deploy ` +
        `again, or remove the stack with: swarmd stack rm ${this.#options.stack}`,
    );
  }

  #ofStack(): Query {
    return {
      filters: JSON.stringify({ label: { [`${STACK_LABEL}=${this.#options.stack}`]: true } }),
    };
  }

  async #checkManager(): Promise<void> {
    const info = dictOf(await this.#deps.api.get("/info"));
    if (dictOf(info["Swarm"])["ControlAvailable"] === true) return;
    throw composeError(
      'this node is not a swarm manager. Use "docker swarm init" or "docker swarm join" ' +
        "to connect this node to swarm and try again",
    );
  }

  /**
   * While the cluster does not allow privileged services, their options are ignored, as in swarm
   * mode.
   */
  async #allowed(file: ComposeFile, planned: PlannedService[]): Promise<PlannedService[]> {
    const { file: rest, left } = withoutHostAccess(file);
    if (left.size === 0) return planned;
    const setting = await this.#deps.api.find("/swarmd/v1/privileged");
    if (dictOf(setting)["allowed"] === true) return planned;
    for (const [service, keys] of left) {
      this.#deps.warn(
        `service ${service}: ignoring ${keys.join(", ")}, which this cluster does not allow ` +
          "(swarmd update --allow-privileged)",
      );
    }
    return planServices(this.#options.stack, rest);
  }

  /** The services that `prune` removes, by name. */
  async #orphans(
    file: ComposeFile,
    specs: ReadonlyMap<string, ApiObject>,
  ): Promise<readonly ServiceObject[]> {
    const { stack, prune } = this.#options;
    const wanted = new Set([...Object.keys(file.services), ...(file.inactive?.keys() ?? [])]);
    return (prune ? await this.#held(specs) : [])
      .filter(({ Spec }) => !wanted.has(unscoped(stack, Spec.Name)))
      .sort((a, b) => (a.Spec.Name < b.Spec.Name ? -1 : 1));
  }

  /** Returns why services were not removed. As in docker, that does not hold up the other changes. */
  async #prune(
    file: ComposeFile,
    specs: ReadonlyMap<string, ApiObject>,
  ): Promise<readonly string[]> {
    const { api, out } = this.#deps;
    const failures: string[] = [];
    this.#deps.interrupt?.throwIfAborted();
    for (const { ID, Spec } of await this.#orphans(file, specs)) {
      out(`Removing service ${Spec.Name}\n`);
      try {
        await api.remove(`/services/${ID}`);
      } catch (error) {
        failures.push(`failed to remove service ${Spec.Name}: ${errorMessage(error)}`);
      }
    }
    return failures;
  }

  async #checkExternal(names: readonly string[]): Promise<void> {
    for (const name of names) {
      if (isBuiltInNetwork(name)) continue;
      const found = await this.#deps.api.find(`/networks/${encodeURIComponent(name)}`);
      const declared = `network ${quoted(name)} is declared as external, but`;
      if (found === null) {
        throw composeError(
          `${declared} could not be found. ` +
            "You need to create a swarm-scoped network before the stack is deployed",
        );
      }
      const scope = String(dictOf(found)["Scope"] ?? "");
      if (scope !== "swarm") {
        throw composeError(
          `${declared} it is not in the right scope: ${quoted(scope)} instead of "swarm"`,
        );
      }
    }
  }

  async #createNetworks(networks: ReadonlyMap<string, ApiObject>): Promise<void> {
    const { api, out } = this.#deps;
    const held = (await api.get("/networks", this.#ofStack())) as readonly { Name: string }[];
    const names = new Set(held.map(network => network.Name));
    for (const [name, request] of networks) {
      if (names.has(name)) continue;
      this.#deps.interrupt?.throwIfAborted();
      out(`Creating network ${name}\n`);
      await saying(`failed to create network ${name}`, () => api.post("/networks/create", request));
      this.#done.push(`network ${name}`);
    }
  }

  /** An existing object can only get new labels. With another content it gets a new version. */
  async #putObject(kind: ObjectKind, { name, spec }: PlannedObject): Promise<void> {
    const { api, out, interrupt } = this.#deps;
    interrupt?.throwIfAborted();
    const found = await api.find(`/${kind}s/${encodeURIComponent(name)}`);
    if (found === null) {
      out(`Creating ${kind} ${name}\n`);
      await saying(`failed to create ${kind} ${name}`, () => api.post(`/${kind}s/create`, spec));
      this.#done.push(`${kind} ${name}`);
      return;
    }
    const { ID, Version } = found as StoredObject;
    await saying(`failed to update ${kind} ${name}`, async () => {
      try {
        await api.post(`/${kind}s/${ID}/update`, spec, { version: Version.Index });
      } catch (error) {
        if (!isRefusal(error, "only-labels")) throw error;
        out(`Creating a new version of ${kind} ${name}\n`);
        await api.post(`/swarmd/v1/${kind}s/versions`, spec);
        this.#done.push(`${kind} ${name}`);
      }
    });
  }

  async #specsOf(services: readonly PlannedService[]): Promise<Map<string, ApiObject>> {
    const specs = new Map<string, ApiObject>();
    for (const service of services) {
      const ids: ObjectIds = {
        secrets: await this.#idsOf("secret", service.name, service.secrets),
        configs: await this.#idsOf("config", service.name, service.configs),
      };
      specs.set(service.name, service.spec(ids));
    }
    return specs;
  }

  async #idsOf(
    kind: ObjectKind,
    service: string,
    names: readonly string[],
  ): Promise<Map<string, string>> {
    if (names.length === 0) return new Map();
    const wanted = Object.fromEntries([...names].sort().map(name => [name, true]));
    const filters = JSON.stringify({ name: wanted });
    const found = (await this.#deps.api.get(`/${kind}s`, { filters })) as readonly StoredObject[];
    const ids = new Map(found.map(object => [object.Spec.Name, object.ID]));
    const missing = names.find(name => !ids.has(name));
    if (missing === undefined) return ids;
    throw composeError(`service ${service}: ${kind} not found: ${missing}`);
  }

  async #deployServices(specs: ReadonlyMap<string, ApiObject>): Promise<string[]> {
    let changes = await this.#changesOf(specs);
    this.#tellClosedPorts(changes);
    for (let isDone = false; !isDone;) {
      const exchanging = exchangesPorts(changes);
      if (exchanging.length === 0) break;
      isDone = await this.#exchangePorts(exchanging);
      changes = await this.#changesOf(specs);
    }
    const ids: string[] = [];
    for (const { name, spec, known } of changes) {
      this.#deps.interrupt?.throwIfAborted();
      ids.push(
        known === undefined
          ? await this.#createService(name, spec)
          : await this.#updateService(name, spec, known),
      );
      this.#done.push(`service ${name}`);
    }
    return ids;
  }

  /** Compares the services with the present ones, and puts them into the order of their updates. */
  async #changesOf(specs: ReadonlyMap<string, ApiObject>): Promise<readonly PlannedChange[]> {
    const held = await this.#held(specs);
    const byName = new Map(held.map(service => [service.Spec.Name, service]));
    const changes = [...specs].map(([key, spec]): PlannedChange => {
      const name = scoped(this.#options.stack, key);
      const known = byName.get(name);
      return { name, spec, known, before: known?.Spec, after: spec as ServiceSpec };
    });
    // The other users of a kept volume must find it kept, or they would make it on any node.
    const isFirst = ({ known, after }: PlannedChange): boolean =>
      known === undefined && saysKeep(after.Labels);
    return inOrderOfPorts(changes.sort((a, b) => Number(isFirst(b)) - Number(isFirst(a))));
  }

  #tellClosedPorts(changes: readonly PlannedChange[]): void {
    const open = new Set(
      changes.flatMap(({ before }) => openPorts(readService(before)).map(nameOfPort)),
    );
    for (const { name, after } of changes) {
      const { ports, publishAddresses } = readService(after);
      for (const [port, config] of new Map(ports.map(config => [nameOfPort(config), config]))) {
        const addresses = addressesAt(publishAddresses, config).join(", ");
        if (addresses === "" || !open.has(port)) continue;
        this.#deps.warn(
          `service ${name}: port ${port} will be published only on ${addresses}. Until now it was ` +
            "published on every address of the hosts",
        );
      }
    }
  }

  /**
   * One request moves all ports and host names, so an interruption leaves each of them with one
   * service. Does nothing and returns false if a service has changed since it was read.
   */
  async #exchangePorts(changes: readonly PlannedChange[]): Promise<boolean> {
    const hasNames = changes.some(({ after }) => readService(after).hostRoutes.length > 0);
    const what = hasNames ? "published ports and host names" : "published ports";
    const names = changes.map(({ name }) => name).join(", ");
    const Services = changes.flatMap(({ known, spec }) =>
      known === undefined ? [] : [{ ID: known.ID, Version: known.Version.Index, Spec: spec }],
    );
    try {
      await saying(`failed to exchange ${what} of services ${names}`, () =>
        this.#deps.api.post("/swarmd/v1/services/ports", { Services, HostNames: true }),
      );
    } catch (error) {
      if (isRefusal(error, "outdated")) return false;
      throw error;
    }
    this.#deps.out(`Exchanged ${what} of services ${names}\n`);
    this.#done.push(`${what} of services ${names}`);
    return true;
  }

  /**
   * Sends an update again if the service has another version but the same spec: the cluster changes
   * the version itself, such as when it has assigned ports.
   */
  async #sendUpdate(
    known: ServiceObject,
    spec: ApiObject,
    headers: Readonly<Record<string, string>>,
  ): Promise<unknown> {
    const path = `/services/${known.ID}`;
    let version = known.Version.Index;
    for (;;) {
      try {
        return await this.#deps.api.post(`${path}/update`, spec, { version }, headers);
      } catch (error) {
        const present = isRefusal(error, "outdated") ? await this.#deps.api.get(path) : null;
        const { Version, Spec } = (present ?? known) as ServiceObject;
        if (Version.Index === version || !deepEqual(Spec, known.Spec)) throw error;
        version = Version.Index;
      }
    }
  }

  /** The spec with the digest of its image, and what it takes over from the present service. */
  async #withImage(
    spec: ApiObject,
    known: ServiceObject | undefined,
    auth: string | null = null,
  ): Promise<{ readonly ready: ApiObject; readonly warning: string | null }> {
    const { api } = this.#deps;
    const { resolveImage } = this.#options;
    const image = rawImage(spec);
    if (known === undefined) return withDigest(api, spec, image, resolveImage !== "never", auth);
    const same = image === known.Spec.Labels?.[IMAGE_LABEL];
    const held = known.Spec.TaskTemplate?.ContainerSpec?.Image ?? "";
    const asks = resolveImage === "always" || (resolveImage === "changed" && !same);
    // A deployment does not force an update, so this counter stays the same.
    const forced = withRawTask(spec, { ForceUpdate: known.Spec.TaskTemplate?.ForceUpdate ?? 0 });
    const found = await withDigest(api, forced, same && !asks ? held : image, asks, auth);
    // The service's tasks must not restart because a registry does not answer.
    if (found.warning === null || !same || !hasDigest(held)) return found;
    return { ready: withRawImage(forced, held), warning: keptImage(known.Spec.Name, image) };
  }

  async #createService(name: string, spec: ApiObject): Promise<string> {
    const { api, out, warn } = this.#deps;
    const auth = await this.#deps.authOf(rawImage(spec));
    out(`Creating service ${name}\n`);
    const { ready } = await this.#withImage(spec, undefined, auth);
    const answer = dictOf(
      await saying(`failed to create service ${name}`, () =>
        api.post("/services/create", ready, {}, authHeader(auth)),
      ),
    );
    tellWarnings(answer["Warnings"], warn);
    return String(answer["ID"] ?? "");
  }

  async #updateService(name: string, spec: ApiObject, known: ServiceObject): Promise<string> {
    const { out, warn } = this.#deps;
    const auth = await this.#deps.authOf(rawImage(spec));
    out(`Updating service ${name} (id: ${known.ID})\n`);
    if (isLeftEnded(spec) && !isLeftEnded(known.Spec)) {
      warn(
        `service ${name}: its tasks will no longer be restarted when they exit or lose their host ` +
          '(restart: "no")',
      );
    }
    const { ready, warning } = await this.#withImage(spec, known, auth);
    const mode = readService(known.Spec).mode;
    const remove = `remove the service and deploy again: swarmd service rm ${name}`;
    const isScheduled = dictOf(spec["Labels"])[CRON_LABEL] !== undefined;
    const advice = isScheduled
      ? `Label ${CRON_LABEL} turns service ${name} into a job, but its mode cannot change. To ` +
        `change it, ${remove}`
      : `The mode of service ${name} cannot change. Set it in the file (deploy: {mode: ${mode}}), ` +
        `or ${remove}`;
    const answer = dictOf(
      await saying(`failed to update service ${name}`, () =>
        this.#sendUpdate(known, ready, authHeader(auth)),
      ).catch((error: unknown) => {
        if (isRefusal(error, "keeps-mode")) warn(advice);
        throw error;
      }),
    );
    tellWarnings(answer["Warnings"], warn);
    if (warning !== null) warn(warning);
    return known.ID;
  }
}

async function saying<T>(what: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    throw composeError(`${what}: ${error.message}`, error);
  }
}

/** Whether tasks that have ended get no successor. */
function isLeftEnded({ TaskTemplate: task }: ServiceSpec): boolean {
  return task?.RestartPolicy?.Condition === "none";
}

function tellWarnings(warnings: unknown, warn: (line: string) => void): void {
  for (const warning of Array.isArray(warnings) ? warnings : []) warn(String(warning));
}

function keptImage(service: string, image: string): string {
  const reason = `image ${image} could not be accessed on a registry.`;
  return `${reason} Service ${service} keeps its current version.\n`;
}

/**
 * Creates or updates a stack: first networks, secrets and configs, then services. Objects that are
 * not in the file stay, except for services with `prune`. If the file is faulty, nothing changes.
 * If the daemon refuses a step, the error names the finished steps. Returns the ids of the
 * services. Throws docker's errors.
 */
export function deployStack(
  file: ComposeFile,
  options: DeployOptions,
  deps: DeployDeps,
): Promise<string[]> {
  return new Deployment(options, deps).run(file);
}

/** Returns the leader's plan for the deployment, and changes nothing. */
export function planStack(
  file: ComposeFile,
  options: DeployOptions,
  deps: DeployDeps,
): Promise<DeployOutcome> {
  return new Deployment(options, deps).plan(file);
}
