import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import type { RunResult } from "../lab/run.ts";
import { AcmeAuthority } from "../support/acme-authority.ts";
import { labUnavailable, must, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** Tests the main path of docs/deploy/forks.md. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

/** The migration adds a line each time it runs. With `SETUP`, the site needs the internet to start. */
const FILE = `name: shop
x-service: &service { image: busybox, init: true, stop_grace_period: 1s }
services:
  web:
    <<: *service
    restart: always
    command: sh -c "\${SETUP:-true} && echo serving && exec httpd -f -p 8000 -h /data"
    ports: ["8080:8000"]
    volumes: ["data:/data", "./uploads:/uploads", "./robots.txt:/etc/robots.txt:ro"]
    secrets: [token]
    labels: { swarmd.host: "shop.example.com:8000" }
    depends_on: { migrate: { condition: service_completed_successfully } }
    deploy: { update_config: { monitor: 2s } }
  migrate:
    <<: *service
    command: sh -c "echo ran >>/data/runs; touch /data/index.html"
    volumes: ["data:/data"]
  watcher:
    <<: *service
    restart: always
    command: sleep 1d
    network_mode: host
volumes: { data: {} }
secrets: { token: { file: ./token } }
`;

t.test("a fork has production's data, and leaves production alone", { skip }, async t => {
  const lab = await startLab(t, "fork", { managers: 1, workers: 0 });
  const m1 = lab.host("m1");
  const dir = join(lab.dir, "shop");
  const run = async (script: string, cwd = lab.dir): Promise<RunResult> => {
    const result = await m1.tryExec(["env", "-C", cwd, "sh", "-ec", script], {
      timeoutMs: 180_000,
    });
    t.comment(`${script}\n${result.stdout}${result.stderr}`);
    return result;
  };
  const sh = async (script: string, cwd?: string): Promise<string> => {
    const { code, stdout, stderr } = await run(script, cwd);
    if (code !== 0) throw new Error(`${script}: ${code}: ${stdout}${stderr}`);
    return stdout;
  };
  const inWeb = (project: string, script: string): Promise<string> =>
    sh(`swarmd compose -p ${project} exec -T web sh -c '${script}'`);
  const fork = "swarmd compose -p shop fork shop-test";

  const place = {
    addr: m1.addr,
    dir: join(m1.paths.dir, "acme"),
    command: m1.execCommand.bind(m1),
  };
  const authority = await AcmeAuthority.start(place, m1.addr);
  t.teardown(() => authority.stop());
  await sh(`echo "${m1.addr} shop.example.com test.example.com" >>/etc/hosts`);
  await must(m1, "edge", "on", ...authority.flags);
  await mkdir(join(dir, "uploads"), { recursive: true });
  const files = { "compose.yaml": FILE, "robots.txt": "robots\n", token: "secret\n" };
  for (const [name, text] of Object.entries(files)) await writeFile(join(dir, name), text);
  await sh("swarmd compose up", dir);
  await inWeb("shop", "echo first >/data/orders; echo picture >/uploads/a");

  await t.test("it needs no checkout and no bucket, and repeats no migration", async t => {
    t.match(await sh(fork), /release 1 of shop.*watcher is left out.*shop-test works, after/s);
    t.equal(
      await inWeb("shop-test", "cat /data/orders /data/runs /run/secrets/token /etc/robots.txt"),
      "first\nran\nsecret\nrobots\n",
    );
    t.match(await sh("swarmd compose ls"), /shop-test +running\(1\) +of shop, \d+ s old, \d/);
  });

  await t.test("run, logs and forward work", async t => {
    const fetch = "run --rm -T web wget -qO- http://web:8000/orders";
    t.equal(await sh(`swarmd compose -p shop-test ${fetch}`, dir), "first\n");
    t.match(await sh("swarmd compose -p shop-test logs web"), "serving");
    const forwarded =
      await sh(`swarmd forward shop-test_web 9000:8000 >/dev/null & trap "kill $!" EXIT
curl -s --retry 20 --retry-delay 1 --retry-all-errors http://127.0.0.1:9000/orders`);
    t.equal(forwarded, "first\n");
  });

  await t.test("production's unchanged file deploys into it", async t => {
    await sh("swarmd compose -p shop-test up", dir);
    t.equal(await inWeb("shop-test", "cat /data/orders /data/runs"), "first\nran\n");
    t.equal(await inWeb("shop-test", "cat /uploads/a"), "picture\n");
    const services = await sh("swarmd service ls --filter name=shop-test");
    t.match(services, "1/1 completed");
    t.notMatch(services, /8080|watcher/);
  });

  await t.test("a failed start names the look-ups", async t => {
    const up = 'SETUP="nslookup license.example.com" swarmd compose -p shop-test up';
    t.match(await run(up, dir), {
      code: 1,
      stderr: /look-ups were refused: .*license\.example\.com/,
    });
  });

  await t.test("a refresh asks, and --host adds a site with a password", async t => {
    await inWeb("shop", "echo second >>/data/orders");
    t.match(await run(fork), { code: 2, stdout: /discards the data/, stderr: /add --yes/ });
    t.match(await run(`${fork} --yes --host shop.example.com`), { code: 1, stderr: /is in use/ });
    const [login = ""] = /team:\w+/.exec(await sh(`${fork} --yes --host test.example.com`)) ?? [];
    const get = "curl -sk -m 10 https://test.example.com/orders";
    await until(
      "the site answers",
      async () => (await run(`${get} -u ${login}`)).stdout === "first\nsecond\n",
    );
    t.equal(await sh(`${get} -o /dev/null -w '%{http_code}'`), "401");
  });

  await t.test("--at takes a backup, and the refresh keeps the host name", async t => {
    await sh('mkdir bucket; swarmd bucket set "$PWD/bucket" --recovery-file recovery');
    await sh("swarmd compose -p shop backup");
    await inWeb("shop", "echo third >>/data/orders");
    const output = await sh(`${fork} --yes --at 0s`);
    t.match(output, "keeps the host name test.example.com with its password");
    t.equal(await inWeb("shop-test", "cat /data/orders /data/runs"), "first\nsecond\nran\n");
  });

  await t.test("down -v removes all of it, and nothing of production", async t => {
    await inWeb("shop-test", "rm /data/*");
    await sh("swarmd compose -p shop-test down -v");
    const lists = ["compose", "service", "network", "secret", "volume"].map(
      one => `swarmd ${one} ls`,
    );
    t.notMatch(await sh(lists.join("; ")), "shop-test");
    t.notMatch(await m1.docker(["volume", "ls"]), "shop-test");
    await t.rejects(sh("swarmd compose -p shop-test up", dir), /shop-test was a fork of shop/);
    t.match(await sh("swarmd stack rm shop-test"), "no longer the name of a fork");
    t.equal(await sh(`curl -s http://127.0.0.1:8080/orders`), "first\nsecond\nthird\n");
  });
});
