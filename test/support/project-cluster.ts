import { RngIdSource } from "../../src/base/ids.ts";
import { SeededRng } from "../../src/base/rng.ts";
import { checkOperation } from "../../src/control/access/rules.ts";
import type { OperationContext } from "../../src/control/context.ts";
import { findService } from "../../src/control/core/lookup.ts";
import { restartChanges } from "../../src/control/core/services/run-state.ts";
import { newLeaderPlanners } from "../../src/daemon/leader/planners.ts";
import { SERVICE_CHECKS } from "../../src/daemon/operations.ts";
import { nextNetworkChanges, specsToPrepare } from "../../src/features/releases/core/way-back.ts";
import { needsOfRollback } from "../../src/images/core/needs.ts";
import type { Person } from "../../src/model/access/person.ts";
import type { ListedBackup } from "../../src/model/answers/bucket-views.ts";
import type { StackRequest } from "../../src/model/answers/stack-request.ts";
import type { NamedSpec, ServiceSpec } from "../../src/model/api/service-spec.ts";
import type { ComposeMount } from "../../src/model/node/compose-mounts.ts";
import type { NodeQuestion } from "../../src/model/node/questions.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { apiSpecOf } from "../../src/model/service/stopped-spec.ts";
import { patchOf } from "../../src/model/state/change.ts";
import type { WayBack } from "../../src/model/state/release-rows.ts";
import { isTerminal, isWanted } from "../../src/model/state/task-state.ts";
import { specOfTask } from "../../src/model/state/view.ts";
import { newDueTimesReader } from "../../src/orchestrator/due-times.ts";
import { withAwaitedPorts } from "../../src/worker/core/start-up.ts";
import { never } from "./control-calls.ts";
import { NO_CATALOG } from "./no-bucket.ts";
import {
  OPERATIONS,
  type OperationArgs,
  type OperationName,
  type OperationResult,
} from "./operations.ts";
import { aCluster, aStatus } from "./rows.ts";
import { SimCluster } from "./sim-cluster.ts";

const NO_CHECKS = { isReady: true, isLive: true, why: null };

export interface ServiceForm {
  readonly image?: string;
  readonly isJob?: true | "global";
  readonly replicas?: number;
  readonly after?: string;
  readonly port?: number;
  readonly secret?: string;
  readonly bind?: string;
  /** The id of its node. */
  readonly node?: string;
  readonly volume?: string;
  readonly restart?: "none" | "on-failure" | "any";
  readonly restartDelayS?: number;
  readonly startsFirst?: true;
  readonly labels?: Record<string, string>;
}

/** A service of the project `shop`. Tasks of an image with the tag `bad` fail, and those with `step` exit. */
export function projectSpec(name: string, form: ServiceForm = {}): ServiceSpec {
  const { image = "app:1", isJob, after, port, secret, bind, volume } = form;
  return {
    Name: `shop_${name}`,
    Labels: {
      "com.docker.stack.namespace": "shop",
      "swarmd.compose": "true",
      ...(after && { "swarmd.after": after }),
      ...(volume && { "swarmd.data": "keep" }),
      ...form.labels,
    },
    Mode: isJob
      ? { [isJob === "global" ? "GlobalJob" : "ReplicatedJob"]: {} }
      : { Replicated: form.replicas === undefined ? {} : { Replicas: form.replicas } },
    ...(form.startsFirst && {
      UpdateConfig: { Order: "start-first" },
      RollbackConfig: { Order: "start-first" },
    }),
    TaskTemplate: {
      ContainerSpec: {
        Image: image,
        Secrets: secret ? [{ SecretID: "", SecretName: secret, File: { Name: "key" } }] : [],
        Mounts: [
          ...(bind ? [{ Type: "bind", Source: bind, Target: "/host" } as const] : []),
          ...(volume ? [{ Type: "volume", Source: volume, Target: "/data" } as const] : []),
        ],
      },
      ...(form.node && { Placement: { Constraints: [`node.id==${form.node}`] } }),
      RestartPolicy: {
        Condition: form.restart ?? (isJob ? "none" : "any"),
        ...(form.restartDelayS && { Delay: form.restartDelayS * 1e9 }),
      },
    },
    EndpointSpec: { Ports: port ? [{ PublishedPort: port, TargetPort: 80 }] : [] },
  };
}

