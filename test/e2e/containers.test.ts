import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { dirname, join } from "node:path";
import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { run } from "../lab/run.ts";
import {
  followersOf,
  labUnavailable,
  leaderOf,
  must,
  startLab,
  swarmd,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { testFolder } from "../support/test-labs.ts";

/**
 * Tests access from a manager to containers on a worker: terminals, files and ports, and their end.
 */

const FILE_MIB = 32;
const PORT = 18080;
const REQUESTS = 40;
const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

/** A running command on a host with a real terminal. */
class Terminal {
  output = "";
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<unknown[]>;

  constructor(host: LabHost, command: string) {
    const [program = "", ...args] = host.execCommand(["script", "-qefc", command, "/dev/null"]);
    this.#child = spawn(program, args, { env: host.loginEnv(), detached: true });
    this.#child.stdout.setEncoding("utf8").on("data", (text: string) => {
      this.output += text;
    });
    this.#ended = once(this.#child, "exit");
  }

  type(line: string): void {
    this.#child.stdin.write(`${line}\n`);
  }

  async shows(text: string): Promise<void> {
    await until(`"${text}" on the terminal`, () => this.output.includes(text));
  }

  async exitCode(): Promise<unknown> {
    const [code] = await this.#ended;
    return code;
  }

  /** Ends the whole process group, because `nsenter` and `script` do not pass signals on. */
  kill(): void {
    if (this.#child.pid !== undefined && this.#child.exitCode === null) {
      process.kill(-this.#child.pid, "SIGKILL");
    }
  }
}

t.test("containers on a worker, reached from a manager", { skip }, async t => {
  const lab = await startLab(t, "containers", { managers: 3, workers: 1 });
  const worker = lab.host("w1");
  const leader = await leaderOf(lab);
  const [asked] = await followersOf(lab);
  if (asked === undefined) throw new Error("three managers have followers");
  const onWorker = ["--constraint", `node.hostname==${worker.name}`];
  await must(asked, "service", "create", "-d", "--name", "web", ...onWorker, "swarmd/web:1");
  await untilRunning(asked, "web", 1);

  await t.test("copied files arrive unchanged", async t => {
    const file = testFolder("file");
    await run(["dd", "if=/dev/urandom", `of=${file}`, "bs=1M", `count=${FILE_MIB}`]);
    await must(asked, "cp", file, "web.1:/tmp/file");
    const back = `${file}.back`;
    await must(asked, "cp", "web.1:/tmp/file", back);
    t.equal((await run(["cmp", file, back])).code, 0);
  });

  await t.test("a port answers many clients at once", async t => {
    const forward = new Terminal(asked, `swarmd forward web.1 ${PORT}:80`);
    t.teardown(() => forward.kill());
    await forward.shows(String(PORT));
    const url = `http://127.0.0.1:${PORT}/cgi-bin/index.cgi?[1-${REQUESTS}]`;
    const { stdout } = await asked.tryExec(["curl", "-sS", "--fail", "--no-keepalive", "-Z", url]);
    t.equal(stdout.match(/ v1 /g)?.length, REQUESTS, forward.output);
  });

  const allHosts = ["docker", "-H", `unix://${join(dirname(asked.socketPath), "cluster.sock")}`];
  const listed = async (...flags: string[]): Promise<string[]> => {
    const format = '{{.Label "swarmd.node"}} {{.Names}} {{.State}}';
    const output = await asked.exec([...allHosts, "ps", "--format", format, ...flags]);
    return output.split("\n").flatMap(line => line.replace(/\.\w{25}/, "") || []);
  };

  await t.test("the cluster socket shows the tasks of all hosts", async t => {
    const here = ["--constraint", `node.hostname==${asked.name}`];
    await must(asked, "service", "create", "-d", "--name", "app", ...here, "swarmd/app:1");
    await untilRunning(asked, "app", 1);
    await worker.exec(["docker", "create", "--name", "standalone", "swarmd/app:1"]);
    const [app, web] = [`${asked.name} app.1 running`, "w1 web.1 running"];
    t.strictSame(await listed("--all"), [app, web]);
    for (const filter of ["name=web", "node=w1", "label=com.docker.swarm.service.name=web"]) {
      t.strictSame(await listed("--filter", filter), [web], filter);
    }
    t.strictSame(await listed("--filter", "status=exited"), []);
    t.strictSame(await listed("--latest"), [app]);
    const webId = (await asked.exec([...allHosts, "ps", "-q", "--filter", "name=web"])).trim();
    t.strictSame(await listed("--filter", `since=${webId}`), [app]);
    t.match(
      (await asked.tryExec([...allHosts, "ps", "-f", "colour=red"])).stderr,
      /invalid filter/i,
    );
    const stats = [...allHosts, "stats", "--no-stream", "--format", "{{.Name}} {{.PIDs}}"];
    t.match(await asked.exec(stats), /^web\.1\.\w+ [1-9]/m);
    t.equal((await asked.exec([...allHosts, "info", "-f", "{{.ContainersRunning}}"])).trim(), "2");
    t.match((await asked.tryExec([...allHosts, "run", "busybox"])).stderr, /use `swarmd run`/);
    t.match((await asked.tryExec([...allHosts, "kill", webId])).stderr, /with `docker service`/);
    const first = await asked.exec(["docker", "-H", `unix://${asked.socketPath}`, "ps"]);
    t.notMatch(first, /web\.1/, "the first socket shows its own host");
  });

  await t.test("a container runs once on another node", async t => {
    const script = "tr a-z A-Z; exit 7";
    const piped = await swarmd(asked, ["run", "-i", ...onWorker, "busybox", "sh", "-c", script], {
      input: "hello\n",
    });
    t.match(piped, { code: 7, stdout: /^HELLO\n$/ });
    const refused = await swarmd(asked, ["run", "--network", "nowhere", "busybox"]);
    t.match(refused, { code: 125, stderr: /nowhere/ });
    const shell = new Terminal(asked, `swarmd run -t ${onWorker.join(" ")} busybox tty`);
    t.teardown(() => shell.kill());
    t.equal(await shell.exitCode(), 0);
    t.match(shell.output, "/dev/pts/");
    t.notMatch(await must(asked, "service", "ls"), "run-");
  });

  await t.test("a shell survives the leader, and ends with its node", async t => {
    const shell = new Terminal(asked, "swarmd exec -it web.1 sh");
    t.teardown(() => shell.kill());
    shell.type("test -t 0 && echo terminal-$((20 + 3))");
    await shell.shows("terminal-23");
    await leader.kill();
    await leaderOf(lab);
    shell.type("echo after-$((20 + 4))");
    await shell.shows("after-24");
    await leader.start();
    const job = new Terminal(
      asked,
      `swarmd run ${onWorker.join(" ")} busybox sh -c 'id; sleep 1d'`,
    );
    t.teardown(() => job.kill());
    await job.shows("uid=0");
    await worker.poweroff();
    t.not(await shell.exitCode(), 0);
    t.match(shell.output, /lost the connection to the container: .*cannot reach node w1/);
    t.strictSame(await listed("--filter", "name=web"), ["w1 w1 unknown"], "a silent host is named");
    t.not(await job.exitCode(), 0, "a one-off job does not wait for the host");
  });
});
