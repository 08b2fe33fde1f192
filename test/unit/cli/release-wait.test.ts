import t, { type Test } from "tap";
import { taskToBlame } from "../../../cli/releases/failure-log.ts";
import { waitForRelease } from "../../../cli/releases/release-wait.ts";
import type { ApiTask } from "../../../cli/types.ts";
import type { ServiceCondition } from "../../../src/model/answers/service-report.ts";
import { aReport, reporting } from "../../support/cli-answers.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

const RELEASED_MS = 10;

function task(atMs: number, State: ApiTask["Status"]["State"], Health?: string) {
  const CreatedAt = new Date(atMs).toISOString();
  return { atMs, CreatedAt, Status: { Timestamp: CreatedAt, State, ...(Health && { Health }) } };
}

t.test("a failed release shows the log of its own task, not of an earlier crash", async t => {
  const blamed = (...tasks: ReturnType<typeof task>[]): number | undefined =>
    taskToBlame([...tasks, task(1, "failed")], RELEASED_MS)?.atMs;
  t.equal(blamed(task(10, "failed"), task(11, "failed"), task(12, "running")), 11, "a crash");
  t.equal(blamed(task(10, "running"), task(11, "running", "unhealthy")), 11, "a failed check");
  t.equal(blamed(task(11, "running"), task(10, "complete")), 10, "not the task of the rollback");
  t.equal(blamed(task(2, "ready")), 1, "the release has not changed the service");
});

t.test("a release that fails at its proxy shows the log of the changed service", async t => {
  const failure = { service: "shop_nginx", reason: "shop.test answers with 500" };
  const release = { number: 2, state: "failed", atMs: 0, failure, suspects: ["shop_web"] };
  const { socket, seen } = await fakeDaemon(t, {
    "GET /swarmd/v1/stacks/shop": { release },
    "GET /swarmd/v1/reports/services": [{ id: "web", name: "shop_web", condition: "working" }],
    "GET /tasks": () => [
      {
        ID: /shop_\w+/.exec(seen.at(-1)?.url ?? "")?.[0],
        CreatedAt: "2026-01-01T00:00:00Z",
        Status: { State: "running" },
        Spec: { ContainerSpec: { TTY: true } },
      },
    ],
    "GET /tasks/shop_nginx/logs": "GET / 500",
    "GET /tasks/shop_web/logs": "Error: no such column",
  });
  const { err, error } = await runProgram(socket, [], (program, context) => {
    program.action(async () => void (await waitForRelease(context, "shop", 2, {})));
  });
  t.strictSame(err.trimEnd().split("\n"), [
    "The release of web has failed: shop.test answers with 500",
    "Log of web:",
    '  | "Error: no such column"',
  ]);
  t.match(error?.message, /as they are.\nSee the logs: swarmd logs shop_web$/);
});

t.test("a rollback that fails says how to undo it", async t => {
  const failure = { service: "shop_web", reason: "exit code 1" };
  const { socket } = await fakeDaemon(t, {
    "GET /swarmd/v1/stacks/shop": {
      release: { number: 3, origin: "rollback", state: "failed", atMs: 0, failure },
    },
    "GET /swarmd/v1/reports/services": [{ id: "web", name: "shop_web", condition: "working" }],
    "GET /tasks": [],
  });
  const wait = { isRollback: true, wayBack: "To undo this: …" };
  const { error } = await runProgram(socket, [], (program, context) => {
    program.action(async () => void (await waitForRelease(context, "shop", 3, wait)));
  });
  t.match(error?.message, /as they are.\nTo undo this: …\n/);
});

t.test("a release whose visitors keep getting errors fails the command", async t => {
  const blame = { service: "shop_nginx", reason: "visitors of shop_nginx get errors" };
  const release = { number: 2, state: "deployed", atMs: 0, blame, suspects: ["shop_api"] };
  const { socket } = await fakeDaemon(t, {
    "GET /swarmd/v1/stacks/shop": { release },
    "GET /swarmd/v1/reports/services": [{ id: "api", name: "shop_api", condition: "working" }],
  });
  const { error } = await runProgram(socket, [], (program, context) => {
    program.action(async () => void (await waitForRelease(context, "shop", 2, {})));
  });
  t.strictSame(error?.message.split("\n"), [
    "Release 2 is deployed, but visitors of shop_nginx get errors.",
    "See the logs: swarmd logs shop_api",
    "To go back: swarmd stack rollback shop",
  ]);
});

function replica(ID: string, atMs: number, State: string, Slot = 1): object {
  return {
    ID,
    Slot,
    CreatedAt: new Date(atMs).toISOString(),
    DesiredState: "running",
    Status: { State, ContainerStatus: { ContainerID: ID } },
    Spec: { ContainerSpec: { TTY: true } },
  };
}

/** The lines about logs that a wait of `timeout` prints. */
async function waitingLines(
  t: Test,
  timeout: string,
  scene: { readonly condition: ServiceCondition; readonly siteNotes?: readonly string[] },
  tasks: Readonly<Record<string, readonly object[]>>,
): Promise<readonly string[]> {
  const { condition, siteNotes } = scene;
  const { socket, seen } = await fakeDaemon(t, {
    "GET /swarmd/v1/stacks/shop": {
      release: { number: 2, state: "deploying", atMs: RELEASED_MS, siteNotes },
    },
    ...reporting([aReport("shop_web", condition), aReport("shop_nginx")]),
    "GET /tasks": () => tasks[/shop_(\w+)/.exec(seen.at(-1)?.url ?? "")?.[1] ?? ""] ?? [],
    ...Object.fromEntries(["old", "a", "b", "c"].map(id => [`GET /tasks/${id}/logs`, id])),
  });
  const { err } = await runProgram(socket, [], (program, context) => {
    const sleep = (): Promise<void> => context.sleep(5_000);
    program.action(
      async () => void (await waitForRelease({ ...context, sleep }, "shop", 2, { timeout })),
    );
  });
  return err.split("\n").filter(line => /log of|^ {2}\|/i.test(line));
}

t.test("after a minute, the wait shows the logs of the new tasks that are late, once", async t => {
  const old = replica("old", 1, "running");
  const web = [
    old,
    replica("a", 11, "starting"),
    replica("b", 12, "running", 2),
    replica("c", 13, "starting", 3),
  ];
  const starting = { condition: "starting" } as const;
  t.strictSame(await waitingLines(t, "55s", starting, { web }), []);
  t.strictSame(await waitingLines(t, "5m", starting, { web }), [
    "Still waiting. Log of web.1:",
    '  | "a"',
    "Still waiting. Log of web.3:",
    '  | "c"',
  ]);
  t.strictSame(await waitingLines(t, "5m", starting, { web: [old] }), [], "no new container");
});

t.test("a wait for a site shows the logs of the changed services", async t => {
  const scene = { condition: "working", siteNotes: ["shop.test answers with 500"] } as const;
  const tasks = { web: [replica("a", 11, "running")], nginx: [replica("old", 1, "running")] };
  t.strictSame(await waitingLines(t, "5m", scene, tasks), [
    "Still waiting. Log of web.1:",
    '  | "a"',
  ]);
});
