import { errorMessage, SwarmError, toSwarmError } from "../../../src/base/errors.ts";
import { type GateRules, Gates } from "../../../src/features/standby/host/gates.ts";
import { haveOthersDisarmed } from "../../../src/features/standby/manager-stop.ts";
import type { Answerers, Question } from "../../../src/model/node/questions.ts";
import type { JobOnNode } from "../../../src/model/node/volume-work.ts";
import { untilState } from "../../../src/state/on-changes.ts";
import { Agent } from "../../../src/worker/agent.ts";
import type { TaskWork } from "../../../src/worker/core/task-work.ts";
import { NoNetworks } from "../../../src/worker/networks.ts";
import { answerBy } from "../../../src/worker/session/answers.ts";
import { SessionClient } from "../../../src/worker/session/client.ts";
import { StatusOutbox } from "../../../src/worker/session/status-outbox.ts";
import { MemoryLocalStore } from "../../support/memory-local-store.ts";
import { aNode } from "../../support/rows.ts";
import { SimExecutor } from "../../support/sim-executor.ts";
import type { Chance } from "../chance.ts";
import type { Cluster } from "../cluster.ts";
import { GatedExecutor } from "../gated-executor.ts";
import type { ManagerHost } from "../host.ts";
import { type DaemonParts, NO_OUTSIDE, type SimManager } from "../manager.ts";
import { SimProcess } from "../process.ts";
import { never } from "../service-calls.ts";
import { Disk, type Wire } from "./disk.ts";
import type { Container, Ledger } from "./ledger.ts";

export const VOLUME = "data";

export interface Surroundings {
  readonly cluster: Cluster;
  readonly chance: Chance;
  readonly ledger: Ledger;
  readonly servers: readonly Server[];
}

/** Starts containers as the real executor does for volumes with a standby. */
class Executor extends GatedExecutor {
  gates: Gates | undefined;

  override async start(containerId: string, work: TaskWork, signal: AbortSignal): Promise<void> {
    const start = (): Promise<void> => super.start(containerId, work, signal);
    const { standbyVolumes } = work.assigned.task;
    await (standbyVolumes ? this.gates?.whileOpen(standbyVolumes, start, signal) : start());
  }
}

/** A manager that runs tasks, with the real logic of its gates on a simulated kernel. */
export class Server implements DaemonParts {
  readonly host: ManagerHost;
  readonly disk: Disk;
  readonly engine: SimExecutor;
  readonly outside = () => NO_OUTSIDE;
  isOn = true;
  hasImage = true;
  reachesRegistry = true;
  /** An order for a gate waits up to this long before the daemon reads it. */
  orderDelayMs = 0;
  /** And nft so long before it runs. */
  nftDelayMs = 50;
  /** What the daemon does before an orderly end. */
  prepareStop = (_: "restart" | "shutdown"): Promise<void> => Promise.resolve();
  readonly #all: Surroundings;
  readonly #store = new MemoryLocalStore();
  readonly #limited = new Set<string>();

