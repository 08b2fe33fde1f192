import t, { type Test } from "tap";
import { ApiError } from "../../../cli/client.ts";
import { warnOfLostBackup } from "../../../cli/compose/backup.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

const volume = (more: object = {}) => ({
  state: "ended",
  copy: { moment: 7 },
  failure: "",
  ...more,
});

async function warningOf(t: Test, volumes: object[], backups: unknown = []): Promise<string> {
  const { socket } = await fakeDaemon(t, {
    "GET /swarmd/v1/stacks/shop/data": { volumes },
    "GET /swarmd/v1/stacks/shop/backups": backups,
  });
  const { err, error } = await runProgram(socket, ["up"], (program, context) => {
    program
      .command("up")
      .action(() => warnOfLostBackup(context, "shop", { release: 2, moment: 7 }));
  });
  t.equal(error, null);
  return err;
}

t.test("a release warns if its backup is lost", async t => {
  const LOST = /backup before release 2 has not reached the bucket/;
  const failed = volume({ failure: "no space left" });
  const later = volume({ copy: { moment: 8 } });
  t.equal(await warningOf(t, [volume(), volume({ state: "running" })]), "");
  t.equal(await warningOf(t, [later], [{ precedes: 2, lacks: [] }]), "", "a later one has begun");
  t.match(await warningOf(t, [volume(), failed], [{ precedes: 2, lacks: ["shop_db"] }]), LOST);
  t.match(await warningOf(t, [failed, volume({ state: "running" })]), LOST);
  t.match(await warningOf(t, [volume({ copy: null })]), LOST, "its daemon has restarted");
  t.match(await warningOf(t, [failed], new ApiError(503, "no answer")), /may not have reached/);
});
