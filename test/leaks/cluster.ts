import { subscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, get } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { MS_PER_MINUTE, NS_PER_MS } from "../../src/base/units.ts";
import type { Task } from "../../src/model/state/rows.ts";
import { runInContainer } from "../process/exec.ts";
import { eventually } from "../support/eventually.ts";
import { VirtualClock } from "../support/virtual-clock.ts";
import type { Activity, Owner } from "./activity.ts";
import { type Daemon, LOOPBACK, startDaemon } from "./daemon.ts";

const STEP_MS = 5;
/** Less than the time after which Raft or the dispatcher miss an answer. */
const SKIP_MS = 500;
/** More than the log of Raft, the feed and the list of events hold here. */
const FILLERS = 25;
/** The last of them may start a snapshot, whose buffer must be free again. */
const SNAPSHOT_MS = 10_000;
const RAFT = { SnapshotInterval: 20, LogEntriesForSlowFollowers: 5 };
const { signal } = new AbortController();

/** Two managers in this process. Requests go to the first, and tasks run on the second. */
class Cluster {
  readonly first: Daemon;
  readonly second: Daemon;
  readonly #clock: VirtualClock;
  #serial = 0;

  constructor(first: Daemon, second: Daemon, clock: VirtualClock) {
    this.first = first;
    this.second = second;
    this.#clock = clock;
  }

  /** A text that is new each time. */
  fresh(): string {
    this.#serial += 1;
    return `n${String(this.#serial).padStart(8, "0")}`;
  }

  async form(): Promise<void> {
    const Spec = { Raft: RAFT, Orchestration: { TaskHistoryRetentionLimit: 1 } };
    const [RemoteAddr, ListenAddr] = [this.first, this.second].map(
      ({ port }) => `${LOOPBACK}:${port}`,
    );
    await this.first.call("POST", "/swarm/init", { ListenAddr: RemoteAddr, Spec });
    const { JoinTokens } = await this.first.call<{ JoinTokens: { Manager: string } }>(
      "GET",
      "/swarm",
    );
    const join = { ListenAddr, RemoteAddrs: [RemoteAddr], JoinToken: JoinTokens.Manager };
    await this.second.call("POST", "/swarm/join", join);
    await this.served();
  }

  until<T>(what: string, probe: () => T | Promise<T>): Promise<NonNullable<T>> {
    return eventually(probe, { what, everyMs: 2 });
  }

  get leader(): Daemon {
    return this.second.manager.raft.status().role === "leader" ? this.second : this.first;
  }

  /** Waits until both nodes answer the leader. */
  async served(): Promise<void> {
    await this.until("both sessions", async () => {
      const { manager } = this.leader;
      await manager.raft.readBarrier(signal);
      return manager.sessions === 2;
    });
  }

  tasksOf(name: string): readonly Task[] {
    const { view } = this.first.manager.store;
    const id = view.serviceByName(name)?.id;
    return view
      .table("tasks")
      .unordered()
      .filter(({ serviceId }) => serviceId === id);
  }

  /** Waits for a task in this state that `change` has caused. */
  async newTask(name: string, state: string, change: () => Promise<unknown>): Promise<Task> {
    const known = new Set(this.tasksOf(name).map(({ id }) => id));
    await change();
    return this.until(`a ${state} task of ${name}`, () =>
      this.tasksOf(name).find(({ id, status }) => !known.has(id) && status.state === state),
    );
  }

  /** Lets time pass quickly. After each step, the daemons get time to answer each other. */
  async rest(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += SKIP_MS) {
      this.#clock.advance(SKIP_MS);
      await this.until("a leader", () =>
        this.leader.manager.raft.readBarrier(signal).then(() => true),
      );
    }
  }

  async settle(): Promise<void> {
    for (let i = 0; i < FILLERS; i += 1) {
      await this.until("a write", () => {
        const { store } = this.leader.manager;
        const [id = ""] = store.view
          .table("cluster")
          .unordered()
          .map(row => row.id);
        return store.submit([{ op: "patch", table: "cluster", id, fields: {} }], signal);
      });
    }
    await this.rest(SNAPSHOT_MS);
  }

  /** Reads a stream until it has `text`, and leaves. */
  async follow(path: string, text: string, meanwhile?: () => Promise<unknown>): Promise<void> {
    const [answer] = await once(
      get({ socketPath: this.first.socket, path, agent: false }),
      "response",
    );
    await meanwhile?.();
    let read = "";
    for await (const chunk of answer) {
      read += chunk;
      if (read.includes(text)) return;
    }
    throw new Error(`${path} has ended with: ${read}`);
  }
}

function specOf(Name: string, script: string, more: object = {}): object {
  return {
    Name,
    TaskTemplate: {
      ContainerSpec: { Image: "busybox", Command: ["sh", "-c", script] },
      Placement: { Constraints: ["node.hostname==second"] },
    },
    ...more,
  };
}

