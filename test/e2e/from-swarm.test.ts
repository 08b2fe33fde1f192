import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import t from "tap";
import { type BareHost, BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN } from "../lab/bare/providers.ts";
import { programsUnavailable } from "../lab/programs.ts";
import { plainEnv, type RunResult } from "../lab/run.ts";
import { DockerSwarm } from "../support/docker-swarm.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { exactly } from "../support/exactly.ts";
import { installOnLaptop, serversUnavailable } from "../support/servers.ts";
import { DEPLOY, logIn, openShop, SECRETS, SHOP_REPLICAS } from "../support/swarm-shop.ts";
import { testFolder } from "../support/test-labs.ts";

/** A real swarm of three managers and a worker is taken over, given back, and taken over for good. */

const WAIT = { timeoutMs: 900_000, everyMs: 500 };
const SOON = { timeoutMs: 120_000, everyMs: 500 };
const SWARMD = ["-H", "unix:///run/swarmd/swarmd.sock"];
const TEMPLATE = "for {{.Service.Name}}";

const skip = serversUnavailable() ?? programsUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("a running swarm is taken over", { skip, bail: true }, async t => {
  const lab = await BareHosts.create(testFolder("from-swarm"), DIGITALOCEAN);
  t.teardown(() => lab.down());
  const [program] = await Promise.all([
    installOnLaptop(lab),
    lab.boot(),
    lab.boot(),
    lab.boot(),
    lab.boot(),
  ]);
  const swarm = await DockerSwarm.form(lab, 3, process.env["SWARMD_LAB_ENGINE"]);
  await openShop(lab, swarm);
  const [first, second, drained, worker] = lab.hosts as [BareHost, BareHost, BareHost, BareHost];
  const active = [first, second, worker];

  const swarmd = (...args: string[]): Promise<RunResult> => lab.onLaptop([program, ...args], WAIT);
  const up = [
    "up",
    "--from-swarm",
    "--package",
    join(lab.dir, "packages"),
    ...lab.hosts.map(({ addr }) => `root@${addr}`),
  ];
  const decided = [
    ...up,
    "--socket",
    "swarmd",
    "--secret",
    "greeting=greeting",
    "--allow-empty",
    "cache",
  ];
  const docker = (...args: string[]): Promise<string> => swarm.docker(...SWARMD, ...args);
  const succeeds = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await swarmd(...args);
    if (code === 0) return stdout;
    throw new Error(`swarmd ${args.join(" ")}: ${stdout}${stderr}`);
  };

  /** Starts the command, so that the test can act when it has printed something. */
  const start = (command: readonly string[]) => {
    const [name = "", ...args] = lab.laptopCommand(command);
    const child = spawn(name, args, { env: plainEnv({ HOME: "/root" }), detached: true });
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", chunk => {
        output += chunk;
      });
    }
    const ended = once(child, "close").then(([code]) => ({ code, output }));
    const says = async (text: RegExp): Promise<void> => {
      const isOver = () => text.test(output) || child.exitCode !== null;
      await eventually(isOver, { what: String(text), ...WAIT, everyMs: 10 });
      if (!text.test(output)) throw new Error(`the command has ended before ${text}: ${output}`);
    };
    const kill = async (): Promise<void> => {
      process.kill(-(child.pid ?? 0), "SIGKILL");
      await ended;
      const isFree = (host: BareHost) => host.exec(["flock", "/run/lock/swarmd-up", "true"], SOON);
      await Promise.all(lab.hosts.map(isFree));
    };
    return { child, ended, says, kill };
  };
  const killAt = async (text: RegExp, ...args: string[]): Promise<void> => {
    const run = start([program, ...args, "--yes"]);
    await run.says(text);
    await run.kill();
  };

  /** Without the container that protects volumes from prunes, which starts at a moment of its own. */
  const containers = async (host: BareHost, ...filters: string[]): Promise<string[]> => {
    const args = filters.flatMap(filter => ["-f", filter]);
    const lines = await host.exec(["docker", "ps", "--format", "{{.ID}} {{.Names}}", ...args]);
    return [...(lines.match(/^\w+(?= (?!swarmd-keeps-volumes-))/gm) ?? [])].sort();
  };
  const allContainers = (...filters: string[]) =>
    Promise.all(lab.hosts.map(host => containers(host, ...filters)));
  const inTask = async (service: string, script: string): Promise<string> => {
    const found = await allContainers(`name=^${service}\\.`);
    const at = found.findIndex(ids => ids.length > 0);
    return (lab.hosts[at] ?? first).exec([
      "docker",
      "exec",
      found[at]?.[0] ?? service,
      "sh",
      "-c",
      script,
    ]);
  };
  const sql = (text: string): Promise<string> =>
    eventually(
      () => inTask("shop_db", `PGPASSWORD=example psql -h 127.0.0.1 -U postgres -Atc "${text}"`),
      { what: text, ...SOON },
    );
  const get = (url: string): Promise<string> =>
    eventually(async () => (await lab.onLaptop(["curl", "-sfm", "5", url])).stdout, {
      what: url,
      ...SOON,
    }).catch(async (error: unknown) => {
      const state = "docker ps -a; iptables-save; nft list tables; journalctl -u docker -n 40";
      t.comment((await onHosts(`hostname -I; ${state}`)).join("\n"));
      throw error;
    });
  const onHosts = (script: string) =>
    Promise.all(lab.hosts.map(host => host.sh(`{ ${script}; } 2>/dev/null || :`)));
  const volumes = "/var/lib/docker/volumes";

  /** What must be the same on both sides. */
  const objects = async (side: readonly string[]) => {
    const lines = async (...args: string[]) =>
      (await swarm.docker(...side, ...args)).trim().split(/ *\n/).sort();
    const format = (text: string) => ["--format", text];
    const inspect = async (kind: string, text: string, ...filters: string[]) =>
      lines(kind, "inspect", ...format(text), ...(await lines(kind, "ls", "-q", ...filters)));
    const task =
      "{{with .Spec.TaskTemplate}}{{.ContainerSpec.Env}} {{with .Placement}}{{.Constraints}}{{end}}{{end}}";
    const network =
      "{{.Id}} {{.Name}} {{.Attachable}} {{(index .IPAM.Config 0).Subnet}} {{range .Labels}}{{.}}{{end}}";
    return {
      cluster: await lines("info", ...format("{{.Swarm.Cluster.ID}}")),
      nodes: await inspect(
        "node",
        '{{.Description.Hostname}} {{.Spec.Role}} {{.Spec.Availability}} {{index .Spec.Labels "disk"}}',
      ),
      stacks: await lines("stack", "ls", ...format("{{.Name}} {{.Services}}")),
      replicas: await lines(
        "service",
        "ls",
        ...format("{{.ID}} {{.Name}} {{.Replicas}} {{.Image}} {{.Ports}}"),
      ),
      services: (await inspect("service", `{{.Spec.Name}} {{.Spec.Labels}} ${task}`)).map(line =>
        line.replace(/[ []+\]?$/, ""),
      ),
      networks: await inspect("network", network, "-f", "scope=swarm"),
      secrets: await inspect("secret", "{{.ID}} {{.Spec.Name}} {{.Spec.Labels}}"),
      configs: await inspect("config", "{{.ID}} {{.Spec.Name}} {{.Spec.Data}}"),
    };
  };

  let [rows, starts] = [0, 1];
  /** The data is whole on this side, and nothing has run twice or at the same time. */
  const checkData = async (when: string): Promise<void> => {
    t.equal(await sql("select count(*) from orders"), `${rows}\n`, `${when}: all rows are there`);
    await sql("insert into orders values (1)");
    rows += 1;
    const logs = await onHosts(`cat ${volumes}/shop_notes/_data/log`);
    t.match(
      logs.filter(Boolean),
      exactly([/^start\n(stop\nstart\n)*$/]),
      `${when}: one writer, on one host`,
    );
    t.equal(logs.filter(Boolean).length, 1);
    t.ok((logs.join("").match(/start/g)?.length ?? 0) >= starts, `${when}: it has started again`);
    starts += 1;
    const shards = await onHosts(`ls -d ${volumes}/shard-*`);
    t.equal(shards.join("").match(/shard-/g)?.length, 2, `${when}: each slot has one volume`);
    t.equal((await onHosts("cat /srv/migrate /srv/once")).join(""), "ran\nran\n");
    t.equal(await get(`http://${worker.addr}:8080/page`), "a config\n");
    t.equal(await swarm.docker("exec", "tool", "cat", "/own", "/kept/own"), "layer\nvolume\n");
    const ask = () => inTask("shop_web", "timeout 5 wget -qO- http://helper/cgi-bin/index.cgi");
    t.match(
      await eventually(ask, { what: "the alias answers", ...SOON }),
      /v1/,
      `${when}: the alias works`,
    );
  };

  await sql("create table orders (n int)");
  const notes =
    active[
      (await Promise.all(active.map(one => containers(one, "name=shop_notes")))).findIndex(
        ids => ids.length,
      )
    ];
  for (const host of active.filter(one => one !== notes)) {
    await host.exec([
      "docker",
      "run",
      "--rm",
      "-v",
      "shop_notes:/data",
      "busybox",
      "touch",
      "/data/stale",
    ]);
  }
  await first.sh(`printf '${TEMPLATE}' | docker secret create --template-driver golang greeting -`);
  // The drain uses up its only attempt.
  const limited = ["--restart-max-attempts", "1", "--constraint", "node.role==worker"];
  const cache = [
    "--name",
    "cache",
    "--secret",
    "greeting",
    "--mount",
    "target=/cache",
    "--no-resolve-image",
  ];
  await swarm.docker(
    "service",
    "create",
    "-d",
    ...cache,
    ...limited,
    "busybox",
    "sh",
    "-c",
    "echo x >/cache/x; exec app",
  );
  await swarm.untilReplicas({ cache: "1/1" });
  await writeFile(join(lab.home, "greeting"), TEMPLATE);
  await checkData("at first");

  // The plan.
  const plan = await swarmd(...up.slice(0, -1), "--dry-run");
  t.match(plan, { code: 1, stdout: new RegExp(`node ${worker.name} .* is not listed`) });
  const refused = await swarmd(...up, "--yes");
  t.equal(refused.code, 1);
  for (const line of [
    new RegExp(`shop_notes +${notes?.name} +shop_notes`),
    /web:1 cannot be pulled from .*: credentials are missing/,
    /port 2378\/tcp/,
    /To resolve first:\n- secret greeting is a template/,
    /service cache has data in an anonymous volume/,
    /docker.sock is mounted by agent.*\n.*--socket swarmd/,
  ]) {
    t.match(refused.stdout, line);
  }
  await logIn(swarm);
  t.notMatch(await succeeds(...decided, "--dry-run"), /web:1 cannot be pulled/);
  t.strictSame(await onHosts("command -v swarmd"), ["", "", "", ""], "nothing was installed");

  // Form and copy.
  const before = await allContainers();
  await killAt(/join as manager/, ...decided);
  const copying = start([program, ...decided, "--yes"]);
  const readers = () => swarm.docker("service", "ls", "-q", "-f", "name=swarmd-secret-reader");
  await eventually(readers, { what: "the reader is created", ...WAIT, everyMs: 10 });
  await copying.kill();
  await eventually(async () => (await readers()) === "", {
    what: "the reader is removed",
    ...SOON,
  });

  // The switch, at a terminal. Somebody changes a service while the command asks.
  const asking = start(["script", "-qec", [program, ...decided].join(" "), "/dev/null"]);
  await asking.says(/Switch now\?/);
  t.strictSame(await allContainers(), before, "no container has stopped so far");
  t.equal(await get(`http://${worker.addr}:8080/page`), "a config\n", "and the old port answers");
  t.equal(await docker("service", "ls", "-q"), "", "because no service has taken a port");
  await swarm.docker("service", "update", "-d", "--label-add", "late=yes", "cache");
  const original = await objects([]);
  asking.child.stdin.write("y\n");
  await asking.says(/has changed meanwhile[\s\S]*Switch now\?/);
  asking.child.stdin.write("y\n");
  await asking.says(/stop the tasks of the swarm/);
  const ownSessions = "pkill -f '^sshd: root'";
  await (notes ?? first).sh(ownSessions);
  t.match(await asking.ended, {
    code: 1,
    output: /Run the command again to continue, or add --back/,
  });
  t.strictSame(
    (await allContainers("label=swarmd.cluster.id")).flat(),
    [],
    "nothing starts while a host is silent",
  );
  t.match(await swarmd("status"), {
    code: 1,
    stdout: /The switch from the Docker swarm is not complete/,
  });
  await killAt(/start the tasks of swarmd/, ...up);
  await killAt(/move container tool/, ...up);
  t.match(await succeeds(...up, "--yes"), /swarmd runs the services now/);
  t.strictSame(await objects(SWARMD), original, "swarmd has the same objects");
  await checkData("after the switch");
  t.match(await succeeds(...up, "--yes"), /swarmd runs the services already/);
  t.match(
    await get(`http://${drained.addr}:8081/cgi-bin/index.cgi`),
    /v1/,
    "the routing mesh answers",
  );
  const neighbours =
    "for a in $(nslookup -type=a tasks.mesh | sed -n 's/^Address: //p'); do timeout 5 wget -qO- $a/cgi-bin/index.cgi; done";
  t.match(
    await eventually(() => inTask("shop_mesh", neighbours), { what: "vault", ...SOON }),
    /v1.*\n.*v1/,
  );
  t.equal(await inTask("cache", "cat /run/secrets/greeting"), "for cache");
  t.match(await swarmd("status"), { code: 0, stdout: /The old Docker swarm still waits/ });
  t.match(await swarmd("volume", "ls", "--all"), {
    stdout: new RegExp(`shop_notes +${notes?.name} `),
  });

  const names = Object.keys(SECRETS).map(name => (name === "token" ? "shop_token" : name));
  const sums = [
    "--name",
    "sums",
    "--mode",
    "replicated-job",
    ...names.flatMap(name => ["--secret", name]),
  ];
  await docker(
    "service",
    "create",
    "-q",
    ...sums,
    "busybox",
    "sha256sum",
    ...names.map(name => `/run/secrets/${name}`),
  );
  const hashes = Object.values(SECRETS).map(value =>
    createHash("sha256").update(value).digest("hex"),
  );
  t.strictSame(
    (await docker("service", "logs", "--raw", "sums")).match(/^\w{64}/gm),
    hashes,
    "the secrets are whole",
  );
  await docker("service", "rm", "sums");
  const trace = SECRETS.large.subarray(0, 30).toString("base64");
  const found = await onHosts(
    `grep -rlF '${trace}' /var/lib/swarmd /var/log /tmp /root; journalctl | grep -F '${trace}'`,
  );
  t.strictSame(found, ["", "", "", ""], "and in no file or log");

  const running = await allContainers();
  await docker(...DEPLOY);
  const unchanged = await docker("stack", "ps", "-q", "-f", "desired-state=running", "shop");
  t.equal(unchanged.trim().split("\n").length, 7);
  t.strictSame(await allContainers(), running, "the old stack file restarts nothing");
  t.notMatch(
    await docker("service", "inspect", "-f", "{{.UpdateStatus}}", ...Object.keys(SHOP_REPLICAS)),
    /updating/,
  );

  // The way back, with a label that only swarmd has so far. Without it, the reboot below may move a task.
  for (const name of ["shop_db", "shop_notes", "shop_shards"])
    await docker("service", "update", "-d", "--label-add", "swarmd.data=keep", name);
  const kept = await objects(SWARMD);
  t.strictNotSame(kept.services, original.services);
  await killAt(/stop the tasks of swarmd/, ...up, "--back");
  t.match(await swarmd(...up, "--yes"), { code: 1, stderr: /add --back/ });
  await killAt(/start the tasks of the swarm/, ...up, "--back");
  await killAt(/move container tool/, ...up, "--back");
  t.match(await succeeds(...up, "--back", "--yes"), /The swarm runs the services again/);
  await swarm.untilReplicas(SHOP_REPLICAS);
  // Swarm mode may count a task too many for a moment, such as 3/2.
  const isSettled = async () => isDeepStrictEqual((await objects([])).replicas, kept.replicas);
  await eventually(isSettled, { what: "the swarm has its replicas", ...SOON });
  t.strictSame(await objects([]), kept, "the swarm is as it was, and has the label");
  await checkData("after the return");

  // The second switch, a reboot, and the end.
  await succeeds(...decided, "--yes");
  t.strictSame(await objects(SWARMD), kept, "swarmd has the same objects again");
  await checkData("after the second switch");
  await swarm.docker("service", "update", "-d", "--env-add", "LATE=1", "cache");
  const warned = async () =>
    /Somebody has deployed to the old Docker swarm/.test((await swarmd("status")).stdout);
  await eventually(warned, { what: "status warns", ...SOON });
  await first.try(["systemctl", "poweroff"]);
  await eventually(async () => (await lab.bootAgain()).length > 0, {
    what: "the host is off",
    ...SOON,
  });
  const isWhole = async () =>
    isDeepStrictEqual((await objects(SWARMD)).replicas, original.replicas);
  await eventually(isWhole, { what: "all services run after the reboot", ...SOON });
  const ofTasks = await allContainers("label=com.docker.swarm.task.id");
  t.strictSame(
    ofTasks,
    await allContainers("label=com.docker.swarm.task.id", "label=swarmd.cluster.id"),
    "no old task starts",
  );
  await eventually(
    () => swarm.docker("exec", "tool", "timeout", "5", "wget", "-qO-", "http://web/page"),
    { what: "tool", ...SOON },
  );

  const last = await allContainers();
  await killAt(new RegExp(`${second.addr} +leave swarm mode`), ...up, "--finish");
  t.match(await succeeds(...up, "--finish", "--yes"), /The swarm has ended/);
  t.strictSame(
    await onHosts("docker info -f '{{.Swarm.LocalNodeState}}'"),
    Array(4).fill("inactive\n"),
  );
  t.strictSame(await allContainers(), last, "the same containers run");
  t.strictSame(await objects(SWARMD), kept);
  starts = 0;
  await checkData("at the end");
  t.match(await get(`http://${first.addr}:30000/cgi-bin/index.cgi`), /v1/);
  t.notMatch((await swarmd("status")).stdout, /swarm\b/);
  t.match(await swarmd(...up, "--back", "--yes"), { code: 1, stderr: /no swarm waits/ });

  // The credentials came along.
  const move = [
    "--constraint-rm",
    (
      await docker(
        "service",
        "inspect",
        "-f",
        "{{index .Spec.TaskTemplate.Placement.Constraints 0}}",
        "shop_web",
      )
    ).trim(),
  ];
  await docker(
    "service",
    "update",
    "-d",
    ...move,
    "--constraint-add",
    `node.hostname==${second.name}`,
    "shop_web",
  );
  t.equal(
    await get(`http://${second.addr}:8080/page`),
    "a config\n",
    "another host pulls the private image",
  );
});
