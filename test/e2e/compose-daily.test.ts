import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { importProgram } from "../lab/programs.ts";
import type { RunResult } from "../lab/run.ts";
import { census, labUnavailable, must, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { exactly } from "../support/exactly.ts";

/** Tests the daily commands of docs/deploy/compose.md, with a registry that fails and a host that dies. */

const IMAGE = "127.0.0.1:5000/cache:stable";
const TIMEOUT_MS = 180_000;
const on = (host: string): string =>
  `deploy: { update_config: { monitor: 1ms }, placement: { constraints: [node.hostname==${host}] } }`;
const FILE = `name: shop
x-all: &all { image: busybox, init: true, restart: always }
services:
  db:
    <<: *all
    command: sh -c 'echo line-of-db; exec sleep 1d'
    volumes: ["db:/data"]
    container_name: shop-database
    ${on("w1")}
  web:
    build:
      dockerfile_inline: |
        FROM busybox
        RUN cat /proc/sys/kernel/random/uuid >/build
    init: true
    command: sh -c 'echo line-of-web; exec sleep 1d'
    volumes: ["./uploads:/uploads"]
    depends_on: [db]
    ${on("m1")}
  cache: { image: "${IMAGE}", init: true, ${on("m1")} }
  agent: { <<: *all, command: sleep 1d, deploy: { mode: global, update_config: { monitor: 1ms } } }
volumes: { db: {} }
`;

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("the daily work on a compose project", { skip }, async t => {
  const lab = await startLab(t, "compose-daily", { managers: 1, workers: 1 });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  const cwd = join(lab.dir, "shop");
  await mkdir(cwd);
  await writeFile(join(cwd, "compose.yaml"), FILE);
  const inShop = (line: string): Promise<RunResult> =>
    m1.tryExec(["env", "-C", cwd, "swarmd", ...line.split(" ")], { timeoutMs: TIMEOUT_MS });
  const compose = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await inShop(`compose ${line}`);
    if (code !== 0) throw new Error(`compose ${line}: ${code}: ${stdout}${stderr}`);
    return stdout;
  };
  /** Each start of a container has its own entry. */
  const containers = async (): Promise<readonly string[]> =>
    (await census([m1, w1]))
      .filter(({ name }) => name.startsWith("shop"))
      .map(({ name, startedAt }) => `${name} ${startedAt}`);
  const releases = async (): Promise<number> =>
    (await compose("history --format {{.State}}")).trim().split("\n").length;
  const makeImage = async (version: string): Promise<void> => {
    const id = await m1.docker(["create", "-e", `VERSION=${version}`, "busybox", "sleep", "1d"]);
    await m1.docker(["commit", id.trim(), IMAGE]);
    await m1.docker(["rm", id.trim()]);
  };
  const publish = async (version: string): Promise<void> => {
    await makeImage(version);
    const push = ["docker", "-H", `unix://${m1.dockerSocketPath}`, "push", IMAGE];
    await until("the registry takes the image", async () => (await m1.tryExec(push)).code === 0);
  };
  const version = async (): Promise<string> =>
    /VERSION=(.*)/.exec(await compose("exec cache env"))?.[1] ?? "";
  await importProgram("registry", [m1], ["registry"]);
  await m1.docker(["run", "-d", "--network", "host", "--name", "registry", "registry"]);
  await publish("1");
  await compose("up");

  await t.test("an up without changes is brief", async t => {
    const { stdout, stderr } = await inShop("compose up");
    t.match(stdout, /No changes/);
    t.notMatch(stdout, /Cannot fail over/);
    t.notMatch(stderr, /web \|/);
  });

  await t.test("containers are restarted, stopped and started without a release", async t => {
    await compose("exec db touch /data/kept");
    const first = await containers();
    await compose("restart");
    const second = await containers();
    t.strictSame([second.length, second.filter(name => first.includes(name))], [5, []]);
    t.match(await compose("stop"), /Stopping web[\s\S]*Stopping db/);
    t.strictSame(await containers(), []);
    t.match(await compose("ps"), /^db .* stopped$/m);
    t.notMatch((await inShop("status")).stdout, /shop_(?:web|agent|cache)\b/);
    t.match(await must(m1, "volume", "ls"), /shop_db +w1 .*In use/);
    await w1.poweroff();
    await w1.poweron();
    await compose("start web");
    t.equal((await containers()).length, 2, "web and its dependency");
    t.equal(await compose("exec db ls /data"), "kept\n");
    t.equal(await releases(), 1);
    t.match(await compose("up"), /agent: start\n {2}cache: start\n/);
    t.equal((await containers()).length, 5);
    t.equal(await releases(), 1);
    const third = await containers();
    await compose("up --force-recreate web");
    t.match(
      (await containers()).filter(name => !third.includes(name)),
      { length: 1, 0: /^shop_web/ },
    );
  });

  await t.test("files and processes are reached by the names of the file", async t => {
    await compose("up --scale web=2");
    await writeFile(join(cwd, "note"), "hello\n");
    await compose("cp note web:/tmp");
    await compose("cp --index 2 web:/tmp/note copy");
    t.equal(await readFile(join(cwd, "copy"), "utf8"), "hello\n");
    t.match(await compose("top db"), /^db +1 +w1 .*sleep 1d$/m);
    t.match(
      await compose("stats --no-stream --format {{.Name}} web"),
      /^shop_web.1\nshop_web.2\n$/,
    );
    await compose("scale web=1");
    await compose("restart web");
    t.equal(await compose("logs --no-log-prefix --tail 4 web"), "line-of-web\n");
    await compose("cp note web:/uploads");
    t.match(await inShop("volume export ./uploads"), { code: 0, stdout: /hello/ });
    t.match(await inShop("volume export w1/db"), { code: 0, stderr: "db is volume shop_db" });
    t.match((await inShop("volume export web")).stderr, /is a service.*: \.\/uploads/);
    t.match((await inShop("completion bash volume move ")).stdout, /^\.\/uploads\ndb\nshop_db\n/);
  });

  await t.test("a service keeps its container, also through a prune of its network", async t => {
    const identity = (): Promise<string> => compose("exec db tail /app.db /etc/hosts");
    const starts = async (): Promise<number> =>
      (await compose("logs db")).split("line-of-db").length - 1;
    await compose("exec db cp /proc/sys/kernel/random/uuid /app.db");
    const [before, startsBefore] = [await identity(), await starts()];
    await compose("restart db");
    t.equal(await identity(), before, "restart");
    await compose("stop db");
    await w1.docker(["network", "prune", "--force"]);
    await compose("start db");
    t.equal(await identity(), before, "stop and start");
    t.equal(await starts(), startsBefore + 2, "its log has each start once");
    await compose("up --no-build --force-recreate --no-deps db");
    t.match(await inShop("compose exec db ls /app.db"), { code: 1 });
  });

  await t.test("plain docker finds a container by the names of docker compose", async t => {
    const hostname = await compose("exec db hostname");
    const atManager = (...words: string[]): Promise<string> =>
      m1.exec(["docker", "-H", `unix://${m1.socketPath}`, ...words]);
    t.equal(await w1.docker(["exec", "shop-database", "hostname"]), hostname, "on its host");
    for (const name of ["shop-database", "shop-db-1"]) {
      t.equal(await atManager("exec", name, "hostname"), hostname, name);
      t.equal(await atManager("inspect", "-f", "{{.Config.Hostname}}", name), hostname, name);
      t.match(await atManager("logs", name), "line-of-db", name);
    }
    await m1.docker(["run", "--detach", "--name", "shop-database", "busybox", "sleep", "1d"]);
    t.not(await atManager("exec", "shop-database", "hostname"), hostname, "the user's own wins");
    t.match(await compose("up --dry-run --no-build"), /on m1 has it.*docker rename shop-database/s);
    await m1.docker(["rm", "--force", "shop-database"]);
  });

  await t.test("a rollback takes back a new file that git does not track", async t => {
    const command = "sh -c '[ ! -e /rules/bad ] && exec sleep 1d'";
    const rules = `{ image: busybox, init: true, restart: always, command: "${command}", volumes: ["./rules:/rules"] }`;
    await writeFile(join(cwd, "rules.yaml"), `name: rules\nservices: { app: ${rules} }`);
    await mkdir(join(cwd, "rules"));
    await writeFile(join(cwd, "rules/good"), "1");
    await compose("-f rules.yaml up");
    await writeFile(join(cwd, "rules/bad"), "1");
    t.match(await inShop("compose -f rules.yaml up"), { code: 1, stderr: "is back at release 1" });
    t.equal(await compose("-p rules exec app ls /rules"), "good\n");
    await compose("-p rules down");
  });

  await t.test("no command succeeds while it withholds an edited file", async t => {
    const command = "sh -c 'mkdir -p /apps/unpacked; touch /apps/unpacked/page; exec sleep 1d'";
    const volumes = '["./conf:/conf", "./apps:/apps", "./motd:/motd:ro"]';
    const app = `{ image: busybox, init: true, user: "1000", command: "${command}", volumes: ${volumes} }`;
    const dir = join(cwd, "edits");
    const write = (path: string, text: string) => writeFile(join(dir, path), text);
    const inEdits = (line: string) => m1.tryExec(["sh", "-c", `cd ${dir} && ${line}`]);
    const seen = async () =>
      (await inEdits("swarmd compose exec -T app cat /conf/users /apps/app.war /motd")).stdout;
    const advised = ({ stderr }: { stderr: string }, way: string) =>
      new RegExp(`${way}: +(.*)`).exec(stderr)?.[1] ?? "false";
    for (const path of ["conf", "apps"]) await mkdir(join(dir, path), { recursive: true });
    for (const path of ["conf/users", "apps/app.war", "motd"]) await write(path, "1");
    await write(".gitignore", "apps/");
    await write("compose.yaml", `services: { app: ${app} }\n`);
    t.match(await inEdits("git init -q && git add -A && swarmd compose up"), { code: 0 });
    await inEdits("swarmd compose exec -T app sh -c 'printf c >/conf/users'");
    t.match(await inEdits("swarmd compose up && swarmd compose restart"), { code: 0 });

    await write("motd", "2");
    const restart = await inEdits("swarmd compose restart");
    t.match(restart, { code: 1, stdout: /app: .*ready/, stderr: /app differs .* \/motd/ });
    t.match(await inEdits("swarmd compose -p edits restart"), { code: 1 });
    t.match(await inEdits("cd .. && swarmd compose -p edits restart"), { code: 0 }, "another file");
    t.match(await inEdits(advised(restart, "To send them")), { code: 0 });
    t.equal(await seen(), "c12");

    await write("conf/users", "2");
    const conflict = await inEdits("swarmd compose up");
    t.match([conflict.code, await seen()], exactly([1, "c12"]));
    await inEdits(advised(conflict, "To deploy your version"));
    t.match(await inEdits("swarmd compose up"), { code: 0 });
    t.match(await inEdits("swarmd compose exec -T app test -w /conf/users"), { code: 0 });

    await write("apps/app.war", "2");
    t.match(await inEdits("swarmd compose restart"), { code: 1, stderr: /differs .*\.\/apps/ });
    const data = await inEdits("swarmd compose up");
    t.match([data.code, await seen()], exactly([1, "212"]));
    await write(
      "compose.yaml",
      `services: { app: ${app} }\n${advised(data, "To deploy your version")}`,
    );
    t.match(await inEdits("swarmd compose up"), { code: 0 });
    t.equal(await seen(), "222");
    await inEdits("swarmd compose down");
  });

  await t.test("up deploys what build and pull have got, and never an older image", async t => {
    const built = await compose("exec web cat /build");
    await compose("build --no-cache");
    await publish("2");
    t.match(await compose("pull"), /cache: pulled /);
    t.equal(await version(), "1");
    await compose("up");
    t.equal(await version(), "2");
    t.not(await compose("exec web cat /build"), built);
    await m1.docker(["rm", "-f", "registry"]);
    await makeImage("0");
    t.match(await inShop("compose up --pull always cache"), {
      code: 1,
      stderr: /cannot pull .*refused/,
    });
    t.match(await inShop("compose pull"), { code: 1, stderr: /cannot pull .*refused/ });
    t.match(await compose("up"), /No changes/);
    t.equal(await version(), "2");
  });

  await t.test("a detached run that fails does not make up fail", async t => {
    await compose("run -d --no-deps cache false");
    t.notMatch(await compose("up --wait"), /-run-/);
  });

  await t.test("with a dead host, each command does what it can and names it", async t => {
    await w1.poweroff();
    await until("w1 is down", async () => /w1 +Down/.test(await must(m1, "node", "ls")));
    const stderr = /host w1 is down/;
    for (const [line, code, stdout] of [
      ["logs", 1, /line-of-web/],
      ["ps", 0, /^db +busybox:latest +0\/1/m],
      ["top", 0, /^web /m],
      ["stats --no-stream", 0, /shop_web.1/],
      ["exec db true", 1, /^$/],
      ["run --no-deps cache echo ran", 0, /ran/],
      ["up --timeout 5s", 1, /No changes/],
      ["restart cache", 0, /cache: .*ready/],
      ["restart", 1, /cache: .*ready/],
      ["stop", 1, /Stopping db/],
    ] as const) {
      const ran = await inShop(`compose ${line}`);
      t.match(ran, { code, stdout, stderr }, line);
    }
  });
});
