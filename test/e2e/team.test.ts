import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import t from "tap";
import { volumeOfPath } from "../../cli/compose/core/path-memory.ts";
import { importProgram, programsUnavailable } from "../lab/programs.ts";
import { condaProgram } from "../support/conda.ts";
import { labUnavailable, must, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { PEOPLE_PORT } from "../support/laptop.ts";
import { untilStandby } from "../support/standbys.ts";
import { WORDPRESS_PROJECT } from "../support/wordpress-project.ts";

/**
 * A team's WordPress and MariaDB move in from the real docker compose on m1, are deployed from two
 * checkouts and from CI, get a fork for staging, and lose their host. The team's
 * machines use the Engine of m2.
 */

const PATIENCE_MS = 600_000;
const [PRODUCTION, STAGING] = ["shop", "shop-staging"];
const ENV = "DB_PASSWORD=secret\nREPLICAS=2\n";
const COMMIT = "git add -A; git -c user.name=test -c user.email=test@example.com commit -qm change";
const dockerCompose = condaProgram("docker-compose");
const skip = labUnavailable() ?? programsUnavailable() ?? dockerCompose.whyMissing;
t.setTimeout(NO_TIMEOUT);

t.test("a team's project is safe with the defaults", { skip }, async t => {
  const daemonArgs = [`--api-addr=0.0.0.0:${PEOPLE_PORT}`];
  const lab = await startLab(t, "team", { managers: 3, workers: 0, daemonArgs });
  const [m1, m2, m3] = [lab.host("m1"), lab.host("m2"), lab.host("m3")];
  const write = async (machine: string, files: Readonly<Record<string, string>>): Promise<void> => {
    for (const [name, text] of Object.entries(files)) {
      const path = join(lab.dir, machine, "shop", name);
      await mkdir(dirname(path), { recursive: true });
      await writeFile(path, text);
    }
  };
  const sh = async (machine: string, script: string): Promise<string> => {
    const host = machine === "server" ? m1 : m2;
    const env = {
      ...host.loginEnv(),
      HOME: join(lab.dir, machine),
      DOCKER_HOST: `unix://${host.dockerSocketPath}`,
      DOCKER_CONFIG: join(lab.dir, machine, "docker"),
    };
    const command = [
      "env",
      "-C",
      join(lab.dir, machine, "shop"),
      "sh",
      "-ec",
      `exec 2>&1\n${script}`,
    ];
    const { code, stdout } = await host.tryExec(command, { env, timeoutMs: PATIENCE_MS });
    t.comment(`${machine}$ ${script}\n${stdout}`);
    if (code !== 0) throw new Error(stdout);
    return stdout;
  };
  let entry = m1;
  const get = async (path: string, project = PRODUCTION): Promise<string> => {
    if (project === PRODUCTION) {
      const url = `http://${entry.addr}:8080/${path}`;
      return (await lab.asClient(["curl", "-sf", "--max-time", "60", url])).stdout;
    }
    // A fork publishes no port.
    const script = `echo @file_get_contents("http://web:8080/${path}");`;
    return must(m2, "exec", `${project}_worker.1`, "php", "-r", script);
  };
  const pictures: string[] = [];
  const upload = async (name: string): Promise<void> => {
    t.equal(await get(`team.php?add=${name}`), "ok", `${name} is uploaded`);
    pictures.push(name);
  };
  const checkSite = async (when: string, theme: string, project = PRODUCTION): Promise<void> => {
    const rows = await until("WordPress answers", () => get("team.php", project), PATIENCE_MS);
    const folders = ["uploads", "themes/shop"].map(
      name => `/usr/share/wordpress/wp-content/${name}`,
    );
    const worker = `${project}_worker.1`;
    const files = await until("the worker runs", () =>
      must(m2, "exec", worker, "sh", "-c", `for d in ${folders.join(" ")}; do ls -A $d; done`),
    );
    t.strictSame(
      {
        rows: rows.split(" "),
        files: files.trim().split("\n").sort(),
        uploads: await Promise.all(
          pictures.map(name => get(`wp-content/uploads/${name}.png`, project)),
        ),
        theme: [
          await get("wp-content/themes/shop/style.css", project),
          await get("robots.txt", project),
        ],
      },
      {
        rows: pictures,
        files: [...pictures.map(name => `${name}.png`), "cache.css", "style.css"].sort(),
        uploads: pictures.map(name => `picture ${name}`),
        theme: [`${theme}\n`, `${theme}\n`],
      },
      `${when}, the site has all its data, and no other file`,
    );
  };
  const edit = (theme: string): string => `echo ${theme} | tee theme/style.css >robots.txt`;

  for (const program of ["wordpress", "mariadb"] as const)
    await importProgram(program, [m1, m2], [program]);
  await write("server", {
    ...WORDPRESS_PROJECT,
    ".env": "DB_PASSWORD=secret\n",
    "theme/cache.css": "",
  });
  await sh(
    "server",
    `git init -q; ${COMMIT}
for machine in first second ci; do git clone -q . ../../$machine/shop; done
install -d -o 33 -g 33 uploads
docker build -q -t shop-web -t shop-worker web; docker build -q -t shop-db db
${dockerCompose.path} up -d --no-build`,
  );
  await until(
    "WordPress is installed",
    async () => (await get("team.php?install")) === "ok",
    PATIENCE_MS,
  );
  await upload("before");

  // The team moves in, from a laptop that has test data.
  const testData = { ".env": ENV, "uploads/before.png": "test", "uploads/cat.png": "test" };
  await write("first", testData);
  await t.rejects(
    sh("first", "swarmd compose up"),
    /gets \S+server\/shop\/mysql of m1.*docker compose -p shop stop.*Stop it first/s,
  );
  await sh("first", `${edit("v2")}; swarmd compose up --no-start`);
  t.match(
    await m3.docker(["images"]),
    /shop_\w+ +swarmd-build/,
    "the images travel before the outage",
  );
  await upload("meanwhile");
  await sh("server", `${dockerCompose.path} down`);
  await t.rejects(sh("first", "swarmd compose run --no-deps db true"), /would start empty/);
  t.match(
    await sh("first", "swarmd compose up"),
    "shop cannot lose m1. To fail over, add the label",
  );
  entry = m2;
  await checkSite("after the move", "v2");
  await upload("moved");
  for (const command of ["scale db=2", "run -d db"])
    await t.rejects(sh("first", `swarmd compose ${command}`), /second database server/);

  await write("second", { ...testData, "theme/.DS_Store": "Finder" });
  t.match(await sh("second", `${edit("v2")}; swarmd compose up`), "No changes");
  await sh("second", `${edit("v3")}; swarmd compose up`);
  await checkSite("after a deployment from another laptop", "v3");

  await sh(
    "ci",
    "swarmd access add ci --role deploy --project shop 2>/dev/null >../key.tar; docker context import ci ../key.tar",
  );
  await t.rejects(
    sh("ci", "swarmd --context ci compose up"),
    /had a value for DB_PASSWORD, REPLICAS/,
  );
  await sh("ci", `${edit("v4")}; DB_PASSWORD=secret REPLICAS=2 swarmd --context ci compose up`);
  await t.rejects(
    sh("ci", "DB_PASSWORD= REPLICAS=2 swarmd --context ci compose up"),
    /had a value for DB_PASSWORD,/,
  );
  await checkSite("after a deployment from CI", "v4");

  const refresh = `swarmd compose fork ${STAGING} --node m3 --yes`;
  await sh("first", refresh);
  await checkSite("in staging", "v4", STAGING);
  await sh(
    "first",
    `mkdir ../bucket; swarmd bucket set "$(realpath ../bucket)" --recovery-file ../recovery
swarmd access add staging --role deploy --project ${STAGING} >~/staging.tar
docker context import staging ~/staging.tar
${edit("v6")}; swarmd --context staging compose -p ${STAGING} up`,
  );
  await checkSite("after a deployment with the key of staging", "v6", STAGING);
  const database = volumeOfPath("shop", "./mysql");
  for (const command of ["compose up", "exec shop_db.1 true", `volume export ${database} --at 0s`])
    await t.rejects(
      sh("first", `swarmd --context staging ${command}`),
      /outside the projects|needs the role|not found/,
      command,
    );
  t.equal(await get("team.php?drop", STAGING), "ok");
  await checkSite("after DROP TABLE in staging", "v4");

  // The label that the plan has named. The refresh then reads snapshots of the pool.
  await write("first", { ".env": `${ENV}DATA=standby\n` });
  t.notMatch(await sh("first", "swarmd compose up"), "cannot lose");
  const untilCopied = () =>
    Promise.all(
      [database, volumeOfPath("shop", "./uploads")].map(name => untilStandby(lab, m2, name)),
    );
  await untilCopied();
  await checkSite("with standbys", "v6");
  await upload("later");
  await sh("first", `${edit("v7")}\n${refresh}\nswarmd compose -p ${STAGING} up`);
  await checkSite("after a refresh", "v7", STAGING);
  await sh("first", "swarmd compose -p shop-staging down -v");

  await upload("last");
  t.strictSame(
    (await untilCopied()).map(({ home }) => home.name),
    ["m1", "m1"],
  );
  await m1.poweroff();
  await until(
    "both volumes have failed over",
    async () => !/ m1 .*In use/.test(await must(m2, "volume", "ls")),
    PATIENCE_MS,
  );
  await checkSite("after the loss of the host", "v6");
  await sh("first", "swarmd compose up");
  await upload("failed-over");
  await checkSite("after the next deployment", "v7");
});
