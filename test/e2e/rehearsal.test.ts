import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { Calendar, calendarUnavailable } from "../lab/calendar.ts";
import { programsUnavailable, publishProgram } from "../lab/programs.ts";
import type { RunResult } from "../lab/run.ts";
import { buildSwarmd } from "../support/build.ts";
import { census, labUnavailable, must, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { arrive, PEOPLE_PORT } from "../support/laptop.ts";
import { testFolder } from "../support/test-labs.ts";

/** Tests `compose up --rehearse` of docs/deploy/forks.md, with a key that may only deploy the project. */

/** How often the bad migration is tried. */
const TIMES = Number(process.env["SWARMD_REHEARSALS"] ?? 1);
const UNIQUE = "CREATE UNIQUE INDEX ON users (email)";

const FILE = `name: shop
services:
  web:
    build: { dockerfile_inline: "FROM busybox\\nRUN echo \${VERSION} >/www/index.html" }
    init: true
    restart: always
    command: httpd -f -p 8000 -h /www
    labels: { swarmd.host: "shop.example.com:8000" }
    depends_on: { migrate: { condition: service_completed_successfully } }
    deploy: { update_config: { monitor: 1s } }
  migrate:
    image: postgres:15
    init: true
    command: [sh, -c, 'until pg_isready -q; do sleep 0.2; done; psql -c "\${SQL}"']
    environment: { PGHOST: db, PGUSER: postgres, PGPASSWORD: secret }
    depends_on: [db]
  db:
    image: postgres:15
    restart: always
    environment: { POSTGRES_PASSWORD: secret }
    volumes: ["db:/var/lib/postgresql/data"]
    deploy: { update_config: { monitor: 1s } }
volumes: { db: {} }
`;

const skip = labUnavailable() ?? programsUnavailable() ?? calendarUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("a release meets real rows in a fork first", { skip }, async t => {
  const calendar = await Calendar.create(testFolder("rehearsal-files"), await buildSwarmd(), 1);
  // The lab would prefer that program to the one with the shifted clock.
  delete process.env["SWARMD_BIN"];
  const lab = await startLab(t, "rehearsal", {
    managers: 1,
    workers: 0,
    swarmdBin: calendar.swarmdBin,
    daemonArgs: [`--api-addr=0.0.0.0:${PEOPLE_PORT}`],
  });
  const m1 = lab.host("m1");
  const dir = join(lab.dir, "shop");
  await mkdir(dir);
  await writeFile(join(dir, "compose.yaml"), FILE);
  await publishProgram("postgres", m1, "postgres:15");
  await must(m1, "edge", "on", "--no-certificates");
  const { home } = await arrive(lab, m1, "ci", ["deploy", "--project", "shop"]);
  const { DOCKER_HOST: _docker, SWARMD_HOST: _swarmd, ...login } = m1.loginEnv();
  const asCi = { ...login, DOCKER_CONFIG: home, DOCKER_CONTEXT: "ci" };
  const engine = ["--docker", `host=unix://${m1.dockerSocketPath}`];
  await m1.exec(["docker", "context", "create", "own", ...engine], { env: asCi });

  const run = async (VERSION: string, SQL: string, script: string): Promise<RunResult> => {
    const options = { env: { ...asCi, VERSION, SQL }, timeoutMs: 180_000 };
    const result = await m1.tryExec(
      ["env", "-C", dir, "sh", "-c", `exec 2>&1; ${script}`],
      options,
    );
    t.comment(`${script}\n${result.stdout}`);
    return result;
  };
  const sql = (query: string): Promise<string> =>
    must(m1, "exec", "shop_db.1", "psql", "-U", "postgres", "-Atc", query);
  const page = (): Promise<string> =>
    m1.exec(["curl", "-sm", "20", "-H", "Host: shop.example.com", `http://${m1.addr}/`]);
  /** All that a rehearsal must leave as it is. */
  const everything = () =>
    Promise.all([
      page(),
      sql(
        "SELECT count(*), (SELECT count(*) FROM pg_indexes WHERE tablename = 'users') FROM users",
      ),
      must(m1, "stack", "history", "--format", "{{.Release}}", "shop"),
      ...["service", "network", "secret"].map(noun => must(m1, noun, "ls", "-q")),
      m1.docker(["volume", "ls", "-q"]),
      census([m1]).then(all => all.map(({ id, startedAt }) => `${id} ${startedAt}`).sort()),
    ]);
  const rehearse = "swarmd compose up --rehearse";

  t.match(await run("v1", "CREATE TABLE users (email text)", rehearse), {
    code: 0,
    stdout: /nothing to rehearse: shop is new/,
  });
  await sql("INSERT INTO users VALUES ('ada@example.com'), ('ada@example.com')");
  await until("the site", async () => (await page()) === "v1\n");
  const before = await everything();

  await t.test("a migration that fails on real rows is stopped", async t => {
    for (let i = 0; i < TIMES; i += 1) {
      t.match(await run("v2", UNIQUE, rehearse), {
        code: 1,
        stdout:
          /\| .*is duplicated.*job migrate +\S+ s, not completed\nThe release .*shop is unchanged/s,
      });
      t.strictSame(await everything(), before);
    }
  });

  await t.test("nothing is left an hour after the command was killed", async t => {
    const started = "until swarmd service ls | grep -q 'rehearsal.*_db .* 1/1'; do sleep 0.2; done";
    await run("v2", "SELECT pg_sleep(600)", `${rehearse} & ${started}; kill -9 $!`);
    t.match(await must(m1, "compose", "ls"), /shop_rehearsal-/);
    await calendar.pass(1 / 24);
    await until(
      "the end of the fork",
      async () => !/rehearsal/.test(await must(m1, "compose", "ls")),
    );
    t.strictSame(await everything(), before);
  });

  await t.test("a good release reaches production with the image that was rehearsed", async t => {
    const since = String(Math.floor(Date.now() / 1_000));
    t.match(await run("v2", `DELETE FROM users WHERE ctid = '(0,1)'; ${UNIQUE}`, rehearse), {
      code: 0,
      stdout:
        /copy .* s\nstart .*job migrate .*service web .*sites .*has passed\n.*Deploying release 2/s,
    });
    t.strictSame((await everything()).slice(0, 2), ["v2\n", "1|1\n"]);
    const events = await m1.docker([
      ...["events", "--since", since, "--until", "0s", "--filter", "event=start"],
      ...["--format", "{{.Actor.Attributes.name}} {{.From}}"],
    ]);
    const [old, rehearsed, deployed] = [...events.matchAll(/_web\.\S+ (\S+)/g)].map(
      ([, image]) => image,
    );
    t.ok(rehearsed !== undefined && rehearsed !== old, "the fork has run two images");
    t.equal(deployed, rehearsed);
  });
});
