import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import type { ServiceReport } from "../../src/model/answers/service-report.ts";
import type { RunResult } from "../lab/run.ts";
import { ROWS } from "../sim/outcomes/table.ts";
import { api, labUnavailable, startLab } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/**
 * Runs each command of test/sim/outcomes/table.ts once on real Engines. The site gives 503 for longer than
 * its monitor period after each start, so a command that does not ask it returns too early.
 */

const PATIENT = { timeoutMs: 15 * 60_000 };
/** These need servers with ssh, which test/e2e/up.test.ts has. */
const WITH_SSH = ["host reboot", "host rm"];

/** After its start, it answers with the status that its data has. */
const PROGRAM = String.raw`mkdir -p /www/cgi-bin
echo 503 >/status
cat >/www/cgi-bin/index.cgi <<'END'
#!/bin/sh
printf 'HTTP/1.0 %s X\r\nContent-Length: 0\r\n\r\n' "$(cat /status)"
END
chmod +x /www/cgi-bin/index.cgi
(sleep 2; cat /data/status >/next || echo 200 >/next; mv /next /status) &
exec httpd -f -p 8080 -h /www
`;

function composeFile(version: number): string {
  return `
x-deploy: &deploy
  update_config: { monitor: 500ms }
  rollback_config: { monitor: 500ms }
  restart_policy: { condition: any }
services:
  site:
    image: busybox
    init: true
    command: sh /program
    environment: { VERSION: "${version}" }
    volumes: ["data:/data"]
    secrets: [key]
    configs: [program]
    deploy:
      <<: *deploy
      labels: { swarmd.host: "shop.test:8080", swarmd.data: keep, swarmd.backup.pause: 30s }
  worker: { image: busybox, init: true, command: sleep 9999, deploy: *deploy }
volumes: { data: {} }
secrets: { key: { external: true } }
configs: { program: { external: true } }
`;
}

t.setTimeout(NO_TIMEOUT);

t.test("each command ends when its site works", { skip: labUnavailable() ?? false }, async t => {
  const lab = await startLab(t, "outcomes", { managers: 1, workers: 1 });
  const [m1, dir] = [lab.host("m1"), join(lab.dir, "shop")];
  const write = (name: string, text: string): Promise<void> => writeFile(join(dir, name), text);
  const run = (line: string): Promise<RunResult> =>
    m1.tryExec(["env", "-C", dir, "swarmd", ...line.split(" ")], PATIENT);
  const must = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await run(line);
    if (code !== 0) throw new Error(`${line}: exit code ${code}: ${stdout}${stderr}`);
    return stdout.trim();
  };
  const checked: string[] = [];
  /** With `isProven`, the command starts a version that has worked, so it may skip the monitor period. */
  const check = async (line: string, { isProven = false } = {}): Promise<void> => {
    await must(line);
    const reports = await api<ServiceReport[]>(m1, "GET", "/swarmd/v1/reports/services");
    const unready = reports.filter(
      report => report.condition !== "working" && !(isProven && report.isProven),
    );
    t.strictSame([await must("exec shop_site cat /status"), unready], ["200", []], line);
    checked.push(line);
  };

  for (const name of ["bucket", "import"]) await mkdir(join(dir, name), { recursive: true });
  await write("compose.yaml", composeFile(1));
  await write("program", PROGRAM);
  await write("edited", `${PROGRAM}\n`);
  await write("import/status", "200");
  await must("edge on --no-certificates");
  await must("secret create key program");
  await must("config create program program");
  await must("node update --availability pause w1");
  await must("compose up");
  await must("compose stop site");
  await must("volume import shop_data import");
  await check("compose start");
  await must(`bucket set ${join(dir, "bucket")} --recovery-file ../recovery`);

  await write("compose.yaml", composeFile(2));
  await check("compose up");
  await check("compose rollback --data --yes");
  await check("compose rollback 2");
  await check("stack rollback shop 1");
  await must("compose backup");
  await check("compose restore --yes");
  await check("volume restore --yes shop_data");
  await check("compose restart site", { isProven: true });
  await check("service update --env-add MORE=1 shop_site");
  await check("service rollback shop_site");
  await check("secret update key edited");
  await check("config update program edited");
  await check("compose scale worker=2", { isProven: true });
  await check("scale shop_worker=1");
  await check("service scale shop_worker=2");
  await check("service create --name extra --init --update-monitor 500ms busybox sleep 9999");

  await must("node update --availability active w1");
  await check("service rebalance --yes shop_worker");
  await check("node drain --yes --wait w1");
  await must("node update --availability active w1");

  await write("status", "500");
  await must("cp status shop_site:/data/status");
  t.match(await run("volume move --yes shop_data w1"), {
    code: 1,
    stderr: /shop\.test answers with 500\n.*To move it back, run:\n.*volume move w1\/shop_data m1/s,
  });
  checked.push("volume move");
  await m1.exec([
    "docker",
    "run",
    "--rm",
    "-v",
    "shop_data:/data",
    "busybox",
    "rm",
    "/data/status",
  ]);
  await check("volume use m1/shop_data");
  await check("stack deploy --take-over --detach=false -c compose.yaml shop");

  const unchecked = ROWS.filter(({ command }) => !checked.some(line => line.startsWith(command)));
  t.strictSame(
    unchecked.map(({ command }) => command),
    WITH_SSH,
  );
});
