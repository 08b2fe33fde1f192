import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { condaProgram } from "../support/conda.ts";
import { labUnavailable, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** A project moves in from the real docker compose and back, and no volume ever has two writers. */

const PATIENCE_MS = 180_000;
const BOX = "image: busybox, pull_policy: never, init: true, restart: always, command: sleep 1d";
const SHOP = `name: shop
services:
  db: { ${BOX}, container_name: database, volumes: ["data:/data"] }
  web: { ${BOX}, volumes: ["./conf:/conf"] }
  worker: { ${BOX} }
volumes: { data: {} }
`;
const dockerCompose = condaProgram("docker-compose");
const skip = labUnavailable() ?? dockerCompose.whyMissing;
t.setTimeout(NO_TIMEOUT);

t.test("the move from docker compose ends", { skip }, async t => {
  const lab = await startLab(t, "one-writer", { managers: 1, workers: 0 });
  const m1 = lab.host("m1");
  const [server, laptop] = [join(lab.dir, "server"), join(lab.dir, "laptop")];
  for (const dir of [server, laptop]) {
    await mkdir(dir);
    await writeFile(join(dir, "compose.yaml"), SHOP);
  }
  const sh = async (dir: string, script: string): Promise<string> => {
    const env = { ...m1.loginEnv(), DOCKER_HOST: `unix://${m1.dockerSocketPath}` };
    const real = script.replaceAll("docker compose", dockerCompose.path);
    const command = ["env", "-C", dir, "sh", "-ec", `exec 2>&1\n${real}`];
    const { code, stdout } = await m1.tryExec(command, { env, timeoutMs: PATIENCE_MS });
    if (!script.startsWith("swarmd status")) t.comment(`$ ${script}\n${stdout}`);
    if (code !== 0) throw new Error(stdout);
    return stdout;
  };
  const untilStatus = (what: RegExp): Promise<string> =>
    until(
      `status has ${what}`,
      async () => what.exec(await sh(laptop, "swarmd status || true"))?.[0],
      PATIENCE_MS,
    );
  const oldOnes = async (): Promise<readonly string[]> => {
    const format = "{{.Name}} {{.State.Status}} {{.HostConfig.RestartPolicy.Name}}";
    const ids = "$(docker ps -aq -f label=com.docker.compose.project=shop)";
    const lines = await sh(server, `docker inspect -f '${format}' ${ids} | sort`);
    return lines
      .replace(/-old-\w+/g, "-old")
      .trim()
      .split("\n");
  };
  await sh(server, "mkdir conf; echo old >conf/app.ini; docker compose up -d");
  await sh(server, "docker exec database sh -c 'echo compose >/data/log'");
  let wayBack = "";

  await t.test("the old containers lose their names and restart policies", async t => {
    await sh(server, "docker compose stop db web");
    await t.rejects(sh(laptop, "swarmd compose up"), /shop-worker-1 on m1 still runs/);
    await sh(server, "docker compose stop");
    const said = await sh(laptop, "swarmd compose up");
    t.notMatch(said, /without its container_name/);
    wayBack = /The way back: (.*)/.exec(said)?.[1] ?? "";
    await m1.restartEngine();
    t.strictSame(await oldOnes(), [
      "/database-old exited no",
      "/shop-web-1-old exited no",
      "/shop-worker-1-old exited no",
    ]);
    const write = ["docker", "exec", "database", "sh", "-c", "echo swarmd >>/data/log"];
    await until("db has its name", async () => (await m1.exec(write)) === "", PATIENCE_MS);
  });

  await t.test("an edit in the old directory is named until it is sent", async t => {
    await sh(server, "echo new >conf/app.ini");
    await t.rejects(sh(laptop, "swarmd compose restart web"), /conf\/app.ini has changed on m1/);
    const refusal = await sh(laptop, "! swarmd compose up");
    await sh(server, /To send it, run on m1: (.*)/.exec(refusal)?.[1] ?? "false");
    t.match(await sh(laptop, "swarmd compose up"), /No changes/);
    t.equal(await sh(laptop, "swarmd compose exec -T web cat /conf/app.ini"), "new\n");
  });

  await t.test("an old container holds a start back, and a backup tool does not", async t => {
    // The tool's image has all labels of the task.
    const tool = "docker run -d --init --name tool --network none -v shop_data:/data copy sleep 1d";
    await sh(server, `docker commit database copy; ${tool}; swarmd compose stop db`);
    await sh(server, "docker start $(docker ps -aq -f name=database-old)");
    const started = sh(laptop, "swarmd compose start db");
    await untilStatus(/An old container of shop_db runs on volume shop_data/);
    t.notMatch(await sh(server, "docker ps --format '{{.Names}}'"), /^(database|shop_db\..*)$/m);
    await sh(server, await untilStatus(/docker update --restart=no \S+ && docker stop \S+/));
    await started;
    t.equal(await sh(server, "docker inspect -f '{{.State.Status}}' tool"), "running\n");
    await sh(server, "docker rm -f tool");
  });

  await t.test("the printed way back works", async t => {
    const [, down = "", dir = "", up = ""] =
      /(.*), and then on m1 in (.*): (.*)/.exec(wayBack) ?? [];
    await sh(laptop, down);
    await sh(dir, up);
    t.strictSame(await oldOnes(), [
      "/database running always",
      "/shop-web-1 running always",
      "/shop-worker-1 running always",
    ]);
    t.equal(await sh(server, "docker exec database cat /data/log"), "compose\nswarmd\n");
    await sh(server, "docker compose exec -T web ping -c1 worker");
  });
});
