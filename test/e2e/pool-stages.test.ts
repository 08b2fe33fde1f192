import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t, { type Test } from "tap";
import type { LabHost } from "../lab/lab.ts";
import { labUnavailable, startLab } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { PATIENCE_MS, untilStandby } from "../support/standbys.ts";

/** The new data of volumes with a standby is in the pool before their service stops. */

/** After each stop signal, the container runs until the test lets it end. It keeps its files. */
const COMPOSE_FILE = `
services:
  db:
    image: busybox
    command: [sh, -c, "until [ -e /end ]; do sleep 0.2; done; rm /end"]
    stop_grace_period: 10m
    labels: { swarmd.data: standby }
    volumes: ["data:/data", "wal:/wal"]
volumes: { data: {}, wal: {} }
`;
const PATIENT = { timeoutMs: PATIENCE_MS };

t.setTimeout(NO_TIMEOUT);

t.test("stages in the pool", { skip: labUnavailable() ?? false }, async t => {
  const lab = await startLab(t, "pool-stages", { managers: 3, workers: 0 });
  const m1 = lab.host("m1");
  const dir = join(lab.dir, "shop");
  const run = (line: string) => m1.exec(["env", "-C", dir, "swarmd", ...line.split(" ")], PATIENT);
  const inVolumes = (host: LabHost, script: string) =>
    host.exec(["env", "-C", `${host.paths.docker}/volumes`, "sh", "-c", script]);
  const standby = () => untilStandby(lab, m1, "shop_data", () => true);

  await mkdir(join(dir, "bucket"), { recursive: true });
  await writeFile(join(dir, "compose.yaml"), COMPOSE_FILE);
  await run("compose up");
  const { home, other } = await standby();
  const write = (text: string) =>
    inVolumes(home, `echo ${text} | tee shop_data/_data/file >shop_wal/_data/file`);
  await write("old");
  await run(`bucket set ${dir}/bucket --recovery-file ${lab.dir}/recovery`);
  await run("compose backup");

  /** Returns the files of both volumes afterwards. */
  const interrupt = async (
    t: Test,
    line: string,
    target: LabHost,
    volumes: string,
  ): Promise<string> => {
    const linksOf = (names: string) => inVolumes(target, `readlink ${names}/_data | sort`);
    const stagesAtStop = async (): Promise<string> => {
      await eventually(async () => /Stopping/.test(await run("volume moves")), {
        what: "the stop",
        everyMs: 500,
        ...PATIENT,
      });
      const links = await linksOf("swarmd-stage-*");
      const id = await home.docker(["ps", "-q", "--filter", "name=shop_db"]);
      await home.docker(["exec", "-d", id.trim(), "touch", "/end"]);
      return links;
    };
    const [stages] = await Promise.all([stagesAtStop(), run(line)]);
    t.match(stages, /-pool\/data-/);
    t.equal((await standby()).home.name, target.name, "the rounds continue");
    t.equal(await linksOf(volumes), stages, "the data was not copied again");
    return inVolumes(target, "cat shop_data/_data/file shop_wal/_data/file");
  };
  const both = "shop_data/_data shop_wal";

  await t.test("the restore of a project", async t => {
    await write("new");
    t.equal(await interrupt(t, "compose restore --yes", home, both), "old\nold\n");
    t.equal(await inVolumes(home, "cat shop_*.before-*/_data/file"), "new\nnew\n");
  });

  await t.test("the restore of one volume", async t => {
    await run("compose backup");
    await write("new");
    t.equal(await interrupt(t, "volume restore --yes shop_wal", home, "shop_wal"), "new\nold\n");
  });

  await t.test("a move to a host without a copy", async t => {
    t.equal(
      await interrupt(t, `volume move --yes shop_data ${other.name}`, other, both),
      "new\nold\n",
    );
  });
});
