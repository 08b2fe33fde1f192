import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { labUnavailable, startLab } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** What `up` refuses, where only real Engines can say whether a volume has data. */

const FILE = `services:
  web:
    image: busybox
    pull_policy: never
    init: true
    command: sleep 1d
    volumes: ["./uploads:/uploads", "./code:/code", "db:/db"]
volumes: {db: {}, other: {}}`;

t.setTimeout(NO_TIMEOUT);

t.test("up refuses harmful changes", { skip: labUnavailable() ?? false }, async t => {
  const lab = await startLab(t, "harms", { managers: 1, workers: 0 });
  const dir = join(lab.dir, "shop");
  await mkdir(dir);
  const sh = (script: string) =>
    lab.host("m1").tryExec(["env", "-C", dir, "sh", "-ec", script], { timeoutMs: 300_000 });
  const succeeds = async (script: string, what: string): Promise<void> => {
    const result = await sh(script);
    t.equal(result.code, 0, what, result);
  };
  await succeeds(
    `echo '${FILE}' >compose.yaml; mkdir uploads code; touch uploads/logo.png code/app
    git init -q; git add .; swarmd compose up -d
    swarmd compose exec -T web sh -c 'echo invoice >/uploads/1.pdf'`,
    "the first deployment",
  );
  await succeeds(
    "git mv code src; sed -i 's|./code:|./src:|; s|db:/db|other:/db|' compose.yaml; swarmd compose up -d",
    "code and an empty volume get other names",
  );

  await sh("git mv uploads files; sed -i 's|./uploads:|./files:|' compose.yaml");
  const stderr = /data in \.\/uploads.*swarmd.data.leave=\.\/uploads/s;
  for (const command of ["up -d --yes", "up --dry-run", "run -T web true"])
    t.match(await sh(`swarmd compose ${command}`), { code: 1, stderr }, command);
  t.equal((await sh("swarmd compose exec -T web cat /uploads/1.pdf")).stdout, "invoice\n");

  const override = "services: {web: {labels: [swarmd.data.leave=./uploads]}}";
  const refused = await sh(`echo '${override}' >compose.override.yaml; swarmd compose up -d`);
  const [, change = "false"] = /To change them: +(.*)/.exec(refused.stderr) ?? [];
  t.equal(change, "swarmd compose -f compose.yaml -f compose.override.yaml up -d");
  await succeeds(change, "the printed command and the label consent");
  t.equal((await sh("swarmd compose exec -T web ls -A /uploads")).stdout, "logo.png\n");
  t.match(await sh("swarmd compose up -d"), { code: 0, stdout: "No changes" });
});
