import { mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { census, disturbances, labUnavailable, nodeOf, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { buildRelease, RELEASES, releaseUnavailable } from "../support/releases.ts";

/** What earlier releases have made of a project's files and volumes still works after an upgrade. */

const PRESENT = resolve(import.meta.dirname, "../../dist/swarmd.js");
const FILE = `services:
  web: {image: busybox, init: true, command: sleep 1d, volumes: ["./dist:/dist"]}`;
t.setTimeout(NO_TIMEOUT);

function shell(host: LabHost, dir: string, program: string, script: string): Promise<string> {
  const command = `swarmd() { ${process.execPath} ${program} "$@"; }; ${script}`;
  return host.exec(["env", "-C", dir, "sh", "-ec", command], { timeoutMs: 300_000 });
}

// Build output of 0.5 loses its visible manifest, and goes on following the project.
for (const release of RELEASES.filter(({ name }) => name.startsWith("0.5.0"))) {
  const skip = labUnavailable() ?? (await releaseUnavailable(release)) ?? false;
  t.test(`the files of release ${release.name}`, { skip }, async t => {
    let program = await buildRelease(release, join(t.testdir(), "release"));
    process.env["SWARMD_BIN"] = program;
    const lab = await startLab(t, "upgrade-files", { managers: 1, workers: 1 });
    const [m1, w1] = [lab.host("m1"), lab.host("w1")];
    const dir = join(lab.dir, "shop");
    const sh = (script: string): Promise<string> => shell(m1, dir, program, script);
    const inside = (command: string) =>
      until("web runs", () => sh(`swarmd compose exec -T web ${command}`));
    const deploy = async (version: string, when: string): Promise<void> => {
      await sh(`echo ${version} >dist/app; swarmd compose up`);
      t.equal(await inside("cat /dist/app"), `${version}\n`, when);
    };
    const upgrade = async (host: LabHost): Promise<void> => {
      const before = await census(lab.hosts());
      t.match(await inside("ls -A /dist"), ".swarmd-files.json");
      program = PRESENT;
      process.env["SWARMD_BIN"] = program;
      await host.stop();
      await host.start();
      await until("the manifest is gone", async () => (await inside("ls -A /dist")) === "app\n");
      await until("w1 is ready", async () => (await nodeOf(m1, "w1")).Status.State === "ready");
      t.same(await disturbances(lab, before), []);
    };
    await mkdir(join(dir, "dist"), { recursive: true });
    await writeFile(join(dir, "compose.yaml"), FILE);
    await sh("git init -q; echo dist >.gitignore; swarmd node update --availability pause w1");
    await deploy("v1", "with the release");
    await upgrade(m1);
    t.match(await sh("swarmd compose up"), "No changes");
    await deploy("v2", "after the upgrade");
    t.equal(
      await sh(
        "swarmd volume export m1/$(swarmd volume ls --format '{{.Name}}').replaced | tar -xO",
      ),
      "v1\n",
      "the untracked file is saved",
    );
    await sh("swarmd node update --availability active w1; swarmd volume move --yes ./dist w1");
    await deploy("v3", "after a move to a host with the release");
    await upgrade(w1);
    await sh(
      "swarmd compose stop; swarmd volume export ./dist >../dist.tar; swarmd volume import m1/./dist <../dist.tar",
    );
    await deploy("v4", "after an export and an import");
    t.equal(await inside("ls -A /dist"), "app\n");
  });
}

// 0.6 took ignored build output for data, and kept no volume of an image that is never pulled.
for (const release of RELEASES.filter(({ name }) => name.startsWith("0.6.0"))) {
  const skip = labUnavailable() ?? (await releaseUnavailable(release)) ?? false;
  t.test(`the volumes of release ${release.name}`, { skip }, async t => {
    const old = await buildRelease(release, join(t.testdir(), "release"));
    process.env["SWARMD_BIN"] = old;
    const lab = await startLab(t, "upgrade-volumes", { managers: 1, workers: 0 });
    const [m1, dir] = [lab.host("m1"), join(lab.dir, "shop")];
    const sh = (script: string, program = PRESENT) => shell(m1, dir, program, script);
    const db = "db: {image: own, pull_policy: never, init: true, command: sleep 1d}";
    await m1.docker(["build", "-t", "own", "-"], { input: "FROM busybox\nVOLUME /data" });
    await mkdir(join(dir, "dist"), { recursive: true });
    await writeFile(join(dir, "compose.yaml"), `${FILE}\n  ${db}`);
    await sh("git init -q; echo dist >.gitignore; echo v1 >dist/app; swarmd compose up", old);
    await sh("swarmd compose exec -T db sh -c 'echo row >/data/table'", old);
    const before = await census([m1]);
    process.env["SWARMD_BIN"] = PRESENT;
    await m1.stop();
    await m1.start();
    await until("db answers", () => sh("swarmd compose exec -T db ls"));
    await t.rejects(sh("swarmd compose restart db"), /which a new container would not get/);
    t.strictSame(await disturbances(lab, before), []);

    await sh("swarmd compose up; swarmd compose restart db");
    t.equal(await sh("swarmd compose exec -T db cat /data/table"), "row\n");
    const web = before.filter(({ name }) => name.startsWith("shop_web"));
    t.strictSame(await disturbances(lab, web), [], "unchanged files restart nothing");
    await sh("echo v2 >dist/app; swarmd compose up");
    t.equal(await sh("swarmd compose exec -T web cat /dist/app"), "v2\n");
    await sh("swarmd compose rollback 1");
    t.equal(await sh("swarmd compose exec -T db cat /data/table"), "row\n", "after a rollback");
  });
}

for (const release of RELEASES.filter(({ name }) => name.startsWith("0.7.0"))) {
  const skip = labUnavailable() ?? (await releaseUnavailable(release)) ?? false;
  t.test(`the containers of release ${release.name} are kept, and named`, { skip }, async t => {
    const old = await buildRelease(release, join(t.testdir(), "release"));
    process.env["SWARMD_BIN"] = old;
    const lab = await startLab(t, "upgrade-containers", { managers: 1, workers: 0 });
    const [m1, dir] = [lab.host("m1"), join(lab.dir, "shop")];
    const sh = (script: string, program = PRESENT) => shell(m1, dir, program, script);
    await mkdir(dir);
    await writeFile(
      join(dir, "compose.yaml"),
      `services:
  web:
    {image: busybox, init: true, command: sleep 1d, container_name: site, ports: ["8080:80"],
     secrets: [key], volumes: ["./conf:/conf:ro", "./state:/state"]}
secrets: {key: {file: key}}`,
    );
    await sh("for name in key conf state; do echo $name >$name; done; swarmd compose up", old);
    await sh("swarmd compose exec -T web sh -c 'echo own >/own'", old);
    const before = await census([m1]);
    process.env["SWARMD_BIN"] = PRESENT;
    await m1.stop();
    await m1.start();
    await until("web answers", () => sh("swarmd compose exec -T web ls"));
    t.match(await sh("swarmd compose up"), "No changes");
    const read = () =>
      until("the container has its name", () =>
        m1.docker(["exec", "site", "cat", "/own", "/run/secrets/key", "/conf", "/state"]),
      );
    const files = "own\nkey\nconf\nstate\n";
    t.equal(await read(), files);
    t.strictSame(await disturbances(lab, before), []);
    await sh("swarmd compose stop; swarmd compose start");
    t.equal(await read(), files, "after stop and start");
    await m1.poweroff();
    await m1.poweron();
    t.equal(await read(), files, "after a power cut");
  });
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
    const runs = () => sh("swarmd service ps -q shop_job");
    await until("all have started", async () => (await census([m1])).length === 3);
    const [before, ran] = [await census([m1]), await runs()];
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
