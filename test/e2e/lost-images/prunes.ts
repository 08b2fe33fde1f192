import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Test } from "tap";
import type { Lab, LabHost } from "../../lab/lab.ts";
import type { RunResult } from "../../lab/run.ts";
import { must, until } from "../../support/e2e.ts";

/** Deployment scripts with `compose down` and `docker system prune -af`, on a single manager. */

const TIMEOUT_MS = 150_000;

interface Shop {
  readonly version: string;
  /** What `web` runs before its server. */
  readonly before?: string;
  readonly host?: string;
  readonly monitor?: string;
}

/** The image of `web` also has a tag that sorts last, which is the one that a prune leaves. */
const project = ({ version, before = "true", host = "m1", monitor = "1ms" }: Shop): string => `
x-service: &service
  init: true
  restart: always
  deploy:
    placement: {constraints: [node.hostname==${host}]}
    update_config: {monitor: ${monitor}, order: stop-first}
    rollback_config: {monitor: 1ms}
services:
  db: {<<: *service, image: shop/db, command: sleep 1d}
  web:
    <<: *service
    build: {dockerfile_inline: "FROM busybox\\nRUN echo ${version} >/version", tags: [zzz/web]}
    command: sh -c '${before}; cat /version /motd >/tmp/index.html; httpd -f -h /tmp'
    volumes: ["./motd:/motd:ro", "./broken:/broken/cgi-bin/index.cgi:ro"]
    secrets: [key]
    labels: {swarmd.host: shop.example.com}
  report:
    build: {dockerfile_inline: "FROM busybox\\nRUN echo report >/name"}
    command: cat /name
    labels: {swarmd.cron: "0 0 29 2 *"}
secrets: {key: {file: motd}}
`;

export async function testPrunes(t: Test, lab: Lab): Promise<void> {
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  const dir = join(lab.dir, "shop");
  await mkdir(dir);
  await writeFile(join(dir, "broken"), "#!/bin/sh\necho Status: 500\necho\n", { mode: 0o755 });
  const run = async (line: string): Promise<RunResult> => {
    const command = ["env", "-C", dir, "swarmd", "compose", ...line.split(" ")];
    const result = await m1.tryExec(command, { timeoutMs: TIMEOUT_MS });
    t.comment(`compose ${line}\n${result.stdout}${result.stderr}`);
    return result;
  };
  const compose = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await run(line);
    if (code !== 0) throw new Error(`compose ${line}: ${code}: ${stdout}${stderr}`);
    return stdout;
  };
  const edit = async (shop: Shop): Promise<void> => {
    await writeFile(join(dir, "compose.yaml"), project(shop));
    await writeFile(join(dir, "motd"), `motd-${shop.version}\n`);
  };
  const visit = async (): Promise<string> => {
    const curl = ["curl", "-s", "-m", "5", "-w", "%{http_code}", "-H", "Host: shop.example.com"];
    return (await lab.asClient([...curl, `http://${m1.addr}/`])).stdout.replaceAll("\n", " ");
  };
  const untilServes = (version: string): Promise<unknown> =>
    until(
      `the site has ${version}`,
      async () => {
        return (await visit()) === `${version} motd-${version} 200` || null;
      },
      TIMEOUT_MS,
    );
  const publishDb = async (version: string): Promise<void> => {
    const container = await w1.docker(["create", "-e", `VERSION=${version}`, "busybox"]);
    await w1.docker(["commit", container.trim(), "shop/db"]);
    await w1.publish("shop/db:latest");
  };
  const dbVersion = async (): Promise<string> =>
    /VERSION=(\d+)/.exec(await compose("exec -T db env"))?.[1] ?? "";
  const prune = (...hosts: readonly LabHost[]): Promise<unknown> =>
    Promise.all(hosts.map(host => host.docker(["system", "prune", "-af"])));

  await must(m1, "edge", "on", "--no-certificates");
  await publishDb("17");
  await edit({ version: "v1" });
  await compose("up");

  await t.test("down and up neither upgrade nor send, and the site says 503", async t => {
    await publishDb("18");
    await compose("down");
    t.match(await visit(), /503$/);
    t.match(await compose("history"), /\n2 .* compose down +down /);
    t.notMatch(await must(m1, "network", "ls"), /shop_default/);
    t.notMatch(await compose("up"), /send/);
    t.equal(await dbVersion(), "17");
    await compose("down");
    await compose("pull");
    await compose("up");
    t.equal(await dbVersion(), "18", "but a pull between them counts");
  });

  await t.test("a release after down whose site gives 500 returns by itself", async t => {
    await compose("down");
    await edit({ version: "v2", before: "httpd -f -h /broken" });
    t.match(await run("up"), { code: 1, stderr: /shop is back at release 5/ });
    await untilServes("v1");
    t.notMatch(await compose("history"), /outside/);
  });

  await t.test("the command that swarmd backup prints saves the project's files too", async t => {
    const save = /docker save .*/.exec(await must(m1, "backup", join(lab.dir, "state")))?.[0];
    const script = `${save} && tar -xOf images.tar manifest.json`;
    t.match(await m1.exec(["env", "-C", lab.dir, "sh", "-c", script]), /motd[^"]*:swarmd-files/);
  });

  await t.test("after a prune and a reboot, all services start", async t => {
    await prune(m1);
    await m1.shutdown();
    await m1.poweron();
    await untilServes("v1");
    await prune(m1);
    t.match(await must(m1, "cron", "run", "shop_report"), /report|complete/);
  });

  await t.test("no rollback begins without its images", async t => {
    const crash = "while [ ! -e /dev/shm/end ]; do sleep 0.2; done; exit 1";
    await edit({ version: "v3" });
    await compose("up");
    await prune(m1);
    t.match(await compose("history"), /\n5 .*files for shop_web are lost/);
    t.match(await run("rollback"), { code: 1, stderr: /cannot return to release 5: .* are lost/ });
    await edit({
      version: "v4",
      before: `cat /version /motd >/tmp/index.html; httpd -h /tmp; ${crash}`,
      monitor: "5m",
    });
    await compose("up -d");
    await untilServes("v4");
    await prune(m1);
    await run("exec -T web touch /dev/shm/end");
    const blocked = /failed .*cannot return to release 8: node m1 lacks the image shop_web/;
    await until(
      "the release has failed",
      async () => blocked.exec(await must(m1, "stack", "history", "shop")),
      TIMEOUT_MS,
    );
    await untilServes("v4");
  });

  await t.test("an image comes back from a worker, or else from the bucket", async t => {
    await compose("down -v");
    t.match(await run("history"), { code: 1, stderr: /has no releases/ });
    t.notMatch(await must(m1, "secret", "ls"), /shop_key/);
    for (const version of ["v5", "v6"]) {
      await edit({ version, host: "w1" });
      await compose("up");
    }
    await prune(m1);
    await compose("rollback");
    await untilServes("v5");
    await until(
      "the manager has both images",
      async () => {
        const names = await m1.docker(["images", "--format", "{{.Repository}}:{{.Tag}}"]);
        return names.match(/^shop_web:swarmd-build\.swarmd-/gm)?.length === 2 || null;
      },
      TIMEOUT_MS,
    );
    await mkdir(join(lab.dir, "bucket"));
    await must(
      m1,
      "bucket",
      "set",
      join(lab.dir, "bucket"),
      "--recovery-file",
      join(lab.dir, "recovery"),
    );
    await must(m1, "bucket", "backup");
    await prune(m1, w1);
    t.notMatch(await compose("history"), /lost/);
    await compose("rollback");
    await untilServes("v6");
  });
}
