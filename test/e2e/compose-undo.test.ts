import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t, { type Test } from "tap";
import type { ProjectData } from "../../src/model/answers/project-data.ts";
import type { MoveView } from "../../src/model/answers/slot-views.ts";
import type { LabHost } from "../lab/lab.ts";
import { programsUnavailable, publishProgram } from "../lab/programs.ts";
import type { RunResult } from "../lab/run.ts";
import { api, httpGet, labUnavailable, leaderOf, must, startLab } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { NumberedWriter, PATIENCE_MS, untilStandby } from "../support/standbys.ts";
import { CREATE_ORDERS, type UndoShop, writeUndoShop } from "../support/undo-shop.ts";

/** Tests docs/deploy/undo.md: PostgreSQL has a standby, and the uploads are kept on another host. */

const PATIENT = { timeoutMs: PATIENCE_MS };
const DROP = "DROP TABLE orders";
const skip = labUnavailable() ?? programsUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("a project goes back as a whole", { skip }, async t => {
  const lab = await startLab(t, "compose-undo", { managers: 3, workers: 0 });
  const [m1, m3] = [lab.host("m1"), lab.host("m3")];
  const dir = join(lab.dir, "shop");
  const run = async (line: string, via: LabHost = m3): Promise<RunResult> => {
    const command = ["env", "-C", dir, "TZ=UTC", "swarmd", ...line.split(" ")];
    const result = await via.tryExec(command, PATIENT);
    t.comment(`swarmd ${line}\n${result.stdout}${result.stderr}`);
    return result;
  };
  const compose = async (line: string, via?: LabHost): Promise<string> => {
    const { code, stdout, stderr } = await run(`compose ${line}`, via);
    if (code !== 0) throw new Error(`compose ${line}: ${code}: ${stdout}${stderr}`);
    return stdout + stderr;
  };
  const edit = (version: string, sql: string, more: Partial<UndoShop> = {}): Promise<void> =>
    writeUndoShop(dir, { version, sql, data: "standby", ...more });
  const ask = async (query: string): Promise<string> =>
    (await httpGet(lab, `http://${m3.addr}:8080/cgi-bin/order?${query}`)).stdout;
  const numbersOf = async (query: string): Promise<readonly number[]> =>
    (await ask(query)).trim().split(/\s+/).slice(1).map(Number);
  const visit = (first: number): Promise<NumberedWriter> => {
    const write = `timeout 10 wget -qO- "http://${m3.addr}:8080/cgi-bin/order?$n" | grep .`;
    return NumberedWriter.start(m1, { image: "busybox", write, first });
  };

  await publishProgram("postgres", lab.host("m1"), "postgres:15");
  await edit("v1", CREATE_ORDERS);
  await compose("up");
  await mkdir(join(lab.dir, "bucket"));
  await must(
    m3,
    "bucket",
    "set",
    join(lab.dir, "bucket"),
    "--recovery-file",
    join(lab.dir, "recovery"),
  );
  await untilStandby(lab, m3, "shop_db");
  const visitors = await Promise.all([visit(1), visit(100_001), visit(200_001)]);
  const writes = async () => (await Promise.all(visitors.map(one => one.acknowledged()))).flat();
  await visitors[0].next();

  t.match(
    await compose("backup"),
    /shop_db: backed up .* pause.*\nshop_uploads: .*\nshop_web-var-.*\nTo export .* --at \S+Z\nshop is backed up/,
  );

  await edit("v2", DROP);
  const releasedAtMs = Date.now();
  const [, time = ""] =
    /Saved the data of \S+ (\S+), .*\nDeploying release 2\n/.exec(await compose("up")) ?? [];
  t.not(time, "", "a backup precedes the release");
  await visitors[0].next(Date.now(), ({ answer }) => answer.startsWith("v2"));
  for (const visitor of visitors) await visitor.stop();
  const acknowledged = (await writes()).filter(({ answer }) => answer === "v1 ok");
  const filesOfV2 = await numbersOf("files");
  t.match(await ask("rows"), /^v2 .*"orders" does not exist/);
  const checkV1 = async (t: Test): Promise<void> => {
    t.match(await ask("rows"), /^v1 \d/);
    const [rows, files] = [await numbersOf("rows"), await numbersOf("files")];
    t.strictSame(
      rows.filter(row => !files.includes(row)),
      [],
      "each row has its file",
    );
    t.ok(
      files.length - rows.length <= visitors.length,
      "only orders that were under way lack their row",
    );
    const lost = acknowledged.filter(
      ({ record, atMs }) => atMs < releasedAtMs && !rows.includes(record),
    );
    t.strictSame(lost, [], "every order from before the release is there");
  };

  await t.test("it asks, and one command brings back code, rows and files", async t => {
    t.match(await run("compose rollback --data"), { code: 2, stdout: /discards all writes since/ });
    t.match(await ask("rows"), /^v2/);
    t.match(await compose("rollback --data --yes"), /shop is back at release 1, with its data/);
    await checkV1(t);
    t.match(await compose("backup --list"), / 1 .* before release 2\n/);
  });

  await t.test("the same command undoes the undo", async t => {
    await compose("rollback --data --yes");
    t.match(await ask("rows"), /^v2 .*"orders" does not exist/);
    t.strictSame(await numbersOf("files"), filesOfV2);
  });

  await t.test("no code meets the other's data if the leader loses power half-way", async t => {
    const leader = await leaderOf(lab);
    const via = leader === m3 ? m1 : m3;
    const { stderr } = await run("compose rollback --data --yes 1");
    const [, chosen] = /before release 2: .*\n +swarmd compose (.*)/.exec(stderr) ?? [];
    t.match(stderr, /before release 4: discards/, "that code has had two ends by now");
    const undone = compose(`${chosen} --yes`, via);
    const isStopped = async () =>
      (await api<MoveView[]>(via, "GET", "/swarmd/v1/moves")).some(
        ({ kind, phase, keptAs }) => kind === "restore" && phase === "stopped" && keptAs,
      );
    await eventually(isStopped, { what: "a host has its order", everyMs: 10, ...PATIENT });
    await leader.poweroff();
    const answers = new Set<string>();
    const hasLeader = async () =>
      (await via.tryExec(["swarmd", "node", "ls"])).stdout.includes("Down");
    await eventually(hasLeader, { what: "the host is down", ...PATIENT });
    await leader.poweron();
    const works = async (): Promise<boolean> => {
      const answer = await ask("rows");
      answers.add(answer.replace(/\s\d[\d\s]*$/, " rows").replace(/ERROR.*/s, "no table"));
      return /^v1 \d/.test(answer);
    };
    await eventually(works, { what: "the site works", ...PATIENT });
    await undone;
    t.strictSame(
      [...answers].filter(one => one === "v1 no table" || one === "v2 rows"),
      [],
    );
    await checkV1(t);
  });

  await t.test(
    "a failed release names the way back, and its migration runs again afterwards",
    async t => {
      await edit("v2", DROP, { isBroken: true });
      t.match(await run("compose up"), {
        code: 1,
        stderr: /swarmd compose -p shop rollback --data 5 --at /,
      });
      t.match(await ask("rows"), /^v1 .*"orders" does not exist/);
      await compose("rollback --data --yes");
      await checkV1(t);
      t.equal((await run("status")).code, 0);
    },
  );

  await t.test("restore keeps the code, and says so", async t => {
    await edit("v3", "SELECT 1");
    await compose("up");
    await ask("999999");
    t.match(await compose("backup --list"), new RegExp(`${time} .* 1 `));
    t.match(
      await compose(`restore --at ${time} --yes`),
      /stay at release \d+, but this backup is from release 1/,
    );
    t.match(await ask("rows"), /^v3 \d/);
    t.notMatch(await ask("files"), /999999/);
    await compose("rollback --data --yes");
    t.match(await ask("rows"), /^v3 .*999999/s);
    t.match(await compose("history"), /restore .*data: shop_db, shop_uploads/);
  });

  await t.test("the copy before a release outlasts a failed upload and a restart", async t => {
    const { home } = await untilStandby(lab, m3, "shop_db", () => true);
    await ask("888888");
    await compose("backup");
    const [state, wrapper] = [join(lab.dir, "uploads"), join(lab.dir, "restic")];
    const script = `#!/bin/sh
      case " $* " in *" backup "*)
        while [ "$(cat ${state})" = hang ]; do sleep 1; done
        [ "$(cat ${state})" = work ] || exit 1
      esac
      exec ${wrapper}.real "$@"`;
    await writeFile(wrapper, script, { mode: 0o755 });
    await writeFile(state, "hang");
    await m1.exec(["sh", "-c", `cp "$(command -v restic)" ${wrapper}.real`]);
    for (const host of new Set([home, m3]))
      await host.exec(["sh", "-c", `mount --bind ${wrapper} "$(command -v restic)"`]);
    await edit("v5", DROP);
    const [, release] = /Deploying release (\d+)/.exec(await compose("up")) ?? [];
    for (const host of new Set([home, m3])) {
      await host.kill();
      await host.start();
    }
    await writeFile(state, "fail");
    const hasFailed = async (): Promise<boolean> => {
      const { volumes } = await api<ProjectData>(m1, "GET", "/swarmd/v1/stacks/shop/data");
      return volumes.every(({ failure }) => failure !== "");
    };
    await eventually(hasFailed, { what: "the uploads have failed", ...PATIENT });
    await compose("rollback --data --yes");
    t.match(await ask("rows"), /^v3 .*888888/s);
    await writeFile(state, "work");
    await compose("backup");
    t.match(await compose("backup --list"), new RegExp(`before release ${release}\n`));
  });

  await t.test("the data from before a down outlasts the migration of the next up", async t => {
    t.match(await compose("down"), /Saved the data of|shop is backed up/);
    await edit("after-down", DROP);
    const [advice = "none"] = /restore --at \S+/.exec(await compose("up")) ?? [];
    await compose(`${advice} --yes`);
    t.match(await ask("rows"), /^after-down .*888888/s);
  });

  await t.test("--yes does not restore beside a host whose daemon is silent", async t => {
    await m3.kill();
    const isDown = async () => (await m1.tryExec(["swarmd", "node", "ls"])).stdout.includes("Down");
    await eventually(isDown, { what: "m3 is down", ...PATIENT });
    t.match(await run("volume restore --yes shop_uploads m1", m1), {
      code: 1,
      stderr: /host is on/,
    });
  });

  await t.test("with a host dead, the rest is backed up, and no release starts", async t => {
    await m3.poweroff();
    const isDown = async () => (await m1.tryExec(["swarmd", "node", "ls"])).stdout.includes("Down");
    await eventually(isDown, { what: "m3 is down", ...PATIENT });
    t.match(await run("compose backup", m1), {
      code: 1,
      stdout: /shop_db: backed up/,
      stderr: /shop_uploads: node m3 is down/,
    });
    t.match(await compose("backup --list", m1), /not one moment; lacks shop_uploads/);
    await edit("v4", DROP);
    t.match(await run("compose up", m1), { code: 1, stderr: /m3 is down.*--no-backup/s });
    t.notMatch(await compose("history", m1), /deploying/);
  });
});