/** The activities that need a whole daemon. */
export async function clusterActivities(owner: Owner): Promise<readonly Activity[]> {
  // Secrets must be in memory, and the many writes need no disk.
  const dir = mkdtempSync("/dev/shm/swarmd-leaks-");
  owner.teardown(() => rmSync(dir, { recursive: true, force: true }));
  // While this process gets no processor, its time stands still, and no time-out expires.
  const clock = new VirtualClock(Date.now());
  const ticking = setInterval(() => {
    // gRPC compares deadlines with the real date.
    clock.correct(Math.max(0, Date.now() - clock.nowMs() - STEP_MS));
    clock.advance(STEP_MS);
  }, STEP_MS);
  owner.teardown(() => clearInterval(ticking));
  const accepted = new Set<Socket>();
  subscribe("net.server.socket", message => {
    const { socket } = message as { readonly socket: Socket };
    accepted.add(socket.once("close", () => accepted.delete(socket)));
  });
  const first = await startDaemon("first", dir, clock, owner);
  const second = await startDaemon("second", dir, clock, owner);
  const cluster = new Cluster(first, second, clock);
  await cluster.form();

  const create = (spec: object): Promise<unknown> => first.call("POST", "/services/create", spec);
  const web = await cluster.newTask("web", "running", () =>
    create(specOf("web", "echo hello; exec sleep 1d")),
  );
  const Labels = { "swarmd.cron": "0 0 29 2 *" };
  await create(specOf("job", "echo done", { Labels, Mode: { ReplicatedJob: {} } }));
  let heard = 0;
  const receiver = createServer((request, response) => {
    heard += 1;
    request.resume().once("end", () => response.end());
  }).listen(0, LOOPBACK);
  await once(receiver, "listening");
  const URL = `http://${LOOPBACK}:${(receiver.address() as AddressInfo).port}`;

  const activities: readonly Activity[] = [
    {
      name: "exec",
      count: 10,
      run: async () => {
        const { output } = await runInContainer(first.socket, web.status.containerId, [
          "echo",
          "in",
        ]);
        if (output !== "in\n") throw new Error(`exec has printed: ${output}`);
      },
    },
    {
      name: "followed-logs",
      count: 10,
      run: () => cluster.follow("/services/web/logs?follow=1&stdout=1", "hello"),
    },
    {
      name: "watch",
      count: 10,
      run: async () => {
        await cluster.follow("/swarmd/v1/watch", '"ready"');
        await cluster.follow("/events", "\n", async () => {
          const Name = cluster.fresh();
          await first.call("POST", "/configs/create", { Name, Data: "eA==" });
          await first.call("DELETE", `/configs/${Name}`);
        });
      },
    },
    {
      name: "webhook",
      count: 10,
      run: async () => {
        const [Name, before] = [cluster.fresh(), heard];
        await first.call("POST", "/swarmd/v1/receivers", { Name, URL, Format: "json" });
        await first.call("POST", `/swarmd/v1/receivers/${Name}/test`);
        await cluster.until("the message", () => heard > before);
        await first.call("DELETE", `/swarmd/v1/receivers/${Name}`);
      },
    },
    {
      name: "job-run",
      count: 5,
      run: async () => {
        const start = () => first.call("POST", "/swarmd/v1/cron/job/run").then(() => true);
        await cluster.newTask("job", "complete", () =>
          cluster.until("the end of the last run", start),
        );
      },
    },
    {
      name: "release",
      count: 5,
      run: async () => {
        const UpdateConfig = { Monitor: NS_PER_MS };
        const Labels = { "com.docker.stack.namespace": "shop" };
        const Services = [
          specOf("shop_app", `exec sleep 1d # ${cluster.fresh()}`, { UpdateConfig, Labels }),
        ];
        const deploy = () =>
          first.call("POST", "/swarmd/v1/stacks/shop/deploy?takeOver=true", { Services });
        await cluster.newTask("shop_app", "running", deploy);
      },
    },
    {
      name: "reconnect",
      count: 5,
      run: async () => {
        const cut = [...accepted].filter(
          ({ localPort }) => localPort === first.port || localPort === second.port,
        );
        if (cut.length === 0) throw new Error("the nodes have no connections");
        for (const socket of cut) socket.destroy();
        await cluster.served();
      },
    },
    {
      name: "change-of-leader",
      count: 5,
      run: async () => {
        const before = cluster.leader;
        await cluster.until("another leader", async () => {
          if (cluster.leader === before) await before.manager.raft.transferLeadership(signal);
          return cluster.leader !== before;
        });
        await cluster.served();
      },
    },
    { name: "minute-at-rest", count: 1, run: () => cluster.rest(MS_PER_MINUTE) },
  ];
  const settle = (): Promise<void> => cluster.settle();
  return activities.map(activity => ({ ...activity, settle }));
}
