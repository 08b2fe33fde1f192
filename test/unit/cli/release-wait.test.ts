import t from "tap";
import { taskToBlame } from "../../../cli/releases/failure-log.ts";
import { waitForRelease } from "../../../cli/releases/release-wait.ts";
import type { ApiTask } from "../../../cli/types.ts";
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
