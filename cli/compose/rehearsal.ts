import type { ServiceStep } from "../../src/model/answers/stack-report.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { withoutContent } from "../../src/model/service/edit-spec.ts";
import type { Query, StackApi } from "./api.ts";
import type { ApiObject } from "./core/api-object.ts";
import { dictOf } from "./core/dict.ts";

interface ServiceObject {
  readonly ID: string;
  readonly Spec: ServiceSpec;
}

interface NetworkObject {
  readonly Id: string;
  readonly Name: string;
}

/**
 * Lets a deployment run without changing anything: reads reach the daemon, and changes are only
 * remembered. Later reads show them as if they were made.
 */
export class Rehearsal implements StackApi {
  readonly #api: StackApi;
  /** Networks, secrets and configs that would be created, as `secret shop_key`. */
  readonly created: string[] = [];
  readonly #made = new Map<string, { readonly ID: string; readonly Spec: ApiObject }[]>();
  readonly #specs = new Map<string, ServiceSpec>();
  readonly #steps = new Map<string, ServiceStep>();
  /** Names of the networks that the deployment has read, by id. */
  readonly #networks = new Map<string, string>();
  /** The present services by id. */
  readonly #present = new Map<string, ServiceSpec>();

  constructor(api: StackApi) {
    this.#api = api;
  }

  get services(): readonly ServiceStep[] {
    return [...this.#steps.values()];
  }

  async get(path: string, query: Query = {}): Promise<unknown> {
    const answer = await this.#api.get(path, query);
    if (path === "/services") return (answer as ServiceObject[]).map(one => this.#changed(one));
    if (path === "/networks") for (const one of answer as NetworkObject[]) this.#note(one);
    // The deployment asks for names, so objects of other names do no harm.
    return Array.isArray(answer) ? [...answer, ...(this.#made.get(path) ?? [])] : answer;
  }

  async find(path: string, headers?: Readonly<Record<string, string>>): Promise<unknown> {
    const found = await this.#api.find(path, headers);
    if (path.startsWith("/networks/") && found !== null) this.#note(found as NetworkObject);
    return found;
  }

  #note({ Id, Name }: NetworkObject): void {
    this.#networks.set(Id, Name);
  }

  /** The cluster stores ids of networks, and a file has names. */
  #named(spec: ServiceSpec): ServiceSpec {
    const { Networks } = spec.TaskTemplate ?? {};
    if (Networks === undefined) return spec;
    const named = Networks.map(one => ({
      ...one,
      Target: this.#networks.get(one.Target ?? "") ?? one.Target ?? "",
    }));
    return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks: named } };
  }

  async post(path: string, body: ApiObject): Promise<unknown> {
    const [, kind = "", ref = "", action = ""] = path.split("/");
    if (path === "/swarmd/v1/services/ports") {
      for (const { ID, Spec } of body["Services"] as readonly ServiceObject[]) this.#put(ID, Spec);
    } else if (kind === "services" && ref === "create") {
      const after = asShown(body as ServiceSpec);
      this.#steps.set(after.Name ?? "", { name: after.Name ?? "", before: null, after });
    } else if (kind === "services" && action === "update") {
      this.#put(ref, body as ServiceSpec);
    } else if (ref === "create") {
      const name = String(body["Name"]);
      this.created.push(`${kind.slice(0, -1)} ${name}`);
      const made = { ID: name, Name: name, Spec: body };
      this.#made.set(`/${kind}`, [...(this.#made.get(`/${kind}`) ?? []), made]);
    }
    return dictOf({});
  }

  async remove(path: string): Promise<void> {
    const before = this.#present.get(path.split("/")[2] ?? "");
    const name = before?.Name ?? "";
    if (before !== undefined) this.#steps.set(name, { name, before, after: null });
  }

  #changed(service: ServiceObject): ServiceObject {
    this.#present.set(service.ID, service.Spec);
    return { ...service, Spec: this.#specs.get(service.ID) ?? service.Spec };
  }

  #put(id: string, after: ServiceSpec): void {
    const name = after.Name ?? "";
    this.#specs.set(id, after);
    const before = this.#present.get(id);
    this.#steps.set(name, {
      name,
      before: before ? this.#named(before) : null,
      after: asShown(after),
    });
  }
}

/** The spec as the cluster would show it. */
function asShown(spec: ServiceSpec): ServiceSpec {
  const { TaskTemplate: task } = spec;
  return task === undefined ? spec : { ...spec, TaskTemplate: withoutContent(task) };
}