/** A `SimCluster` with all planners of the leader, on which operations run. */
export class ProjectCluster extends SimCluster {
  person: Person | null = null;
  /** False for a test that runs the leader's own duty. */
  preparesRollbacks = true;
  /** Whether the planners run between the writes of an operation, as they may on a real leader. */
  plansAfterEachWrite = false;
  /** What happens while an operation waits for a change. */
  duringWait = (): void => undefined;
  /** The images of the tasks that have started, in order. */
  readonly started: string[] = [];
  /** By node id: the paths with data. */
  readonly paths = new Map<string, string[]>();
  /** By `NODE/VOLUME`: the containers of other programs that use it. */
  readonly strangers = new Map<string, string[]>();
  /** By node id: its answer about docker compose. */
  readonly composeMounts = new Map<string, ComposeMount | Error>();
  /** By node id: the user's own containers. */
  readonly namedContainers = new Map<string, { name: string; project: string }[]>();
  /** By volume: its path in the project. It has files wherever the leader asks. */
  readonly projectPaths = new Map<string, string>();
  /** Running tasks of these images neither complete nor stop. */
  readonly busy = new Set<string>();
  /** Running tasks of these images fail, like those with the tag `bad`. */
  readonly crashing = new Set<string>();
  /** Tasks of these images are rejected. */
  readonly missing = new Set<string>();
  /** By image: the ports on which its tasks listen. */
  readonly listening = new Map<string, readonly number[]>();
  /** By the name of a volume: what the bucket has, the newest first. */
  readonly snapshots = new Map<string, readonly ListedBackup[]>();
  readonly warnings: string[] = [];
  readonly #ids: RngIdSource;
  readonly #seen = new Set<string>();

  constructor(seed = 1) {
    super(seed, () => newLeaderPlanners(newDueTimesReader()));
    this.#ids = new RngIdSource(new SeededRng(seed + 2));
    this.addNodes(3);
    this.store.put({
      op: "create",
      table: "cluster",
      row: aCluster({ defaultAddrPool: ["10.0.0.0/8"] }),
    });
  }

  context(): OperationContext {
    return {
      view: this.store.view,
      nowMs: this.clock.nowMs(),
      person: this.person,
      by: this.person?.name ?? "admin",
      signal: never,
      asker: {
        ask: async (nodeId: string, question: NodeQuestion) => this.answer(nodeId, question),
        progress: () => null,
        expected: () => null,
      },
      catalog: { ...NO_CATALOG, list: async (_, name) => this.snapshots.get(name) ?? [] },
      serviceChecks: SERVICE_CHECKS,
      warn: text => void this.warnings.push(text),
      pause: async () => undefined,
      waitFor: async () => this.duringWait(),
      submit: async changes => {
        await this.store.submit(changes, never);
        if (this.plansAfterEachWrite) this.settle();
      },
      exclusive: (_locks, work) => work(),
    } as Partial<OperationContext> as OperationContext;
  }

  async call<K extends OperationName>(op: K, args: OperationArgs<K>): Promise<OperationResult<K>> {
    const ctx = this.context();
    const { access, run } = OPERATIONS[op];
    return run(ctx, checkOperation(ctx, access, args));
  }

  protected answer(nodeId: string, question: NodeQuestion): unknown {
    if (question.kind === "get-image")
      return { lack: this.missing.has(question.image) ? "not found" : "" };
    if (question.kind === "find-images")
      return { images: question.images.filter(image => !this.missing.has(image)) };
    if (question.kind === "compose-mounts") {
      const found = this.composeMounts.get(nodeId);
      if (found instanceof Error) throw found;
      return { mounts: found ? [found] : [] };
    }
    if (question.kind === "usage") {
      const tasks = this.store.view.tasksOfNode(nodeId).map(({ id }) => ({ taskId: id }));
      return { host: {}, tasks };
    }
    if (question.kind === "named-containers")
      return { containers: this.namedContainers.get(nodeId) ?? [] };
    if (question.kind === "path-volume") {
      const facts = { path: this.projectPaths.get(question.name), holds: "data" };
      return { facts, occupied: question.inner?.map(({ path }) => path) };
    }
    if (question.kind === "host-paths") {
      const own = this.paths.get(nodeId) ?? [];
      if (question.creates) this.paths.set(nodeId, [...own, ...question.paths]);
      const present = question.paths.filter(path => own.includes(path));
      return { present, filled: present };
    }
    const names = question.kind === "measure-volumes" ? question.names : [];
    const volumes = names
      .filter(name => this.volumes.get(nodeId)?.has(name))
      .map(name => ({ name, containers: this.strangers.get(`${nodeId}/${name}`) ?? [] }));
    return { volumes, room: { bytes: 2 ** 40, files: 2 ** 20 } };
  }

  newId(): string {
    return this.#ids.newId();
  }

  up(services: Record<string, ServiceForm>, more: StackRequest & { isPlan?: true } = {}) {
    const Services = Object.entries(services).map(([name, form]) => projectSpec(name, form));
    const options = { isPlan: more.isPlan ?? false, takesOver: false };
    return this.call("stack.deploy", {
      name: "shop",
      id: this.newId(),
      request: { Services, ...more },
      ...options,
    });
  }

