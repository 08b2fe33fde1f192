import { existsSync } from "node:fs";
import { cp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { CACHE } from "../lab/engines.ts";
import { importProgram } from "../lab/programs.ts";
import {
  census,
  disturbances,
  httpGet,
  labUnavailable,
  must,
  startLab,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** The real programs that users of swarm mode have, with the files in `tools/`. They reach only the lab. */

const LONG = { timeoutMs: 600_000 };
/** By folder: the packages of conda-forge. */
const TOOLS = {
  opentofu: "opentofu terraform-provider-docker",
  ansible: "ansible docker-py",
  traefik: "traefik",
} as const;

function unless(tool: keyof typeof TOOLS): { readonly skip: string | false } {
  const install = `needs: micromamba create -p ${CACHE}/${tool} -c conda-forge ${TOOLS[tool]}`;
  return { skip: !existsSync(join(CACHE, tool)) && install };
}

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("tools of swarm users", { skip }, async t => {
  const lab = await startLab(t, "tools", { managers: 1, workers: 1, holdsSocket: true });
  const m1 = lab.host("m1");
  const dir = join(lab.dir, "tools");
  await cp(join(import.meta.dirname, "tools"), dir, { recursive: true });
  const env = ["env", "-C", dir, `HOME=${dir}`, `DOCKER_HOST=unix://${m1.socketPath}`];
  const run = (...command: string[]): Promise<string> => m1.exec([...env, ...command], LONG);
  const untilAnswer = (port: number, text: string): Promise<unknown> =>
    until(`${text} at port ${port}`, async () => {
      const { stdout } = await httpGet(lab, `http://${m1.addr}:${port}/cgi-bin/index.cgi`);
      return stdout.includes(` ${text} `);
    });

  await t.test("OpenTofu", unless("opentofu"), async t => {
    const mirror = `filesystem_mirror { path = "${CACHE}/opentofu/plugins" }`;
    await writeFile(join(dir, ".tofurc"), `provider_installation {\n  ${mirror}\n}\n`);
    const tofu = (...args: string[]): Promise<string> =>
      run("CHECKPOINT_DISABLE=1", `${CACHE}/opentofu/bin/tofu`, ...args, "-no-color");
    t.comment((await tofu("version")).trim());
    await tofu("init");
    // The lab has imported the image, and only a pulled one has a digest of the registry.
    await m1.docker(["rmi", "swarmd/web:1"]);
    for (const release of ["first", "second"]) {
      const counts = release === "first" ? "5 added, 0 changed" : "0 added, 1 changed";
      t.match(await tofu("apply", "-auto-approve", `-var=release=${release}`), counts);
      await untilAnswer(8081, `v${release}`);
      t.match(await tofu("plan", `-var=release=${release}`), "No changes.");
    }
    t.match(await tofu("destroy", "-auto-approve", "-var=release=second"), "5 destroyed");
    for (const kind of ["service", "network", "secret", "config"])
      t.notMatch(await must(m1, kind, "ls"), "tofu_", `no ${kind} is left`);
  });

  await t.test("Ansible", unless("ansible"), async t => {
    const bin = `${CACHE}/ansible/bin`;
    const python = `ansible_python_interpreter=${bin}/python`;
    // It refuses the non-blocking pipes of Node.js.
    const script = `${bin}/ansible-playbook -c local -i localhost, -e ${python} playbook.yaml`;
    const play = (): Promise<string> =>
      run("LC_ALL=C.UTF-8", "sh", "-c", `${script} </dev/null 2>&1 | cat`);
    t.match(await play(), /ok=6 +changed=6 +unreachable=0 +failed=0/);
    await untilRunning(m1, "ansible_web", 2);
    await untilAnswer(8082, "vansible");
    const containers = await census(lab.hosts());
    t.match(await play(), /ok=6 +changed=0 +unreachable=0 +failed=0/);
    t.strictSame(await disturbances(lab, containers), []);
    await must(m1, "service", "rm", "ansible_web");
  });

  await t.test("Traefik and Prometheus", unless("traefik"), async t => {
    for (const name of ["libc", "prometheus"] as const)
      await importProgram(name, [m1], [`${name}:1`]);
    const paths = [`TRAEFIK=${CACHE}/traefik/bin/traefik`, `SOCKET=${m1.socketPath}`];
    const visitSixTimes = [
      ...["curl", "-s", "-m5", "-H", "Host: shop.example.com"],
      `http://${m1.addr}:8080/cgi-bin/index.cgi?[1-6]`,
    ];
    const deploy = async (release: number): Promise<void> => {
      const command = ["swarmd", "stack", "deploy", "--detach=false", "-c", "stack.yaml", "tools"];
      await run(...paths, `RELEASE=${release}`, ...command);
      const tasks = await untilRunning(m1, "tools_web", 2);
      t.equal(new Set(tasks.map(({ NodeID }) => NodeID)).size, 2, "each host has a task");
      await until(`Traefik reaches both tasks of release ${release}`, async () => {
        const { stdout } = await lab.asClient(visitSixTimes);
        const names = stdout.match(new RegExp(`^\\w+(?= v${release} )`, "gm")) ?? [];
        return names.length === 6 && new Set(names).size === 2;
      });
      await until(`Prometheus reads both tasks of release ${release}`, async () => {
        const url = `http://${m1.addr}:9090/api/v1/query?query=release==${release}`;
        const { stdout } = await httpGet(lab, url);
        return tasks.every(({ ID }) => stdout.includes(`"task":"${ID}"`));
      });
    };
    await deploy(1);
    const readers = (await census([m1])).filter(({ name }) => /traefik|prometheus/.test(name));
    t.equal(readers.length, 2);
    await deploy(2);
    await m1.stop();
    await m1.start();
    await deploy(3);
    t.strictSame(await disturbances(lab, readers), [], "they have followed without a restart");
    t.notMatch(await must(m1, "status"), /socket/);
  });
});
