import { cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import t from "tap";
import { NEWEST_ENGINE, newestUnavailable } from "../lab/engines.ts";
import { importProgram } from "../lab/programs.ts";
import type { RunResult } from "../lab/run.ts";
import {
  census,
  disturbances,
  httpGet,
  labUnavailable,
  must,
  startLab,
  until,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { arrive, PEOPLE_PORT } from "../support/laptop.ts";
import { requestsDuring } from "../support/load.ts";

/** Tests docs/deploy/compose.md with `examples/shop`, from a machine that has its own Docker and a deploy key. */

const SHOP = join(import.meta.dirname, "../../examples/shop");
const TIMEOUT_MS = 300_000;

/** What docker compose has run on one of the hosts so far. */
const NOTES = `services:
  notes:
    image: busybox
    init: true
    command: sleep 1d
    volumes: ["notes:/notes", "./motd:/etc/motd", "./skel:/skel"]
    secrets: [token]
    deploy: { update_config: { monitor: 1ms } }
volumes: { notes: {} }
secrets: { token: { file: token } }
`;

/** It has no health check, and takes some time before it listens. */
const slowProject = (version: number, startUpS: number): string => `services:
  web:
    image: busybox
    init: true
    command: sh -c 'sleep ${startUpS}; echo ${version} >/tmp/index.html; httpd -f -h /tmp'
    ports: ["8082:80"]
    deploy: { update_config: { monitor: 2s } }
`;

const DUMP_DB = `db:
    image: postgres:15
    environment: { POSTGRES_PASSWORD: example }
    volumes: ["db:/var/lib/postgresql/data", "./dump.sql:/docker-entrypoint-initdb.d/dump.sql:ro"]
    healthcheck: { test: pg_isready -h 127.0.0.1, interval: 2s, start_period: 2m }`;

const withDump = (db: string): string => `services:
  idle: { image: busybox, init: true, command: sleep 1d, deploy: { update_config: { monitor: 1ms } } }
  ${db}
volumes: { db: {} }
`;

/** The deploying machine then is like Docker Desktop: BuildKit builds into containerd's store. */
const withoutBuildKit = newestUnavailable() ?? false;

/** Only BuildKit can build this. */
const BUILT = `services:
  base:
    build:
      dockerfile_inline: |
        FROM busybox
        ARG GREETING
        RUN --mount=type=secret,id=npm --mount=type=cache,target=/cache <<END
        echo "$$GREETING" >/greeting
        wc -c </run/secrets/npm >/length
        END
      args: { GREETING: "hello, $$USER" }
      secrets: [npm]
    profiles: [images]
  tool:
    build:
      dockerfile_inline: |
        FROM base
        COPY --link --from=pages index.html /
      additional_contexts: { base: "service:base", pages: ./app }
    init: true
    command: sleep 1d
    deploy: { mode: global, update_config: { monitor: 1ms } }
secrets: { npm: { environment: POSTGRES_PASSWORD } }
`;

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("a compose project runs on the cluster", { skip }, async t => {
  const daemonArgs = [`--api-addr=0.0.0.0:${PEOPLE_PORT}`];
  const engines = withoutBuildKit ? {} : { w2: NEWEST_ENGINE };
  const lab = await startLab(t, "compose", { managers: 1, workers: 2, daemonArgs, engines });
  const [m1, w1, ci] = [lab.host("m1"), lab.host("w1"), lab.host("w2")];
  const hosts = [m1, w1];
  await must(ci, "leave");
  await importProgram("postgres", [ci], ["postgres:15"]);
  const { home } = await arrive(lab, m1, "ci", ["deploy", "--project", "shop", "--subprojects"]);
  const { DOCKER_HOST: _docker, SWARMD_HOST: _swarmd, ...login } = ci.loginEnv();
  const env = { ...login, DOCKER_CONFIG: home };
  await ci.exec(
    ["docker", "context", "create", "own", "--docker", `host=unix://${ci.dockerSocketPath}`],
    { env },
  );
  const cwd = join(lab.dir, "shop");
  await cp(SHOP, cwd, { recursive: true });
  const inShop = (args: readonly string[], input = ""): Promise<RunResult> =>
    ci.tryExec(["env", "-C", cwd, "swarmd", ...args], {
      input,
      timeoutMs: TIMEOUT_MS,
      env: { ...env, DOCKER_CONTEXT: "ci" },
    });
  const compose = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await inShop(["compose", ...args]);
    if (code !== 0) throw new Error(`compose ${args.join(" ")}: ${code}: ${stdout}${stderr}`);
    return stdout;
  };
  const write = async (path: string, text: string): Promise<void> => {
    await mkdir(dirname(join(cwd, path)), { recursive: true });
    await writeFile(join(cwd, path), text);
  };
  const page = async (path = "", port = 8080): Promise<string> =>
    (await httpGet(lab, `http://${w1.addr}:${port}/${path}`)).stdout;
  const sql = (query: string, ...flags: string[]): Promise<string> =>
    compose(...flags, "exec", "db", "psql", "-U", "postgres", "-Atc", query);
  const urls = hosts.map(({ addr }) => `http://${addr}:8080/`);

  await t.test("the plan changes nothing", async t => {
    const plan = await compose("up", "--dry-run");
    t.match(plan, /worker: built, send/);
    t.match(plan, /\.\/uploads is volume shop_uploads-\w+: new/);
    t.match(plan, /also public ones:\n {2}web: 8080\n/);
    t.equal(await must(m1, "service", "ls", "-q"), "");
    t.equal(await m1.docker(["images", "-q", "postgres"]), "");
  });

  await t.test("one command builds, sends, migrates and waits", async t => {
    t.match(await compose("up"), /shop is running:\n {2}web: \*:8080->8080/);
    t.equal(await page(), "Shop, version 1\n");
    t.match(await page("cgi-bin/settings"), /EUR/);
    t.equal(await sql("INSERT INTO orders (item) VALUES ('tea')"), "INSERT 0 1\n");
    t.match(await compose("ps"), /^migrate +postgres:15 .* completed$/m);
    t.match(await compose("logs", "migrate"), /CREATE TABLE/);
    const before = await census(hosts);
    t.match(await compose("up"), /No changes/);
    t.strictSame(await disturbances(lab, before), []);
  });

  await t.test("a second version comes without a failed request", async t => {
    const database = (await census(hosts)).filter(({ name }) => name.startsWith("shop_db."));
    await write("app/index.html", "Shop, version 2\n");
    await write("config/settings.json", `{ "currency": "CHF" }\n`);
    const since = `--since=${new Date().toISOString()}`;
    const load = await requestsDuring(lab, urls, async () => {
      t.notMatch(
        await compose("up"),
        /Cannot fail over|no bucket|^db: /m,
        "only changes are printed",
      );
    });
    t.equal(load.failed, 0, load.errors.join(", "));
    const exports = await ci.docker(["events", since, "--until=0s", "--filter=event=save"]);
    t.equal(exports, "", "Docker has not exported the whole image");
    t.strictSame([...new Set(load.answers)], ["Shop, version 1", "Shop, version 2"]);
    t.match(await page("cgi-bin/settings"), /CHF/);
    t.strictSame(await disturbances(lab, database), []);
  });

  await t.test("a bad version returns the whole stack, and its migration stays", async t => {
    const dockerfile = await readFile(join(cwd, "Dockerfile"), "utf8");
    await write("Dockerfile", `${dockerfile}CMD echo cannot read the settings; exit 3\n`);
    await write("app/index.html", "Shop, version 3\n");
    await write("migrations/002-price.sql", "ALTER TABLE orders ADD IF NOT EXISTS price int;\n");
    const load = await requestsDuring(lab, urls, async () => {
      const { code, stderr } = await inShop(["compose", "up"]);
      t.equal(code, 1);
      t.match(stderr, /web has failed: .*exit \(3\).*\n {2}\| cannot read the settings\n/);
      t.match(stderr, /had already run, and what they did stays: migrate\n/);
      t.match(stderr, /shop is back at release 2/);
    });
    t.equal(load.failed, 0, load.errors.join(", "));
    t.equal(await compose("exec", "worker", "cat", "/srv/index.html"), "Shop, version 2\n");
    t.equal(await sql("SELECT item, price FROM orders"), "tea|\n");
    await write("Dockerfile", dockerfile);
  });

  await t.test("a rollback brings back the image and the files", async t => {
    t.match(await inShop(["stack", "rollback", "shop"]), {
      code: 0,
      stdout: /returns to release 1/,
    });
    t.equal(await page(), "Shop, version 1\n");
    t.match(await page("cgi-bin/settings"), /EUR/);
    const { stdout } = await inShop(["stack", "history", "--format", "{{.By}} {{.State}}", "shop"]);
    t.equal(stdout, "ci deployed\nci deployed\nci rolled back to 2\nci current\n");
  });

  await t.test("run has the deployed image, the present files, the data and the input", async t => {
    const script = "cat - /srv/index.html /etc/shop/*; test -s /srv/uploads/report.txt && exit 7";
    const result = await inShop(["compose", "run", "web", "sh", "-c", script], "typed\n");
    t.match(result, { code: 7, stdout: /^typed\nShop, version 1\n.*CHF.*\n$/ });
    t.notMatch(await must(m1, "service", "ls"), /run/);
  });

  await t.test("a copy runs beside it, and down -v removes only its volumes", async t => {
    await write("staging.env", "PORT=8081\nPOSTGRES_PASSWORD=other\n");
    const staging = ["-p", "shop_staging", "--env-file", "staging.env"];
    await compose(...staging, "up");
    t.equal(await page("", 8081), "Shop, version 3\n");
    t.equal(await sql("SELECT count(*) FROM orders", ...staging), "0\n");
    t.match(
      await compose(...staging, "down", "-v"),
      /Keeping volumes: shop_staging_uploads-\w+ on \w+\n/,
    );
    t.notMatch(await must(m1, "volume", "ls"), /staging_db/);
    t.match(await inShop(["compose", "-p", "blog", "up"]), {
      code: 1,
      stderr: /stack blog is outside the projects of ci/,
    });
  });

  await t.test("down keeps the data", async t => {
    await compose("exec", "web", "sh", "-c", "echo photo >/srv/uploads/photo");
    const [, volume] = /uploads is volume ([\w-]+)/.exec(await compose("up", "--dry-run")) ?? [];
    t.match(await compose("down"), /Keeping volumes: .*shop_db on/);
    // The way back to docker compose, and the way in again.
    const back = `swarmd volume export ${volume} > ../uploads.tar && mkdir ../uploads &&
      tar -C ../uploads --numeric-owner -xpf ../uploads.tar && cat ../uploads/photo`;
    t.equal((await m1.exec(["env", "-C", cwd, "sh", "-c", back])).trim(), "photo");
    await must(m1, "volume", "import", "m1/shop_copy", join(cwd, "../uploads"));
    const copy = ["run", "--rm", "--network", "none", "-v", "shop_copy:/copy", "busybox"];
    t.match(await m1.docker([...copy, "cat", "/copy/photo"]), /^photo/);
    await compose("up", "db");
    t.equal(await sql("SELECT item FROM orders"), "tea\n");
  });

  await t.test("without a health check, the old task stays until the new one listens", async t => {
    const slow = ["-p", "shop_slow", "-f", "slow.yaml"];
    await write("slow.yaml", slowProject(1, 0));
    await compose(...slow, "up");
    await until("the first version answers", async () => (await page("", 8082)) === "1\n");
    await write("slow.yaml", slowProject(2, 4));
    const load = await requestsDuring(lab, [`http://${w1.addr}:8082/`], () =>
      compose(...slow, "up"),
    );
    t.equal(load.failed, 0, load.errors.join(", "));
    t.strictSame([...new Set(load.answers)], ["1", "2"]);
    await compose(...slow, "down");
  });

  await t.test("BuildKit gets secrets and other contexts", { skip: withoutBuildKit }, async t => {
    const built = ["-p", "shop_built", "-f", "built.yaml"];
    await write("built.yaml", BUILT);
    await compose(...built, "up");
    const shown = await compose(
      ...built,
      "exec",
      "tool",
      "cat",
      "/greeting",
      "/length",
      "/index.html",
    );
    t.match(shown, /^hello, \$USER\n[1-9]\d*\nShop, version 3\n$/);
    t.match(await compose(...built, "up"), /No changes/);
    await compose(...built, "down");
  });

  await t.test("a deployment waits for the job of the one before", async t => {
    const jobs = ["-p", "shop_jobs", "-f", "job.yaml"];
    const job = (script: string): string =>
      `services: { step: { image: busybox, command: [sh, -c, "${script}"], deploy: { mode: replicated-job } } }`;
    await write("job.yaml", job("until [ -e /go ]; do sleep 0.1; done"));
    await compose(...jobs, "up", "-d");
    await until("the job", async () => (await compose(...jobs, "ps")).includes("running"));
    await write("job.yaml", job("true"));
    t.match(await inShop(["compose", ...jobs, "up", "--timeout", "1s"]), {
      code: 1,
      stderr: /Waiting for the end of job shop_jobs_step[\s\S]*no service was changed/,
    });
    const second = compose(...jobs, "up");
    for (const host of hosts) {
      const id = (await host.docker(["ps", "-q", "--filter", "name=shop_jobs_step"])).trim();
      if (id !== "") await host.docker(["exec", "-d", id, "touch", "/go"]);
    }
    t.match(await second, /step: completed/);
    const states = await must(m1, "ps", "--format", "{{.CurrentState}}", "shop_jobs_step");
    t.match(states, /^Complete.*\nComplete.*\n?$/);
    await compose(...jobs, "down");
  });

  await t.test("a database whose init script fails is no success, also at the next up", async t => {
    const init = ["-p", "shop_init", "-f", "init.yaml"];
    const up = () => inShop(["compose", ...init, "up"]);
    await write("dump.sql", "CREATE TABLE a (); ALTER TABLE a OWNER TO nobody; CREATE TABLE b ();");
    await write("init.yaml", withDump(""));
    await compose(...init, "up");
    await write("init.yaml", withDump(DUMP_DB));
    const failed = await up();
    t.match(failed, { code: 1, stderr: /skip the init scripts.*role "nobody" does not exist/s });
    await write("dump.sql", "CREATE TABLE a (); CREATE TABLE b ();");
    t.match(await up(), { code: 1, stderr: /volume shop_init_db may be incomplete/ });
    const [, volume = ""] = /volume rm (\S+)\./.exec(failed.stderr) ?? [];
    await until("the removal", async () => (await inShop(["volume", "rm", volume])).code === 0);
    await compose(...init, "up");
    t.equal(await sql("SELECT count(*) FROM b", ...init), "0\n");
    await compose(...init, "down", "-v");
  });

  await t.test("the key gets no files of another project, by name or by digest", async t => {
    await write("blog/compose.yaml", NOTES.replace(/volumes: \[.*/, 'volumes: ["./key:/key:ro"]'));
    for (const file of ["key", "token"]) await write(`blog/${file}`, "of the blog\n");
    await must(m1, "compose", "-f", join(cwd, "blog/compose.yaml"), "up");
    const url = "http://m1/swarmd/v1/stacks/blog?specs=true";
    const stdout = await m1.exec(["curl", "-s", "--unix-socket", m1.socketPath, url]);
    const [, name, digest] = /"(blog_files[^"@]+)(@sha384:\w+)"/.exec(stdout) ?? [];
    const create = ["service", "create", "-d", "--name", "shop_thief", "--no-resolve-image"];
    for (const [image, stderr] of [
      [name, /is outside the projects of ci/],
      ["shop_x:swarmd-files", /has no image shop_x:swarmd-files with that digest/],
    ] as const) {
      t.match(await inShop([...create, `${image}${digest}`]), { code: 1, stderr });
    }
    await must(m1, "stack", "rm", "blog");
  });

  await t.test("a volume of docker compose is taken over, and written files stay", async t => {
    const notes = ["-p", "shop_old", "-f", "notes.yaml"];
    const inNotes = (script: string) => compose(...notes, "exec", "notes", "sh", "-c", script);
    const files = { "notes.yaml": NOTES, motd: "hello\n", "skel/a": "a\n", token: "one\n" };
    for (const [path, text] of Object.entries(files)) await write(path, text);
    const old = ["run", "-d", "--init", "--name", "old", "-v", "shop_old_notes:/notes", "busybox"];
    await w1.docker([...old, "sh", "-c", "echo kept >/notes/first; sleep 1d"]);
    await until("the note", async () => (await w1.docker(["exec", "old", "ls", "/notes"])) !== "");
    t.match(
      await compose(...notes, "up", "--no-start"),
      /Must stop first.*\n {2}container old on w1/,
    );
    t.match(await inShop(["compose", ...notes, "up"]), {
      code: 1,
      stderr: /container old on w1 uses volume shop_old_notes/,
    });
    await w1.docker(["rm", "-f", "old"]);
    const plan = await compose(...notes, "up");
    t.match(plan, /shop_old_notes: on w1/);
    t.notMatch(plan, /: send /, "all was sent while the old container ran");
    await inNotes("echo written >>/etc/motd");
    const changed = { motd: "changed\n", "skel/a": "b\n", token: "two\n" };
    for (const [path, text] of Object.entries(changed)) await write(path, text);
    t.match(await inShop(["compose", ...notes, "up"]), {
      code: 1,
      stderr: /motd has changed in the project, and a container has changed/,
    });
    await write("motd", files.motd);
    await compose(...notes, "up");
    await compose(...notes, "exec", "-u", "1000", "notes", "tar", "cf", "/dev/null", "/skel");
    const shown = await inNotes("cat /notes/first /etc/motd /skel/a /run/secrets/token");
    t.equal(shown, "kept\nhello\nwritten\nb\ntwo\n");
  });
});