  /** As `service update` does. */
  async update(name: string, edit: (spec: NamedSpec) => ServiceSpec): Promise<void> {
    const service = await this.call("service.get", { ref: `shop_${name}` });
    const { id: ref, version } = service;
    const unused = { fallbackName: "", registryAuth: "", registryAuthFrom: "", rollback: "" };
    await this.call("service.update", { ref, version, spec: edit(apiSpecOf(service)), ...unused });
  }

  /** As `compose restart` does for one service, without its checks. */
  restart(name: string): this {
    const { view } = this.store;
    const service = findService(view, `shop_${name}`);
    this.store.put(...restartChanges(service, { view, nowMs: this.clock.nowMs() }));
    return this;
  }

  rollBack(to = 0) {
    return this.call("stack.rollback", { name: "shop", id: this.newId(), to, isPlan: false });
  }

  /** Lets this many seconds pass. */
  pass(seconds = 30, each: () => void = () => undefined): this {
    for (let i = 0; i < seconds; i += 1) {
      this.settle();
      this.#work();
      this.#prepareRollbacks();
      this.clock.advance(1_000);
      each();
    }
    this.settle();
    return this;
  }

  /** As `prepareRollbacks` does, without its patience. */
  #prepareRollbacks(): void {
    const { view } = this.store;
    for (const release of view.table("releases").unordered()) {
      const specs = this.preparesRollbacks ? specsToPrepare(view, release) : null;
      if (specs === null) continue;
      const absent = needsOfRollback(view, specs, 0).find(({ image }) => this.missing.has(image));
      const networks = absent ? [] : nextNetworkChanges(view, release.stack, specs, this.#ids);
      const wayBack: WayBack = absent
        ? { state: "blocked", reason: absent.image }
        : { state: "ready" };
      if (networks.length > 0) this.store.put(...networks);
      else this.store.put(patchOf("releases", release, { wayBack }));
    }
  }

  #work(): void {
    const { view } = this.store;
    for (const task of view.table("tasks").unordered()) {
      const { id, status, desiredState, nodeId } = task;
      if (isTerminal(status.state) || view.table("nodes").get(nodeId)?.status.state !== "ready")
        continue;
      if (["new", "pending"].includes(status.state)) continue;
      const { image, isJob } = readService(specOfTask(view, task)?.spec);
      if (status.isStoppedByHand) {
        if (!isWanted(desiredState))
          this.store.put({ op: "taskStatus", id, status: { ...status, state: "shutdown" } });
        continue;
      }
      if (status.state === "running" && this.busy.has(image)) continue;
      const end =
        image.endsWith(":bad") || this.crashing.has(image)
          ? "failed"
          : isJob || image.includes("step")
            ? "complete"
            : "running";
      const goal =
        desiredState === "ready" ? "ready" : status.state === "running" ? end : "running";
      const isRejected = status.state === "assigned" && this.missing.has(image);
      const state = isWanted(desiredState) ? (isRejected ? "rejected" : goal) : "shutdown";
      if (state === status.state) continue;
      const listening = this.listening.get(image);
      const ports = withAwaitedPorts(NO_CHECKS, task.awaitedPorts ?? [], listening ?? []);
      if (state === "running" && !ports.isReady) {
        this.store.put({
          op: "taskStatus",
          id,
          status: aStatus("starting", { err: ports.why ?? "", pid: 1 }),
        });
        continue;
      }
      if (state === "running" && !this.#seen.has(id)) this.started.push(image);
      if (state === "running") this.#seen.add(id);
      const err = state === "failed" ? "task: non-zero exit (1)" : "";
      const seen = { err, containerId: id, ...(listening && { listening }) };
      this.store.put({ op: "taskStatus", id, status: aStatus(state, seen) });
    }
  }

  /** `web app:1` for each task that runs. */
  runs(): readonly string[] {
    const { view } = this.store;
    return view
      .table("tasks")
      .unordered()
      .filter(({ status }) => status.state === "running")
      .map(
        task => `${task.serviceName.slice(5)} ${readService(specOfTask(view, task)?.spec).image}`,
      )
      .sort();
  }

  async history(): Promise<readonly string[]> {
    const { releases, outside } = await this.call("stack.history", { name: "shop" });
    return [
      ...releases.map(
        one => `${one.number} ${one.origin}, ${one.state}: ${one.changes.join("; ")}`,
      ),
      ...(outside ? [`outside: ${outside.changes.join("; ")}`] : []),
    ];
  }
}
