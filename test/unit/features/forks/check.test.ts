import t, { type Test } from "tap";
import { SwarmError } from "../../../../src/base/errors.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { MIB, MS_PER_DAY, MS_PER_HOUR } from "../../../../src/base/units.ts";
import { showResult } from "../../../../src/control/access/rules.ts";
import type { OperationContext } from "../../../../src/control/context.ts";
import { clusterOf } from "../../../../src/control/core/lookup.ts";
import { createIngress } from "../../../../src/control/core/networks/network-plan.ts";
import { newBackup } from "../../../../src/features/backups/core/bucket-view.ts";
import { dueStart, recordStart } from "../../../../src/features/backups/core/start-checks.ts";
import { BUCKET_OPERATIONS } from "../../../../src/features/backups/ops/bucket.ts";
import { type CheckDeps, runStartChecks } from "../../../../src/features/forks/check.ts";
import { findProblems } from "../../../../src/features/status/problems.ts";
import { needsAttention } from "../../../../src/model/answers/problem.ts";
import { FORK_LEASE_MS } from "../../../../src/model/forks/fork.ts";
import { forkRequest } from "../../../../src/model/forks/rename.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import {
  BUCKET_ID,
  type Bucket,
  type StartResult,
} from "../../../../src/model/state/bucket-rows.ts";
import { EDGE_ID } from "../../../../src/model/state/edge.ts";
import type { Fork } from "../../../../src/model/state/fork-rows.ts";
import { never } from "../../../support/control-calls.ts";
import { NO_TIMEOUT } from "../../../support/eventually.ts";
import { exactly } from "../../../support/exactly.ts";
import { NO_CATALOG } from "../../../support/no-bucket.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../../support/project-cluster.ts";
import { settle } from "../../../support/virtual-run.ts";

/** The leader finds the fork of a start check, as after an election. The simulator also creates one. */

t.setTimeout(NO_TIMEOUT);

const FORK = "shop-check";
const SHOP = {
  db: { image: "db:1", volume: "shop_db" },
  web: { labels: { "swarmd.host": "shop.test:80" } },
} as const satisfies Record<string, ServiceForm>;

class Checked extends ProjectCluster {
  /** What the site answers. */
  status = { fork: 200, production: 200 };

  get bucket(): Bucket {
    const bucket = this.store.view.table("bucket").get(BUCKET_ID);
    if (bucket === undefined) throw new Error("no bucket is set");
    return bucket;
  }

  get row(): Fork | undefined {
    return this.store.view.table("forks").get(FORK);
  }

  protected override answer(nodeId: string, question: NodeQuestion): unknown {
    if (question.kind === "refused-lookups") return { names: ["api.example.com"] };
    if (question.kind !== "site-answers") return super.answer(nodeId, question);
    const { fork, production } = this.status;
    const statuses = question.checks.map(({ site }) => (site.includes(FORK) ? fork : production));
    return { statuses, locations: [] };
  }

  /** Deploys production, with a backup of each volume. */
  async deploy(services: Record<string, ServiceForm> = SHOP): Promise<this> {
    const account = { authority: "", authorityRootPem: "", accountKeyPem: "", accountUrl: "" };
    const edge = { id: EDGE_ID, ...account, email: "", constraints: [], thumbprint: "" };
    const bucket = { id: BUCKET_ID, address: "/b", credentials: {}, password: "", isPaused: false };
    const nowMs = this.clock.nowMs();
    const last = { atMs: nowMs, bytes: MIB, pauseMs: 1, generation: nowMs };
    this.store.put(
      { op: "create", table: "edge", row: edge },
      { op: "create", table: "bucket", row: bucket },
    );
    this.store.put(...createIngress(this.store.view, clusterOf(this.store.view), "ingress"));
    await this.up(services);
    this.pass();
    for (const id of Object.values(services).flatMap(({ volume }) => volume ?? []))
      this.store.put({ op: "create", table: "backups", row: { ...newBackup(id, nowMs), last } });
    return this;
  }

  async fork(
    services: Record<string, ServiceForm> = SHOP,
    more: Partial<Fork> = {},
  ): Promise<void> {
    const [node] = this.store.view.table("nodes").all();
    const row = {
      id: FORK,
      of: "shop",
      purpose: "check",
      by: "",
      nodeId: node?.id ?? "",
      state: "started",
      message: "",
      release: 1,
      dataAtMs: this.clock.nowMs() - MS_PER_HOUR,
      volumes: [{ from: "shop_db", bytes: MIB, source: { snapshot: "1", length: MIB } }],
      allowed: [],
      host: "",
      expiresAtMs: this.clock.nowMs() + FORK_LEASE_MS,
      ...more,
    } as const;
    this.store.put({ op: "create", table: "forks", row });
    if (row.state !== "started") return;
    const Services = Object.entries(services).map(([name, form]) => projectSpec(name, form));
    const request = forkRequest({ Services }, row);
    const options = { isPlan: false, takesOver: false };
    await this.call("stack.deploy", { name: FORK, id: this.newId(), request, ...options });
  }

