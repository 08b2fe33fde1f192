import t, { type Test } from "tap";
import type { Commit } from "../../../src/model/state/change.ts";
import { changesOf, type FeedChange } from "../../../src/state/feed/core/changes.ts";
import { type FeedLine, Picture } from "../../../src/state/feed/core/picture.ts";
import { Feed, type FeedStatus } from "../../../src/state/feed/feed.ts";
import { eventually } from "../../support/eventually.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import {
  aCluster,
  aNetwork,
  aNode,
  aService,
  aStatus,
  aTask,
  createService,
} from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

interface Line {
  readonly kind: string;
  readonly index?: number;
  readonly type?: string;
  readonly id?: string;
  readonly leader?: string;
  readonly object?: { readonly id: string; readonly state?: string };
}

class World {
  readonly clock = new VirtualClock();
  readonly store = new MemoryStore(this.clock);
  status: FeedStatus = { leader: "m1", managers: [] };
  readonly feed = new Feed({
    store: this.store,
    status: () => this.status,
    clock: this.clock,
    pause: () => Promise.resolve(),
  });
  readonly #ended = new AbortController();

  constructor(test: Test) {
    test.teardown(() => {
      this.#ended.abort();
      this.feed.close();
    });
  }

  task(id: string, state: "new" | "running" = "new"): void {
    const row = aTask({ id, serviceId: "s", status: aStatus(state) });
    this.store.put({ op: "create", table: "tasks", row });
  }

