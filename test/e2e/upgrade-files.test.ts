import { mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { census, disturbances, labUnavailable, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { buildRelease, RELEASES, releaseUnavailable } from "../support/releases.ts";

/** A project of the last release deploys again after an upgrade, and nothing restarts. */

const PRESENT = resolve(import.meta.dirname, "../../dist/swarmd.js");
t.setTimeout(NO_TIMEOUT);

function shell(host: LabHost, dir: string, program: string, script: string): Promise<string> {
  const command = `swarmd() { ${process.execPath} ${program} "$@"; }; ${script}`;
  return host.exec(["env", "-C", dir, "sh", "-ec", command], { timeoutMs: 300_000 });
}

// The project has what each safe default is about.
for (const release of RELEASES.filter(({ name }) => name.startsWith("0.8.0"))) {
  const skip = labUnavailable() ?? (await releaseUnavailable(release)) ?? false;
  t.test(`a project of release ${release.name} deploys again unchanged`, { skip }, async t => {
    const old = await buildRelease(release, join(t.testdir(), "release"));
    process.env["SWARMD_BIN"] = old;
    const lab = await startLab(t, "upgrade-defaults", { managers: 1, workers: 0 });
    const [m1, dir] = [lab.host("m1"), join(lab.dir, "shop")];
    const sh = (script: string, program = PRESENT) => shell(m1, dir, program, script);
    await m1.docker(["build", "-t", "own", "-"], { input: "FROM busybox\nVOLUME /state" });
    await mkdir(join(dir, "app/public"), { recursive: true });
    const box = "image: busybox, init: true, command: sleep 1d";
    await writeFile(
      join(dir, "compose.yaml"),
      `services:
  web: {${box}, ports: ["8080:80"], labels: {swarmd.host: shop.example.com}, volumes: ["./app:/app"]}
  db: {${box}, ports: ["5432:5432"], environment: [WORD], volumes: ["db:/db", "${lab.dir}/host:/host"]}
  closed: {${box}, ports: ["7000:7000"], networks: [back]}
  job: {image: own, pull_policy: never, command: "true", deploy: {mode: replicated-job}}
networks: {back: {internal: true}}
volumes: {db: {}}`,
    );
    await sh(
      `git init -q; echo hot >.gitignore; touch app/public/index app/public/hot; git add .
      echo WORD=k3Jx9 >.env; echo 'services: {web: {environment: [A=1]}}' >compose.override.yaml
      swarmd edge on --no-certificates
      swarmd compose up -d; swarmd compose exec -T db touch /db/row /host/row`,
      old,
    );
    const runs = (program = PRESENT) => sh("swarmd service ps -q shop_job", program);
    await until("all have started", async () => (await census([m1])).length === 3);
    const [before, ran] = [await census([m1]), await runs(old)];
    process.env["SWARMD_BIN"] = PRESENT;
    await m1.stop();
    await m1.start();
    await until("db answers", () => sh("swarmd compose exec -T db ls"));
    await sh("swarmd compose up -d; swarmd compose up -d");
    t.strictSame(await disturbances(lab, before), []);
    t.equal(await runs(), ran, "the job does not run again");
    const status = await sh("swarmd status || true");
    for (const service of ["web", "db", "closed"])
      t.match(status, new RegExp(`shop_${service} publishes .* on every address`));
  });
}
