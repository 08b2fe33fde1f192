import t, { type Test } from "tap";
import { backUp, lastText } from "../../../cli/bucket/backups.ts";
import { ApiError } from "../../../cli/client.ts";
import { afterBackup, backup, warnOfLostBackup } from "../../../cli/compose/backup.ts";
import { NO_DATA } from "../../support/cli-answers.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

const volume = (more: object = {}) => ({
  state: "ended",
  copy: { moment: 7 },
  failure: "",
  ...more,
});

async function warningOf(t: Test, volumes: object[], backups: unknown = []): Promise<string> {
  const { socket } = await fakeDaemon(t, {
    "GET /swarmd/v1/stacks/shop/data": { ...NO_DATA, volumes },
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
  t.match(await warningOf(t, [{ ...failed, unsentAtMs: 7 }]), /stays on its hosts.*no space left/);
  t.match(await warningOf(t, [failed], new ApiError(503, "no answer")), /may not have reached/);
});

t.test("only a backup that is needed stops a release", async t => {
  for (const [isNeeded, state, failure, expected] of [
    [
      false,
      "ended",
      "no space left",
      { out: "deployed with 0", err: /without a backup.*no space left/ },
    ],
    [
      false,
      "waiting",
      "",
      { out: "deployed with 0", err: /without a backup.*timed out after 30s/ },
    ],
    [true, "ended", "no space left", { out: /^$/, error: { message: /--no-backup/ } }],
  ] as const) {
    const { socket } = await fakeDaemon(t, {
      "POST /swarmd/v1/stacks/shop/backups": [],
      "GET /swarmd/v1/stacks/shop/data": { ...NO_DATA, volumes: [volume({ state, failure })] },
    });
    const ran = await runProgram(socket, ["up"], (program, context) => {
      const deploy = async (moment: number) => context.out(`deployed with ${moment}`);
      program.command("up").action(() => afterBackup(context, "shop", { isNeeded }, deploy));
    });
    t.match(ran, expected);
  }
});

t.test("a directory stops a release only if it has had backups", async t => {
  const directory = { service: "shop_db", place: "/srv/data", reason: "no room" };
  for (const [unsaved, expected] of [
    [directory, { out: "deployed with 0", err: /\/srv\/data.*no room/ }],
    [
      { ...directory, hadBackups: true },
      { out: /^$/, error: { message: /no room.*--no-backup/s } },
    ],
  ] as const) {
    const { socket } = await fakeDaemon(t, {
      "POST /swarmd/v1/stacks/shop/backups": [],
      "GET /swarmd/v1/stacks/shop/data": { ...NO_DATA, unsaved: [unsaved] },
    });
    const ran = await runProgram(socket, ["up"], (program, context) => {
      const deploy = async (moment: number) => context.out(`deployed with ${moment}`);
      program.command("up").action(() => afterBackup(context, "shop", { isNeeded: true }, deploy));
    });
    t.match(ran, expected);
  }
});

t.test("a backup with an old dump is no success", async t => {
  const copy = { moment: 7, atMs: 7, isTogether: true };
  const volumes = [volume({ name: "shop_dump", copy, last: { bytes: 1, pauseMs: 0 } })];
  const backUp = async (oldDumps: readonly string[]) => {
    const { socket } = await fakeDaemon(t, {
      "POST /swarmd/v1/stacks/shop/backups": [],
      "GET /swarmd/v1/stacks/shop/data": { ...NO_DATA, volumes, oldDumps },
    });
    const flags = { file: [], envFile: [], profile: [], projectName: "shop" };
    return runProgram(socket, ["backup"], (program, context) => {
      program.command("backup").action(() => backup(context, flags, {}));
    });
  };
  t.match(await backUp([]), { error: null, out: /shop is backed up/ });
  const { out, err, error } = await backUp(["shop_db"]);
  t.match(error, { exitCode: 1, message: /shop_db does not run.* previous dump.*Start it/ });
  t.notMatch(out + err, /shop is backed up|warning/);
});

t.test("volume backup and bucket backup fail with an old dump", async t => {
  const fresh = { atMs: 0, bytes: 1, pauseMs: 0 };
  const last = { ...fresh, hasOldDump: true } as const;
  const backups = [
    { name: "files", last: fresh },
    { name: "dump", last },
  ];
  const run = async (name: string) => {
    const { socket } = await fakeDaemon(t, {
      "GET /swarmd/v1/bucket": { backups, unused: [{ name: "down_dump", last }] },
      "POST /swarmd/v1/bucket/backup": name === "" ? ["files", "dump"] : [name],
    });
    return runProgram(socket, ["backup"], (program, context) => {
      program.command("backup").action(() => backUp(context, name));
    });
  };
  t.match(await run("files"), { out: "files: backed up", error: null });
  t.match(await run("dump"), { out: /^$/, error: { message: /^dump: .*previous dump/ } });
  t.match(await run(""), { out: /^files: .*\n$/, error: { message: /^dump: .*\ndown_dump: / } });
  t.match(lastText({ name: "dump", service: "db", last }, 0), /ago \(old dump\)$/);
});
