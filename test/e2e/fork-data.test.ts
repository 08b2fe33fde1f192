import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { labUnavailable, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { untilStandby } from "../support/standbys.ts";

/** A fork gets every kind of production's data from one moment, on real Engines. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

/** `counter` stores each number, and then has `log` on another host store it too. */
const fileWith = (directory: string): string => `name: shop
x-service: &service { image: busybox, init: true, restart: always, stop_grace_period: 1s }
services:
  log:
    <<: *service
    command: httpd -f -p 8000 -h /www
    volumes: ["log:/log", "./www:/www:ro"]
    labels: { swarmd.data: standby }
    deploy: { update_config: { monitor: 1s }, placement: { constraints: ["node.hostname!=m2"] } }
  counter:
    <<: *service
    command: sleep 1d
    volumes: ["count:/count", "/anonymous", "${directory}:/directory", "./seed:/seed"]
    deploy: { update_config: { monitor: 1s }, placement: { constraints: ["node.hostname==m2"] } }
volumes: { log: {}, count: { name: fixed } }
`;
const COUNT =
  "for n in $(seq 100000); do echo $n >>/count/n; wget -qO- log:8000/cgi-bin/add?$n; done";

t.test("a fork has all data of two hosts from one moment", { skip }, async t => {
  const lab = await startLab(t, "fork-data", { managers: 3, workers: 0 });
  const [m1, m2, m3] = [lab.host("m1"), lab.host("m2"), lab.host("m3")];
  const [dir, directory] = [join(lab.dir, "shop"), join(lab.dir, "directory")];
  const compose = (project: string, ...args: string[]): Promise<string> =>
    m1.exec(["env", "-C", dir, "swarmd", "compose", "-p", project, ...args], {
      timeoutMs: 180_000,
    });
  const sh = (project: string, service: string, script: string): Promise<string> =>
    compose(project, "exec", "-T", service, "sh", "-ec", script);
  for (const path of ["www/cgi-bin", "seed"]) await mkdir(join(dir, path), { recursive: true });
  await mkdir(directory);
  const add = "#!/bin/sh\necho $QUERY_STRING >>/log/n; printf '\\r\\n'\n";
  await writeFile(join(dir, "www/cgi-bin/add"), add, { mode: 0o755 });
  await writeFile(join(dir, "seed/sent"), "sent\n");
  await writeFile(join(dir, "compose.yaml"), fileWith(directory));
  await compose("shop", "up");
  await untilStandby(lab, m1, "shop_log", () => true);
  await sh("shop", "counter", "for d in anonymous directory seed; do echo $d >/$d/word; done");
  await compose("shop", "exec", "-d", "counter", "sh", "-c", COUNT);
  await until("the first number", async () => (await sh("shop", "log", "ls /log")) !== "");

  await m3.docker(["volume", "create", "test_log"]);
  await t.rejects(
    compose("shop", "fork", "test"),
    /m3 has a volume test_log that belongs to no fork/,
  );
  await m3.docker(["volume", "rm", "test_log"]);

  await compose("shop", "fork", "test", "--node", "m3");
  const words = "cat /anonymous/word /directory/word /seed/word /seed/sent";
  const expected = "anonymous\ndirectory\nseed\nsent\n";
  t.equal(await sh("test", "counter", words), expected);
  const counted = Number(await sh("test", "counter", "tail -n1 /count/n"));
  const logged = Number(await sh("test", "log", "tail -n1 /log/n"));
  t.ok(
    logged > 0 && [0, 1].includes(counted - logged),
    `${counted} and ${logged} are of one moment`,
  );

  await sh("test", "counter", "rm /anonymous/* /directory/* /seed/* /count/*");
  await compose("test", "down", "-v");
  t.equal(await sh("shop", "counter", words), expected);
  for (const host of [m1, m2, m3]) {
    t.notMatch(await host.docker(["volume", "ls", "-q"]), /test_|swarmd-stage|swarmd-still/);
    t.equal(await host.docker(["ps", "-q", "--filter", "status=paused"]), "");
  }
});