  /** Requests a check, and runs the duty until it has a result. `each` runs every second. */
  async check(t: Test, each = (_second: number): void => undefined): Promise<StartResult> {
    await this.call("bucket.checkStart", {});
    const term = new AbortController();
    t.teardown(() => term.abort());
    void runStartChecks(this.#deps(), term.signal);
    for (let second = 0; second < 1_000; second += 1) {
      const { isRequested, results = [] } = this.bucket.startChecks?.[0] ?? {};
      const last = results.at(-1);
      if (!isRequested && last) return last;
      each(second);
      this.pass(1);
      await settle();
    }
    throw new Error("the check does not end");
  }

  failCopy(why: () => string): void {
    if (this.row?.state === "copying")
      this.store.put({
        op: "patch",
        table: "forks",
        id: FORK,
        fields: { state: "failed", message: why() },
      });
  }

  /** Those about forks and their checks. */
  lines(): readonly string[] {
    return this.problems()
      .filter(({ key }) => /^(start|fork)\//.test(key))
      .map(({ level, text, detail }) => `${level}: ${text}: ${detail}`);
  }

  problems() {
    return findProblems(this.store.view, { nowMs: this.clock.nowMs(), managers: [] }, new Map());
  }

  #deps(): CheckDeps {
    const { store, clock } = this;
    const context = () =>
      ({
        view: store.view,
        nowMs: clock.nowMs(),
        signal: never,
        submit: async changes => void (await store.submit(changes, never)),
        catalog: {
          ...NO_CATALOG,
          list: () => Promise.reject(new SwarmError("unavailable", "the bucket is away")),
        },
      }) as Partial<OperationContext> as OperationContext;
    const carrier = {
      ask: async (id: string, question: NodeQuestion) => this.answer(id, question),
    };
    async function* subscribe() {
      const data = new TextEncoder().encode("PANIC: invalid page\n");
      yield [
        { taskId: "", nodeId: "", stream: "stderr", timestampNs: 0n, attrs: {}, data },
      ] as const;
    }
    const ids = { newId: () => this.newId() };
    return { store, clock, ids, logger: silentLogger, context, carrier, logs: { subscribe } };
  }
}

async function forked(services: Record<string, ServiceForm> = SHOP, more: Partial<Fork> = {}) {
  const cluster = await new Checked().deploy();
  await cluster.fork(services, more);
  return cluster;
}

t.test("a fork that works proves the backup, and is removed", async t => {
  const cluster = await forked();
  t.match(await cluster.check(t), {
    verdict: "proven",
    text: "2 services worked, and shop.test answers with 200",
    notes: exactly([]),
    log: exactly([]),
  });
  t.equal(cluster.row?.state, "removing");
  cluster.clock.advance(MS_PER_HOUR);
  t.match(cluster.lines()[0], /^note: shop started from its backup 1 h ago, in \d+ s: 2 services/);
});

t.test("a service that crashes only in the fork is a failure, with its log", async t => {
  const cluster = await forked({ ...SHOP, db: { ...SHOP.db, image: "db:bad" } });
  t.match(await cluster.check(t), {
    verdict: "failed",
    text: /^db: .*exit/,
    notes: exactly([/refused to look up api.example.com/]),
    log: exactly(["PANIC: invalid page"]),
  });
  t.equal(cluster.row?.state, "removing");
  t.match(cluster.lines()[0], /^warning: shop did not start from its backup: db: /);
  t.notMatch(cluster.lines().join(), /PANIC/, "alerts have no lines of logs");
  const logFor = async (role: "view" | "admin") => {
    const person = { name: "ada", rights: [{ role, project: "" }] };
    const { access } = BUCKET_OPERATIONS["bucket.status"];
    const asked = { view: cluster.store.view, nowMs: 0, person } as Partial<OperationContext>;
    const shown = showResult(
      asked as OperationContext,
      access,
      await cluster.call("bucket.status", {}),
    );
    return shown.startChecks?.[0]?.results[0]?.log.length;
  };
  t.strictSame([await logFor("view"), await logFor("admin")], [0, 1]);
});

t.test("crashes and errors may pass, and the fork is renewed meanwhile", async t => {
  const cluster = await forked({ ...SHOP, db: { ...SHOP.db, image: "db:2" } });
  const firstEndMs = cluster.row?.expiresAtMs ?? 0;
  cluster.crashing.add("db:2");
  cluster.status.fork = 500;
  const result = await cluster.check(t, second => {
    if (second === 60) cluster.crashing.clear();
    if (second === 240) cluster.status.fork = 200;
  });
  t.equal(result.verdict, "proven");
  t.ok((cluster.row?.expiresAtMs ?? 0) > firstEndMs + 120_000);
});

t.test("a site is compared with production's", async t => {
  for (const [fork, production, verdict] of [
    [500, 200, "failed"],
    [404, 200, "failed"],
    [404, 404, "proven"],
    [200, 500, "proven"],
    [500, 500, "unproven"],
    [404, 0, "unproven"],
  ] as const) {
    const cluster = await forked();
    cluster.status = { fork, production };
    const expected = { verdict, text: `shop.test answers with ${fork}` };
    t.match(await cluster.check(t), expected, `${fork} and ${production}`);
  }
});

t.test("what says nothing about the backup is neither a success nor an alarm", async t => {
  const isUnproven = async (cluster: Checked, text: RegExp, each?: (second: number) => void) => {
    t.match(await cluster.check(t, each), { verdict: "unproven", text });
    t.notMatch(cluster.lines().join("\n"), /^warning/m);
  };
  await isUnproven(await new Checked().deploy(), /the bucket is away/);
  const full = await forked(SHOP, { state: "copying" });
  await isUnproven(full, /no space/, () => full.failCopy(() => "restic: no space left on device"));
  const crashing = await forked();
  crashing.crashing.add("db:1");
  await isUnproven(crashing, /^db: .* in production either/);
  const idle = await forked({ ...SHOP, db: { ...SHOP.db, replicas: 0 } });
  await isUnproven(idle, /no service with restored data/);
  const files = { ...SHOP, web: { ...SHOP.web, volume: "shop_files" } };
  const partial = await new Checked().deploy(files);
  await partial.fork(files);
  await isUnproven(partial, /the backup lacks shop_files/);
  const lost = await forked(SHOP, { state: "copying" });
  const status = { state: "down", message: "", addr: "" } as const;
  await isUnproven(lost, /went down/, () =>
    lost.store.put({ op: "patch", table: "nodes", id: lost.row?.nodeId ?? "", fields: { status } }),
  );
});

t.test("a restore that fails twice is a failure", async t => {
  const cluster = await forked(SHOP, { state: "copying" });
  const messages = ["the bucket does not answer", "ciphertext verification failed"];
  const result = await cluster.check(t, () => cluster.failCopy(() => messages.shift() ?? ""));
  t.match(result, { verdict: "failed", text: "ciphertext verification failed" });
});

t.test("a success names the services that the fork lacks", async t => {
  const cluster = await new Checked().deploy({ ...SHOP, agent: { bind: "/var/run/docker.sock" } });
  await cluster.fork();
  t.match(await cluster.check(t), {
    verdict: "proven",
    notes: exactly([/^agent is left out, because it mounts/]),
  });
});

t.test("the weekly check is due by the last result, and only a success ends a failure", async t => {
  const cluster = await new Checked().deploy();
  const { store, clock } = cluster;
  const isDueIn = (days: number) =>
    dueStart(store.view, clock.nowMs() + days * MS_PER_DAY) === "shop";
  const set = (fields: Partial<Bucket>) =>
    store.put({ op: "patch", table: "bucket", id: BUCKET_ID, fields });
  const record = (verdict: StartResult["verdict"], backupAtMs = 1): readonly string[] => {
    const result = {
      verdict,
      atMs: clock.nowMs(),
      durationMs: 1,
      backupAtMs,
      text: "",
      notes: [],
      log: [],
    };
    store.put(recordStart(store.view, cluster.bucket, "shop", result));
    return cluster
      .problems()
      .flatMap(({ key }) => /^start\/shop\/(.*)/.exec(key)?.[1] ?? [])
      .sort();
  };
  t.notOk(isDueIn(30));
  set({ startsWeekly: true });
  t.ok(isDueIn(0));
  t.strictSame(record("proven"), ["proven"]);
  t.strictSame(
    [-1, 6, 7].map(isDueIn),
    [true, false, true],
    "a clock that went back delays nothing",
  );
  t.strictSame(record("failed"), ["failed", "proven"]);
  t.strictSame(record("unproven", 0), ["failed", "proven", "unproven"]);
  t.strictSame([0, 1].map(isDueIn), [false, true], "nothing was downloaded");
  t.strictSame(record("proven"), ["proven"]);
  set({ isPaused: true });
  t.notOk(isDueIn(30));
});

t.test("status shows a fork, but none of its faults", async t => {
  const broken = { ...SHOP, db: { ...SHOP.db, image: "db:bad" } };
  const cluster = await new Checked().deploy();
  const owners = () =>
    cluster
      .problems()
      .filter(needsAttention)
      .map(({ owner }) => owner);
  const before = owners();
  await cluster.fork(broken, { purpose: "staging", expiresAtMs: 0 });
  cluster.pass(300);
  t.strictSame(owners(), before);
  t.match(
    cluster.lines(),
    exactly([/^note: shop-check is a fork of shop: 5 min old, 1(.0)? ?MiB on/]),
  );
  cluster.crashing.add("db:1");
  t.ok(cluster.pass(300) && owners().includes("shop_db"), "production's still count");
});

t.test("a temporary fork that stays for an hour is a problem", async t => {
  const cluster = await forked(SHOP, { state: "removing", message: "n1 is down" });
  cluster.clock.advance(MS_PER_HOUR - 1);
  t.match(
    cluster.lines(),
    exactly([/^note: shop-check checks the backup of shop: .*removing: n1/]),
  );
  cluster.clock.advance(FORK_LEASE_MS + 1);
  t.match(
    cluster.lines(),
    exactly([/^warning: The temporary fork shop-check cannot be .*n1 is down/]),
  );
});
