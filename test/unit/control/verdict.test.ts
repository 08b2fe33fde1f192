import { writeFileSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import type { CliContext } from "../../../cli/context.ts";
import { addCommands } from "../../../cli/program.ts";
import { randomInt, SeededRng } from "../../../src/base/rng.ts";
import { problemsOf } from "../../../src/features/status/core/problems/problems.ts";
import type { StackRequest } from "../../../src/model/answers/stack-request.ts";
import { EMPTY_SHOP } from "../../support/cli-answers.ts";
import { ALL_IMAGES, fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { NO_TIMEOUT } from "../../support/eventually.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";

/** Random projects go through the real `compose up`, and the real `status` follows. */

const SEEDS = 8;
const RELEASES = 4;

t.setTimeout(NO_TIMEOUT);

/** Each kind of service with whether it works. `ProjectCluster` reads the behaviour from the image. */
const KINDS: readonly (readonly [works: boolean, tag: string, rest: object])[] = [
  [true, "good", {}],
  [true, "good", { restart: "always", deploy: { replicas: 2 } }],
  [true, "good", { expose: [80] }],
  [true, "good", { deploy: { mode: "global" } }],
  [true, "step", {}],
  [true, "step", { restart: "no", deploy: { mode: "global" } }],
  [true, "step", { deploy: { mode: "replicated-job" } }],
  [true, "step", { deploy: { restart_policy: { condition: "any", delay: "1h" } } }],
  [false, "step", { restart: "always" }],
  [false, "step", { expose: [80] }],
  [false, "bad", {}],
  [false, "bad", { restart: "no" }],
  [false, "bad", { expose: [80], deploy: { replicas: 2 } }],
  [false, "bad", { deploy: { mode: "global" } }],
  [false, "bad", { deploy: { mode: "replicated-job" } }],
];

/** Returns a function that runs a command line against the cluster, in the cluster's time. */
async function commandsOf(t: Test, cluster: ProjectCluster) {
  const name = "shop";
  const query = (): URLSearchParams => new URL(seen.at(-1)?.url ?? "", "http://x").searchParams;
  const facts = { managers: [], sites: [], backups: [], certificates: [] };
  const { socket, seen } = await fakeDaemon(t, {
    ...ALL_IMAGES,
    ...EMPTY_SHOP,
    "GET /swarmd/v1/reports/services": () =>
      cluster.call("service.reports", { services: "", stack: name }),
    "GET /nodes": [],
    "GET /tasks": [],
    "GET /services": [],
    "GET /swarmd/v1/problems": () =>
      problemsOf(cluster.store.view, { ...facts, nowMs: cluster.clock.nowMs() }).filter(
        ({ owner }) => owner.startsWith(name),
      ),
    "GET /swarmd/v1/stacks/shop": () =>
      cluster.call("stack.status", {
        name,
        release: Number(query().get("release")),
        withSpecs: query().has("specs"),
      }),
    "POST /swarmd/v1/stacks/shop/deploy": () =>
      cluster.call("stack.deploy", {
        name,
        id: cluster.newId(),
        request: seen.at(-1)?.body as StackRequest,
        isPlan: query().has("plan"),
        takesOver: false,
      }),
  });
  const inClusterTime = (context: CliContext): CliContext => ({
    ...context,
    nowMs: () => cluster.clock.nowMs(),
    sleep: async () => void cluster.pass(2),
  });
  return (...args: string[]) =>
    runProgram(socket, args, (program, context) => addCommands(program, inClusterTime(context)));
}

t.test("a release, swarmd status and the exit code never disagree", async t => {
  const file = join(t.testdir(), "compose.yaml");
  const results = new Set<string | undefined>();
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const [rng, cluster] = [new SeededRng(seed), new ProjectCluster(seed)];
    const run = await commandsOf(t, cluster);
    const services: Record<string, object> = {};
    const broken = new Set<string>();
    for (let version = 1; version <= RELEASES; version += 1) {
      // A release repairs what is broken, or changes a service that is not.
      for (const name of new Set([...broken, `s${randomInt(rng, 2)}`])) {
        const [works, tag, rest] = KINDS[randomInt(rng, KINDS.length)] ?? [];
        services[name] = { image: `v${version}:${tag}`, pull_policy: "never", ...rest };
        if (works) broken.delete(name);
        else broken.add(name);
      }
      writeFileSync(file, JSON.stringify({ name: "shop", services }));
      const up = await run("compose", "-f", file, "up", "--timeout", "3m");
      const status = await run("status");
      const { releases } = await cluster.call("stack.history", { name: "shop" });
      const state = releases.at(-1)?.state;
      const works = broken.size === 0;
      results.add(state);
      t.strictSame(
        [up.error === null, status.error === null, state === "deployed", state === "deploying"],
        [works, works, works, false],
        `seed ${seed}, version ${version}`,
        { services, up: `${up.out}${up.err}${up.error?.message}`, status: status.out },
      );
      if (randomInt(rng, 3) === 0) cluster.changeLeader();
      cluster.pass(randomInt(rng, 20));
      t.equal((await run("status")).error === null, works, "and status keeps its answer");
    }
  }
  t.strictSame([...results].sort(), ["deployed", "failed", "rolled back"]);
});
