import t from "tap";
import { addCommands } from "../../../cli/program.ts";
import { taskToBlame } from "../../../cli/releases/failure-log.ts";
import type { ApiTask } from "../../../cli/types.ts";
import { fakeDaemon, type Ran, runProgram } from "../../support/cli-rig.ts";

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

t.test("with a leader of 0.6, a rollback fails if its site gives no answer", async t => {
  const rollBack = async (note: string): Promise<Ran> => {
    const { socket } = await fakeDaemon(t, {
      "POST /swarmd/v1/stacks/shop/rollback": { release: 3, returnsTo: 1, changes: ["web"] },
      "GET /swarmd/v1/stacks/shop": {
        services: [{ name: "shop_web", state: "ready", text: "" }],
        release: { number: 3, state: "deployed", returnsTo: 1, siteNotes: [note] },
      },
    });
    return runProgram(socket, ["stack", "rollback", "shop"], addCommands);
  };
  const silent = await rollBack("shop.test gives no answer");
  t.match(silent.error?.message, "shop has started, but shop.test gives no answer");
  const { error, err } = await rollBack("shop.test answers with 500");
  t.strictSame([error, err], [null, "warning: shop.test answers with 500\n"]);
});
