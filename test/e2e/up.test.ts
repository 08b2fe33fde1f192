import { spawn } from "node:child_process";
import { cp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t, { type Test } from "tap";
import { BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN, HETZNER, PUBLIC_NETWORK } from "../lab/bare/providers.ts";
import { writeImages } from "../lab/images.ts";
import { clientAddr } from "../lab/plan.ts";
import { importCommands, prepareProgram } from "../lab/programs.ts";
import { plainEnv, type RunResult } from "../lab/run.ts";
import { AcmeAuthority } from "../support/acme-authority.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { installOnLaptop, interrupt, serversUnavailable } from "../support/servers.ts";
import { testFolder } from "../support/test-labs.ts";

/** Makes clusters of servers that have only ssh, from a laptop. */

/** The first package waits until npm has fetched Node.js. */
const TIMEOUT_MS = 900_000;
const PORT = 8080;
/** `up-odd-hosts.test.ts` has Hetzner's addresses. */
const PROVIDER = process.env["SWARMD_LAB_PROVIDER"] === "hetzner" ? HETZNER : DIGITALOCEAN;

t.setTimeout(NO_TIMEOUT);

async function createHosts(t: Test, name: string, count: number): Promise<BareHosts> {
  const hosts = await BareHosts.create(testFolder(name), PROVIDER);
  t.teardown(() => hosts.down());
  await Promise.all(Array.from({ length: count }, () => hosts.boot()));
  return hosts;
}

t.test(
  "three servers become a site at its own name, from a laptop",
  { skip: serversUnavailable() ?? false },
  async t => {
    const lab = await createHosts(t, "up", 3);
    const program = await installOnLaptop(lab);
    const swarmd = (...args: string[]): Promise<RunResult> =>
      lab.onLaptop([program, ...args], { timeoutMs: TIMEOUT_MS });
    const up = ["up", "--yes", ...lab.hosts.map(({ addr }) => `root@${addr}`)];
    await interrupt(lab.laptopCommand([program, ...up]), /^ +\d+ s .* install swarmd\n/m);
    t.match(await swarmd(...up), { code: 0, stdout: /create the cluster/, stderr: "" });
    const nodes = await swarmd("node", "ls");
    t.equal(nodes.stdout.match(/Ready +Active +(Leader|Reachable)/g)?.length, 3, nodes.stdout);
    const names = lab.hosts.map(({ name }) => name);
    const advertised = async (): Promise<string> =>
      (await swarmd("node", "inspect", "-f", "{{.Status.Addr}}", ...names)).stdout;
    const privateAddrs = lab.hosts.map(({ privateAddr }) => `${privateAddr}\n`).join("");
    t.equal(await advertised(), privateAddrs);

    // One host has the image, and all others get it.
    const images = join(lab.dir, "images.tar");
    await writeImages(images);
    const [first, second] = lab.hosts.map(({ addr }) => `ssh://root@${addr}`);
    const engine = plainEnv({ HOME: "/root", DOCKER_HOST: second ?? "" });
    await lab.onLaptop(["docker", "load", "-q", "-i", images], { env: engine });
    const push = [program, "-H", first ?? "", "image", "push", "swarmd/web:1"];
    t.match(await lab.onLaptop(push, { env: engine }), { code: 0, stdout: "swarmd/web:1\n" });
    const create = ["service", "create", "--name", "shop", "--replicas", "3", "-p", `${PORT}:80`];
    t.match(await swarmd(...create, "swarmd/web:1"), { code: 0 });
    for (const { addr } of lab.hosts) {
      await eventually(
        async () => (await lab.onLaptop(["curl", "-sf", `http://${addr}:${PORT}/`])).code === 0,
        { what: `${addr} answers` },
      );
    }

    const [manager] = lab.hosts;
    const site = "www.example.com";
    const laptop = {
      addr: clientAddr(PUBLIC_NETWORK),
      dir: join(lab.dir, "acme"),
      command: (command: readonly string[]) => lab.laptopCommand(command),
    };
    const authority = await AcmeAuthority.start(laptop, manager?.addr ?? "");
    t.teardown(() => authority.stop());
    const entry = `echo '${manager?.addr} ${site}' >>/etc/hosts`;
    for (const host of lab.hosts) await host.sh(entry);
    const untilTrusted = async ({ issuingRoot }: AcmeAuthority): Promise<void> => {
      for (const { addr } of lab.hosts) {
        const curl = ["curl", "-sf", "--cacert", issuingRoot, "--resolve", `${site}:443:${addr}`];
        await eventually(
          async () => (await lab.onLaptop([...curl, `https://${site}/`])).code === 0,
          {
            what: `${addr} answers at https://${site}`,
          },
        );
      }
    };
    t.match(await swarmd("edge", "on", ...authority.flags), { code: 0, stderr: "" });

    // The Engine of one host serves as the laptop's Docker.
    const project = join(lab.dir, "store");
    await cp("examples/shop", project, { recursive: true });
    const oneLabel = `services: {web: {labels: {swarmd.host: ${site}}}}`;
    await writeFile(join(project, "compose.override.yaml"), oneLabel);
    const options = { env: { ...engine, PORT: String(PORT + 1) }, timeoutMs: TIMEOUT_MS };
    for (const args of importCommands("postgres", await prepareProgram("postgres"), "postgres:15"))
      await lab.onLaptop(["docker", ...args], options);
    const compose = (...args: string[]): Promise<RunResult> =>
      lab.onLaptop(["env", "-C", project, program, "-H", first ?? "", "compose", ...args], options);
    t.match(await compose("up"), { code: 0, stdout: `web: https://${site}` });
    await untilTrusted(authority);
    t.match(await compose("down", "-v"), { code: 0 });

    const label = ["--label", `swarmd.host=${site}`];
    const web = ["service", "create", "--name", "web", "--replicas", "3", ...label, "swarmd/web:1"];
    t.match(await swarmd(...web), { code: 0 });
    await untilTrusted(authority);
    // The certificate of the first authority is replaced, as one of a staging authority is.
    const caddy = await AcmeAuthority.startCaddy(laptop, site, manager?.addr ?? "");
    t.teardown(() => caddy.stop());
    t.match(await swarmd("edge", "on", ...caddy.flags), { code: 0, stderr: "" });
    await untilTrusted(caddy);
    t.match(await swarmd("ps"), { code: 0, stdout: /web\.3/ });
    const listed = await lab.onLaptop(["docker", "--context", "swarmd", "service", "ls"]);
    t.match(listed, { code: 0, stdout: /web +replicated +3\/3/ });

    const again = await swarmd(...up);
    t.equal(again.stdout.match(/nothing to do\n/g)?.length, 3, again.stdout);

    const [, heir, last] = lab.hosts;
    if (manager === undefined || heir === undefined || last === undefined)
      throw new Error("no hosts");
    const contextHosts = async (): Promise<string[]> => {
      const { stdout } = await lab.onLaptop(["sh", "-c", "cat .docker/contexts/meta/*/meta.json"]);
      return [...stdout.matchAll(/"ssh:\/\/root@([\d.]+)\/[^"]*swarmd\.sock/g)]
        .map(([, addr = ""]) => addr)
        .sort();
    };

    await t.test(
      "all servers reboot, and a service with two replicas answers meanwhile",
      async t => {
        await swarmd("scale", "shop=2");
        const volume = ["--mount", "source=cart,target=/data"];
        await swarmd("service", "create", "--name", "cart", ...volume, "swarmd/web:1");
        await swarmd("exec", "cart.1", "touch", "/data/item");
        t.match(await swarmd("host", "reboot", "--all", "--if-needed"), {
          code: 0,
          stdout: /^No host needs/,
        });
        const leader = /(\S+) +Ready +Active +Leader/.exec(
          (await swarmd("node", "ls")).stdout,
        )?.[1];
        let output = "";
        const [name = "", ...args] = lab.laptopCommand([program, "host", "reboot", "--all"]);
        const child = spawn(name, args, {
          env: plainEnv({ HOME: "/root" }),
          stdio: ["ignore", "pipe", "inherit"],
        });
        child.stdout.on("data", (chunk: Buffer) => {
          output += chunk.toString();
        });
        const booted: string[] = [];
        const statuses: string[] = [];
        await eventually(
          async () => {
            booted.push(...(await lab.bootAgain()));
            // As a load balancer would, the client leaves out the host whose turn it is.
            const last = output.trim().split("\n").at(-1) ?? "";
            const target = lab.hosts.find(host => !last.startsWith(`${host.name}:`));
            const curl = ["curl", "-s", "-m", "10", "-o", "/dev/null", "-w", "%{http_code}\\n"];
            const urls = ["-H", "Connection: close", `http://${target?.addr}:${PORT}/?[1-5]`];
            statuses.push(
              ...((await lab.onLaptop([...curl, ...urls])).stdout.match(/^\d{3}$/gm) ?? ["none"]),
            );
            return child.exitCode !== null;
          },
          { what: "the end of the reboots", timeoutMs: TIMEOUT_MS, everyMs: 200 },
        );
        t.equal(child.exitCode, 0, output);
        t.strictSame([...booted].sort(), names);
        t.equal(booted.at(-1), leader);
        t.strictSame(
          statuses.filter(status => status !== "200"),
          [],
          `${statuses.length} requests`,
        );
        t.match(
          await swarmd("exec", "cart.1", "ls", "/data/item"),
          { code: 0 },
          "it has waited for its data",
        );
        t.notMatch(
          (await swarmd("node", "inspect", ...names)).stdout,
          /swarmd\.reboot|"(drain|pause)"/,
        );
        await swarmd("service", "update", "-d", "--label-add", "swarmd.data=disposable", "cart");
        await swarmd("service", "rm", "cart");
        for (const host of lab.hosts) await host.sh(`${entry}; docker volume rm -f cart || :`);
      },
    );

    await t.test(
      "a new laptop learns all managers, and opens their ports for colleagues",
      async t => {
        await lab.onLaptop(["rm", "-r", ".docker"]);
        t.match((await swarmd("ps")).stderr, /This machine is not connected to a cluster/);
        // Another program has the port of this forwarding: the authority.
        const taken = `0.0.0.0:${new URL(authority.directory).port}`;
        await lab.writeSshConfig(
          `LocalForward ${taken} 127.0.0.1:5432\nExitOnForwardFailure yes\n` +
            "ControlMaster auto\nControlPath ~/.ssh/%C\nControlPersist 5\n",
        );
        const opened = await swarmd(
          "up",
          "--yes",
          "--api-addr",
          "0.0.0.0:2376",
          `root@${manager.addr}`,
        );
        t.match(opened, { code: 0, stderr: "" }, opened.stdout);
        t.strictSame(await contextHosts(), [manager.addr, heir.addr, last.addr]);
        t.match(await swarmd("access", "add", "ann", "--role", "view"), { code: 0 });
        for (const { addr } of lab.hosts) {
          const ping = ["curl", "-sk", `https://${addr}:2376/_ping`];
          await eventually(
            async () => /requires a client certificate/.test((await lab.onLaptop(ping)).stdout),
            {
              what: `${addr} answers colleagues`,
            },
          );
        }
      },
    );

    await t.test("managers are removed, one of them through a jump host", async t => {
      const route = `swarmd.ssh=root@${manager.privateAddr} via root@${heir.addr}`;
      await swarmd("node", "update", "--label-add", route, manager.name);
      await manager.sh(
        "docker volume create notes; touch /var/lib/docker/volumes/notes/_data/page",
      );
      const kept = ["--label", "swarmd.data=keep", "--mount", "source=notes,target=/data"];
      await swarmd("service", "create", "--name", "notes", ...kept, "swarmd/web:1");
      t.match(await swarmd("host", "rm", manager.name), { code: 1, stderr: /has volume notes/ });
      t.match(await swarmd("host", "rm", "--move-data", manager.name), {
        code: 0,
        stdout: /has left the cluster/,
        stderr: /cannot lose a manager now: it has 2, and needs 3. Add a host/,
      });
      t.strictSame(await contextHosts(), [heir.addr, last.addr]);
      await eventually(
        async () => (await swarmd("exec", "notes.1", "ls", "/data/page")).code === 0,
        {
          what: "the service runs on another host, with its data",
        },
      );
      await swarmd("service", "rm", "notes");
      t.match(await swarmd("node", "demote", heir.name), { code: 0 });
      // As in swarm mode, the command ends before the node has changed its role.
      await eventually(async () => (await heir.sh("swarmd info")).includes("Is Manager: false"), {
        what: "the demoted host is a worker",
      });
      t.match(await swarmd("host", "rm", last.name), {
        code: 1,
        stderr: /only manager: add --promote/,
      });
      // The volume of the removed service may have moved to this host.
      const replaced = await swarmd("host", "rm", "--promote", "--yes", last.name);
      t.match(replaced, { code: 0, stdout: /is a manager now.*has left the cluster/s });
      t.strictSame(await contextHosts(), [heir.addr]);
    });

    await t.test("a cluster that grows one host at a time gets three managers", async t => {
      // swarmd's socket is reached without the `docker` command, too.
      await last.sh("mv /usr/bin/docker /usr/bin/docker.away");
      const second = await swarmd("up", "--yes", `root@${last.addr}`);
      t.match(second, { code: 0, stdout: /join as worker/, stderr: "" });
      const third = await swarmd("up", "--yes", `root@${manager.addr}`);
      const promotion = new RegExp(
        `^${last.name} +\\(not listed\\) +become a manager, open 0.0`,
        "m",
      );
      t.match(third, { code: 0, stdout: promotion, stderr: "" });
      const { stdout } = await swarmd("node", "ls");
      t.equal(stdout.match(/Ready +Active +(Leader|Reachable)/g)?.length, 3, stdout);
      t.equal(await advertised(), privateAddrs);
      t.strictSame(await contextHosts(), [manager.addr, heir.addr, last.addr]);
      const format = ["-f", "{{.Endpoints.docker.Host}}"];
      const used = await lab.onLaptop(["docker", "context", "inspect", ...format, "swarmd"]);
      t.match(used.stdout, `@${heir.addr}/`, "commands go to the same manager as before");
    });

    await t.test("a host that is gone is removed", async t => {
      await last.sh("systemctl stop swarmd ssh");
      await eventually(async () => /Down/.test((await swarmd("node", "ls")).stdout), {
        what: "its node is down",
      });
      t.match(await swarmd("host", "rm", last.name), { code: 1, stderr: /host rm --force/ });
      t.match(await swarmd("host", "rm", "--force", heir.name), { code: 1, stderr: /no quorum/ });
      t.notMatch((await swarmd("node", "ls")).stdout, /Drain/);
      t.match(await swarmd("host", "rm", "--force", last.name), { code: 0, stdout: /is removed/ });
      t.strictSame(await contextHosts(), [manager.addr, heir.addr]);
    });
  },
);
