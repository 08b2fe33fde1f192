import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import type { BucketView } from "../../src/model/answers/bucket-views.ts";
import type { RunResult } from "../lab/run.ts";
import { api, labUnavailable, startLab } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";

/** Tests "Prove that a backup starts" in docs/data/backups.md. */

const PATIENT = { timeoutMs: 240_000 };
const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

/** The server reads its data only at its start, so damage goes unnoticed in production. */
const FILE = `name: shop
x-box: &box { image: busybox, pull_policy: never, init: true }
services:
  web:
    <<: *box
    command:
      - sh
      - -c
      - |
        if test -e /data/damage; then nslookup licence.example.com; echo the data is damaged; exit 1; fi
        exec httpd -f -h /data
    restart: "no"
    volumes: ["data:/data"]
    labels: { swarmd.host: "shop.example.com:80", swarmd.host.check: /rows }
  agent:
    <<: *box
    command: sleep 1d
    restart: always
    network_mode: host
volumes: { data: {} }
`;

t.test("a project starts from its backup", { skip }, async t => {
  const lab = await startLab(t, "bucket-start", { managers: 1, workers: 0 });
  const m1 = lab.host("m1");
  const project = join(lab.dir, "shop");
  for (const dir of [project, join(lab.dir, "bucket")]) await mkdir(dir);
  await writeFile(join(project, "compose.yaml"), FILE);
  const run = async (line: string): Promise<RunResult> => {
    const result = await m1.tryExec(["env", "-C", project, "swarmd", ...line.split(" ")], PATIENT);
    t.comment(`swarmd ${line}: ${result.code}\n${result.stdout}${result.stderr}`);
    return result;
  };
  const must = async (...lines: readonly string[]): Promise<void> => {
    for (const line of lines) {
      const { code, stderr } = await run(line);
      if (code !== 0) throw new Error(`swarmd ${line}: ${code}: ${stderr}`);
    }
  };
  const setBucket = `bucket set ${lab.dir}/bucket --recovery-file ${lab.dir}/recovery`;
  const checks = async () => (await api<BucketView>(m1, "GET", "/swarmd/v1/bucket")).startChecks;
  const objects = "docker ps -a --format '{{.Names}}'; docker volume ls -q; docker network ls";
  const leftovers = async () => (await m1.exec(["sh", "-ec", objects])).match(/\S*check\S*/g) ?? [];
  const webContainer = () => m1.docker(["ps", "-q", "--filter", "name=shop_web"]);

  await must("edge on --no-certificates");
  await must("compose up", "compose exec -T web cp /etc/hostname /data/rows", setBucket);
  await must("bucket backup");
  const container = await webContainer();

  await t.test("it is proven with the data of the bucket, and nothing is left", async t => {
    await must("compose exec -T web touch /data/damage");
    const { code, stdout } = await run("bucket check --start");
    t.equal(code, 0);
    t.match(stdout, /^shop started from its backup just now, in \d+/m);
    t.match(stdout, /1 service worked, and shop.example.com answers with 200. agent is left out/);
    t.strictSame(await leftovers(), []);
    t.match(await run("status"), { code: 0, stdout: /Note: shop started from its backup/ });
  });

  await t.test("a backup that is complete, but does not start, is a problem", async t => {
    await must("bucket backup", "bucket check");
    const { code, stdout } = await run("bucket check --start");
    t.equal(code, 1);
    t.match(stdout, /shop did not start.*web: .*licence.example.com.*\| the data is damaged/s);
    t.strictSame(await leftovers(), []);
    t.match(await run("status"), { code: 1, stdout: /^shop did not start from its backup/ });
    t.match(await run("bucket status"), { code: 1, stdout: /\| the data is damaged/ });
  });

  await t.test("a later success ends it, although the daemon was killed meanwhile", async t => {
    await must("compose exec -T web rm /data/damage", "bucket backup");
    await api(m1, "POST", "/swarmd/v1/bucket/check-start");
    await eventually(async () => (await checks())?.[0]?.phase, { what: "the fork exists" });
    await m1.kill();
    await m1.start();
    const hasEnded = async () => (await checks())?.every(one => !one.isRequested && !one.phase);
    await eventually(hasEnded, { what: "the check ends", ...PATIENT });
    t.strictSame(
      (await checks())?.[0]?.results.map(({ verdict }) => verdict),
      ["proven"],
    );
    t.strictSame(await leftovers(), []);
    t.equal((await run("status")).code, 0);
  });

  await t.test("the weekly check begins by itself", async t => {
    await must(`${setBucket} --weekly-start=false`);
    t.equal(await checks(), undefined);
    await must(`${setBucket} --weekly-start`);
    const result = await eventually(async () => (await checks())?.[0]?.results[0], {
      what: "the weekly check",
      ...PATIENT,
    });
    t.equal(result.verdict, "proven");
    t.equal(await webContainer(), container, "production has not restarted");
  });
});
