import { setImmediate } from "node:timers/promises";
import { SwarmError } from "../../src/base/errors.ts";
import { silentLogger } from "../../src/base/logger.ts";
import type { OperationContext } from "../../src/control/context.ts";
import { runForks } from "../../src/features/forks/duty.ts";
import type { ForkPlan, ForkRequest } from "../../src/model/answers/fork-views.ts";
import type { Labels } from "../../src/model/api/service-spec.ts";
import type { QuestionCarrier } from "../../src/model/node/ask.ts";
import type { NodeQuestion } from "../../src/model/node/questions.ts";
import type { LocalJob } from "../../src/model/node/volume-work.ts";
import { TABLE_NAMES } from "../../src/model/state/rows.ts";
import { stackOf } from "../../src/model/state/stack-names.ts";
import { ProjectCluster } from "./project-cluster.ts";

const VOLUME_BYTES = 1_000;

/** A `ProjectCluster` with the leader's duty for forks. Its nodes copy a volume in no time. */
export class ForkCluster extends ProjectCluster {
  /** Is called before each write and each request of the duty. It may kill the leader. */
  beforeStep = (): void => undefined;
  /** If it is set, copies fail with it. */
  copyError = "";
  copies = 0;
  /** By the name of a volume. */
  readonly #labels = new Map<string, Labels>();
  #term: AbortController | null = null;

  fork(request: ForkRequest = {}, name = "shop-test", isPlan = false): Promise<ForkPlan> {
    const args = { name, id: this.newId(), password: this.newId(), isPlan };
    return this.call("fork.create", { ...args, request: { Of: "shop", ...request } });
  }

  /** The next leader begins in the next second. */
  killLeader(): void {
    this.#term?.abort();
    this.#term = null;
  }

  /** As `pass`, with the duty. */
  async run(seconds = 30): Promise<void> {
    for (let i = 0; i < seconds; i += 1) {
      this.#term ??= this.#lead();
      await setImmediate();
      this.pass(1);
    }
  }

  /** Each row and each volume that mentions this name. */
  tracesOf(name: string): readonly string[] {
    const { view } = this.store;
    const rows = TABLE_NAMES.flatMap(table =>
      [...view.table(table).all()].flatMap(row =>
        JSON.stringify(row).includes(name) ? table : [],
      ),
    );
    const volumes = [...this.volumes.values()].flatMap(own => [...own.keys()]);
    return [...new Set(rows), ...volumes.filter(volume => volume.startsWith(name))];
  }

  #lead(): AbortController {
    const term = new AbortController();
    const step = (): void => {
      if (!term.signal.aborted) this.beforeStep();
      term.signal.throwIfAborted();
    };
    const { store, clock } = this;
    const submit: typeof store.submit = async (...args) => {
      step();
      return store.submit(...args);
    };
    const ask = async (nodeId: string, question: NodeQuestion): Promise<unknown> => {
      step();
      return this.answer(nodeId, question);
    };
    const context = (by: string, signal: AbortSignal): OperationContext => ({
      ...this.context(),
      by,
      signal,
      person: null,
      submit: async changes => void (await submit(changes, signal)),
    });
    const deps = {
      store: {
        view: store.view,
        submit,
        watch: store.watch.bind(store),
        onCommit: store.onCommit.bind(store),
        onRestore: store.onRestore.bind(store),
      },
      carrier: { ask } as QuestionCarrier,
      ids: { newId: () => this.newId() },
      nodeId: "n1",
      logger: silentLogger,
    };
    void runForks({ ...deps, clock, context }, term.signal);
    return term;
  }

  protected override answer(nodeId: string, question: NodeQuestion): unknown {
    if (this.store.view.table("nodes").get(nodeId)?.status.state !== "ready")
      throw new SwarmError("unavailable", "it has no session");
    const own = this.volumes.getOrInsert(nodeId, new Map());
    switch (question.kind) {
      case "usage":
        return { host: { memoryBytes: 1 }, tasks: [] };
      case "joint-backup":
        return { stage: "copied" };
      case "volume-job":
        return this.#job(own, question.start);
      case "remove-volume":
        own.delete(question.name);
        return {};
      case "measure-volumes": {
        const size = { bytes: VOLUME_BYTES, files: 1 };
        const volumes = [...own.keys()]
          .map(name => ({ name, size, labels: this.#labels.get(name) ?? {} }))
          .filter(
            one => question.names.includes(one.name) || stackOf(one.labels) === question.ofFork,
          );
        return { volumes, room: { bytes: 2 ** 40, files: 2 ** 20 }, hasRsync: true };
      }
      default:
        return super.answer(nodeId, question);
    }
  }

  #job(own: Map<string, number>, job: LocalJob | undefined): unknown {
    if (job?.action === "copy-to-stages") {
      if (this.copyError !== "") return { state: "failed", error: this.copyError };
      this.copies += 1;
      return { state: "done", result: { atMs: this.clock.nowMs(), isTogether: true } };
    }
    for (const { name, labels = {} } of job?.action === "install" ? job.volumes : []) {
      own.set(name, this.clock.nowMs());
      this.#labels.set(name, labels);
    }
    return { state: "done" };
  }
}