  read(since: number | null = null): Reading {
    return new Reading(this.feed.open(since, this.#ended.signal));
  }
}

/** Records the lines of one reader in a short form. */
class Reading {
  readonly #texts: AsyncIterator<string>;
  #lines: Line[] = [];

  constructor(texts: AsyncIterable<string>) {
    this.#texts = texts[Symbol.asyncIterator]();
  }

  async next(): Promise<string> {
    while (this.#lines.length === 0) {
      const { value } = await this.#texts.next();
      const text = String(value).trim();
      this.#lines = text === "" ? [] : text.split("\n").map(line => JSON.parse(line) as Line);
    }
    const { kind, index, type, id, object, leader } = this.#lines.shift() as Line;
    const words = [kind, type, object?.id ?? id, object?.state, leader, index];
    return words.filter(word => word !== undefined).join(" ");
  }

  async take(count: number): Promise<string[]> {
    const words: string[] = [];
    while (words.length < count) words.push(await this.next());
    return words;
  }
}

t.test("a reader gets the state, the leader, and then each change", async t => {
  const world = new World(t);
  world.store.put({ op: "create", table: "networks", row: aNetwork({ id: "n" }) });
  world.task("t1");
  const reading = world.read();
  t.strictSame(await reading.take(5), [
    "reset 2",
    "put network n",
    "put task t1 new",
    "ready 2",
    "status m1",
  ]);
  world.store.put({ op: "taskStatus", id: "t1", status: aStatus("running") });
  t.equal(await reading.next(), "put task t1 running 3");
  world.store.put({ op: "delete", table: "tasks", id: "t1" });
  t.equal(await reading.next(), "gone task t1 4");
  const next = reading.next();
  world.status = { ...world.status, leader: "" };
  world.clock.advance(1_000);
  t.equal(await next, "status ", "the reader learns that there is no leader");
});

t.test("a reader continues after a break, or starts again", async t => {
  const world = new World(t);
  world.task("t1");
  world.task("t2");
  t.strictSame(await world.read(1).take(2), ["resumed 1", "put task t2 new 2"]);
  t.strictSame(await world.read(2).take(2), ["resumed 2", "status m1"]);
  t.equal(await world.read(9).next(), "reset 2", "a reader of another cluster begins anew");
  for (let i = 0; i < 2_000; i += 1) {
    world.store.put({ op: "taskStatus", id: "t1", status: aStatus("new", { message: `${i}` }) });
  }
  t.equal(
    await world.read(1).next(),
    "reset 2002",
    "a reader that was away for too many changes begins anew",
  );
});

t.test("a reader of another cluster starts again, whatever its index", async t => {
  const world = new World(t);
  world.store.put({ op: "create", table: "cluster", row: aCluster({ id: "new" }) });
  world.task("t1");
  const { signal } = new AbortController();
  const first = async (cluster: string): Promise<unknown> => {
    const { value } = await world.feed.open(1, signal, cluster).next();
    return JSON.parse(String(value).split("\n")[0] ?? "");
  };
  t.strictSame(await first("old"), { kind: "reset", index: 2 });
  t.strictSame(await first("new"), { kind: "resumed", index: 1, cluster: "new" });
  t.match(await first(""), { kind: "resumed" }, "a reader that names no cluster continues");
  const picture = new Picture();
  picture.apply({ kind: "ready", index: 7, cluster: "new" });
  t.strictSame(picture.continuation, { since: "7", cluster: "new" });
});

t.test("readers end with the manager", async t => {
  const world = new World(t);
  let ended = 0;
  const read = async (): Promise<void> => {
    for await (const _ of world.feed.open(null, new AbortController().signal));
    ended += 1;
  };
  void read();
  await eventually(() => world.clock.pending > 0, { what: "a reader that waits" });
  world.feed.close();
  void read();
  await eventually(() => ended === 2, { what: "the end of an old and a new reader" });
  t.pass();
});

t.test("a reader that is too slow starts again", async t => {
  const world = new World(t);
  world.task("t1");
  const reading = world.read();
  t.strictSame(await reading.take(4), ["reset 1", "put task t1 new", "ready 1", "status m1"]);
  for (let i = 0; i < 1_500; i += 1) {
    world.store.put({ op: "taskStatus", id: "t1", status: aStatus("new", { message: `${i}` }) });
  }
  const words = await reading.take(3);
  t.strictSame(words.at(-1)?.split(" ")[0], "ready");
  t.match(words[0], /^reset 1501$/);
  t.equal(await reading.next(), "status m1", "it learns at once that there is a leader");
});

t.test("a reader's picture equals the state, also after a break", async t => {
  const world = new World(t);
  world.store.put({ op: "create", table: "nodes", row: aNode({ id: "n1" }) });
  world.task("t1");
  const picture = new Picture();
  const follow = async (texts: AsyncIterable<string>, until: () => boolean): Promise<void> => {
    for await (const text of texts) {
      for (const line of text.trim().split("\n")) {
        if (line !== "") picture.apply(JSON.parse(line) as FeedLine);
      }
      if (until()) return;
    }
  };
  const signal = new AbortController().signal;
  await follow(world.feed.open(null, signal), () => picture.leader === "m1");
  t.strictSame([picture.isWhole, picture.index, picture.tables.task.size], [true, 2, 1]);
  world.store.put({ op: "delete", table: "tasks", id: "t1" });
  world.task("t2");
  await follow(world.feed.open(picture.index, signal), () => picture.index === 4);
  t.strictSame([...picture.tables.task.keys()], ["t2"]);
  t.equal(picture.tables.node.get("n1")?.id, "n1", "what did not change was not told again");
});

t.test("a break between two lines of a commit loses no line", async t => {
  const world = new World(t);
  world.task("t1");
  const signal = new AbortController().signal;
  const picture = new Picture();
  const read = async (lines: number): Promise<void> => {
    let left = lines;
    for await (const text of world.feed.open(picture.since, signal)) {
      for (const line of text.trim().split("\n").slice(0, left)) {
        picture.apply(JSON.parse(line) as FeedLine);
        left -= 1;
      }
      if (left === 0) return;
    }
  };
  await read(3);
  const rows = ["t2", "t3"].map(id => aTask({ id }));
  world.store.put(...rows.map(row => ({ op: "create", table: "tasks", row }) as const));
  await read(2);
  t.strictSame(
    [...picture.tables.task.keys()],
    ["t1", "t2"],
    "after the break the reader has read one of the two new tasks",
  );
  await read(3);
  t.strictSame([...picture.tables.task.keys()], ["t1", "t2", "t3"]);
});

/** Replaces each text of a row by its path. */
function marked(value: unknown, path: string): unknown {
  if (typeof value === "string") return `MARK ${path}`;
  if (Array.isArray(value)) return value.map(item => marked(item, `${path}[]`));
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).map(([key, item]) => [key, marked(item, `${path}.${key}`)]);
  return Object.fromEntries(fields);
}

t.test("the feed contains no secrets, variables, labels or keys", async t => {
  const data = { Name: "x", Data: "x", Labels: { a: "x" } };
  const container = {
    Image: "x",
    Env: ["x"],
    Args: ["x"],
    Command: ["x"],
    Labels: { a: "x" },
    PullOptions: { RegistryAuth: "x" },
    Secrets: [{ SecretID: "x", SecretName: "x" }],
  };
  const spec = {
    Name: "x",
    Labels: { "traefik.auth": "x", "com.docker.stack.namespace": "x" },
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: { ContainerSpec: container, LogDriver: { Name: "x", Options: { token: "x" } } },
  };
  const [service] = createService(aService({ id: "x", spec }));
  const rows: readonly (readonly [string, unknown])[] = [
    ["nodes", { ...aNode({ id: "x", certificatePem: "x" }), joinedAs: "x" }],
    ["services", service !== undefined && "row" in service ? service.row : null],
    ["tasks", aTask({ id: "x", serviceName: "x" })],
    ["networks", aNetwork({ id: "x", spec: { Name: "x", Options: { password: "x" } } })],
    ["secrets", { id: "x", spec: data }],
    ["configs", { id: "x", spec: data }],
    ["cluster", { id: "x", joinTokens: { worker: "x" }, rootCa: { keyPem: "x" }, unlockKey: "x" }],
  ];
  const events = rows.map(([table, row]) => ({
    table,
    id: "x",
    before: null,
    after: marked(row, table),
  }));
  const told: readonly FeedChange[] = changesOf({ events } as unknown as Commit);
  const paths = new Set(JSON.stringify(told).match(/(?<=MARK )[^"]+/g));
  t.strictSame([...paths].sort(), [
    "configs.id",
    "configs.spec.Name",
    "networks.id",
    "networks.spec.Name",
    "networks.subnets[].subnet",
    "nodes.description.engineVersion",
    "nodes.description.hostname",
    "nodes.id",
    "nodes.spec.Availability",
    "nodes.spec.Role",
    "nodes.status.addr",
    "nodes.status.message",
    "nodes.status.state",
    "secrets.id",
    "secrets.spec.Name",
    "services.id",
    "services.spec.Labels.com.docker.stack.namespace",
    "services.spec.Name",
    "services.spec.TaskTemplate.ContainerSpec.Image",
    "tasks.desiredState",
    "tasks.id",
    "tasks.nodeId",
    "tasks.serviceId",
    "tasks.status.containerId",
    "tasks.status.err",
    "tasks.status.message",
    "tasks.status.state",
  ]);
});