  constructor(host: ManagerHost, all: Surroundings) {
    const { cluster, ledger, chance } = all;
    const { description } = aNode({ id: host.name });
    if (description === null) throw new Error("a node has a description");
    this.host = host;
    this.#all = all;
    this.disk = new Disk(ledger, chance);
    const { clock } = new SimProcess({ name: "engine", skewMs: 0, rate: 1 }, cluster.world);
    const behaviour = () => ({ stopMs: chance.pick([100, 8_000]) });
    this.engine = new SimExecutor(
      { description, behaviour, onRunning: this.#onRunning },
      { clock },
    );
    host.parts = this;
  }

  get containers(): readonly Container[] {
    return [...this.#all.ledger.running].filter(({ host }) => host === this.host.name);
  }

  readonly #onRunning = ({ assigned: { task } }: TaskWork, isRunning: boolean): void => {
    const { ledger, cluster } = this.#all;
    ledger.write();
    cluster.trace.note(
      `  ${this.host.name} ${isRunning ? "starts" : "ends"} ${task.id.slice(0, 6)}`,
    );
    for (const one of this.containers) if (one.id === task.id) ledger.running.delete(one);
    if (!isRunning) return;
    ledger.starts(task);
    const volume = this.disk.volumes.get(VOLUME) ?? { data: { branch: 0, writtenMs: 0 } };
    this.disk.volumes.set(VOLUME, volume);
    ledger.running.add({
      id: task.id,
      host: this.host.name,
      volume,
      gateUntilMs: Number.POSITIVE_INFINITY,
    });
    ledger.check();
  };

  start({ process: daemon, store }: SimManager): void {
    const { cluster, chance } = this.#all;
    const { nodeId, addr, name: hostname, joined } = this.host;
    const basics = { clock: daemon.clock, rng: chance.rng, logger: cluster.trace.logger(hostname) };
    const gates = new Gates(`${cluster.world.nowMs}`, {
      ...basics,
      rules: this.#rules(daemon),
      isMounted: async () => this.containers.length > 0,
    });
    const executor = new Executor(this.engine, daemon);
    executor.gates = gates;
    const [outbox, networks] = [new StatusOutbox(), new NoNetworks("a simulated host has none")];
    const agent = new Agent(
      { nodeId, clusterId: cluster.clusterId, hostname, bootedAtMs: 0 },
      {
        ...basics,
        executor,
        store: this.#store,
        reporter: outbox,
        networks,
        onChange: () => void session.describeNow(),
      },
    );
    const answerers: Partial<Answerers> = {
      ...this.disk.answers(daemon),
      "compose-containers": async () => ({ containers: [] }),
      "get-image": async () => {
        this.hasImage ||= this.reachesRegistry;
        return { lack: this.hasImage ? "" : "the registry does not answer" };
      },
      "relay-volume": question => this.#relay(question, daemon),
      gate: async question => {
        if (question.order && chance.is(0.5))
          await daemon.sleep(chance.float(0, this.orderDelayMs));
        // Worse than in the daemon, where the end of the session cancels an order.
        return gates.answer(question, never());
      },
      reach: async ({ addr: to, timeoutMs }) => {
        const other = this.#all.servers.find(({ host }) => host.addr === to);
        const reached = other !== undefined && this.#reaches(other);
        if (!reached) await daemon.sleep(timeoutMs);
        cluster.reports.add(other?.host.nodeId ?? "", reached);
        return { reached, wasServed: session.wasServedBy(to) };
      },
    };
    const session: SessionClient = new SessionClient(
      { nodeId, addr },
      {
        ...basics,
        agent,
        outbox,
        answer: answerBy(answerers as Answerers),
        dial: to => cluster.dial(this.host, daemon, to),
        detours: {
          dial: route => cluster.dial(this.host, daemon, route.addr, route.via),
          greet: async to => {
            const other = this.#all.servers.find(({ host }) => host.addr === to);
            if (!other || !this.#reaches(other)) throw new SwarmError("unavailable", "no answer");
          },
        },
        toError: error => toSwarmError(error, "unavailable"),
        managers: () => cluster.managers.map(one => one.addr),
        onManagers: () => undefined,
        onRemoved: () => undefined,
      },
    );
    this.prepareStop = async occasion => {
      if (occasion === "shutdown")
        await gates
          .shutDown()
          .catch((error: unknown) => cluster.trace.note(`  no last round: ${error}`));
      await gates.openForGood();
      await haveOthersDisarmed({
        ...basics,
        store,
        nodeId,
        sayStopping: () => session.sayStopping(),
      });
      if (occasion === "restart") await session.sayRestarting();
    };
    const isKnown = (): boolean => joined || store.view.table("nodes").get(nodeId) !== undefined;
    const connect = untilState(store, ["nodes"], isKnown, never()).then(() => session.run(never()));
    Promise.all([agent.run(never()), connect]).catch((error: unknown) =>
      cluster.witness.fail("no-broken-invariant", `${hostname}: ${errorMessage(error)}`),
    );
  }

  #reaches({ host, isOn }: Server): boolean {
    const { network } = this.#all.cluster;
    const isCut = network.isCut(this.host.id, host.id) || network.isCut(host.id, this.host.id);
    return this.isOn && isOn && !isCut;
  }

  #rules(daemon: SimProcess): GateRules {
    const { ledger, chance, cluster } = this.#all;
    return {
      load: async () => [...this.#limited],
      save: async (names, isLimited) => {
        await daemon.sleep(5);
        for (const name of names) this.#limited[isLimited ? "add" : "delete"](name);
      },
      writersOf: async () => {
        const writers = this.containers.map(({ id }) => ({ id, pid: 0, blocker: null }));
        await daemon.sleep(chance.float(1, 100));
        return writers;
      },
      set: async (writers, untilMs) => {
        const leftMs = (untilMs ?? Number.POSITIVE_INFINITY) - daemon.clock.monoMs();
        const gateUntilMs = cluster.world.nowMs + leftMs / daemon.rate;
        await daemon.sleep(chance.float(1, this.nftDelayMs));
        ledger.write();
        for (const one of this.containers)
          if (writers.some(({ id }) => id === one.id)) one.gateUntilMs = gateUntilMs;
        cluster.trace.detail(() => `${this.host.name}: gate until ${gateUntilMs}`);
        ledger.check();
      },
    };
  }

  async #relay({ from, to }: Question<"relay-volume">, daemon: SimProcess): Promise<object> {
    const { servers, cluster } = this.#all;
    const endOf = ({ nodeId, job }: JobOnNode) => {
      const server = servers.find(({ host }) => host.nodeId === nodeId);
      const process = server?.host.process;
      if (!server || !process || !("round" in job))
        throw new SwarmError("unavailable", "no tunnel");
      return { server, process, job };
    };
    const ends = [endOf(from), endOf(to)];
    const isOpen = () =>
      ends.every(({ server, process }) => process.alive && this.#reaches(server));
    const wire: Wire = { data: null, parent: "", isOpen };
    for (const { server, process, job } of ends) {
      const hosts = { from: this.host.id, to: server.host.id };
      await cluster.network.call(hosts, { caller: daemon, callee: process }, async () =>
        server.disk.transfer(process, job, wire),
      );
    }
    return {};
  }
}
