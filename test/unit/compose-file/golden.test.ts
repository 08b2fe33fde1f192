import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import t from "tap";
import { addStackFileCommands } from "../../../cli/commands/stack-deploy.ts";
import { STACK_CASES, type StackCase } from "../../golden/stack/cases.ts";
import { canCompare, compareWithDocker } from "../../golden/stack/compare.ts";
import {
  goldenName,
  outcomeOf,
  requestsOf,
  type StackOutcome,
} from "../../golden/stack/outcome.ts";
import { runProgram } from "../../support/cli-rig.ts";
import { RecordingSwarm } from "../../support/recording-swarm.ts";

/**
 * `swarmd stack` must do the same as `docker stack` with a compose file: the same requests, texts
 * and merged file. Docker's results are recorded (test/golden/stack/record.ts).
 */
const files = fileURLToPath(new URL("../../golden/stack/files", import.meta.url));
const goldens = fileURLToPath(new URL("../../golden/stack/goldens", import.meta.url));
/**
 * Texts of swarmd alone: the finished steps of a failed deployment, keys that docker ignores
 * silently, and the compose files that it looks for.
 */
const OWN_LINES =
  /^(The stack is partly deployed\.|The variable \S+ is not set|The content of (?:secret|config) |This directory has no |Ignoring options that have no effect in a stack:|service \S+: ignoring |A stack does not |empty variables get |a network, volume, secret or config in a later file |\S+: quotes, outer spaces and comments )/;
/** Keys that docker reports as unsupported and swarmd supports. */
const SUPPORTED = /\b(?:cgroup_parent|devices|ipc|pid|privileged|restart|shm_size)\b(?:, )?/g;

/** The place of a fault, before docker's words. */
const FAULTY_LINE = /^(?:standard input|\S+): line \d+: /gm;
/** Docker's warning of an address that swarmd uses. */
const USED_ADDRESS = /^ignoring IP-address /;
/** The printed address of a port, which docker loses. */
const PRINTED_ADDRESS = /^\s+host_ip: /;

function withoutSupported(line: string): string {
  const [, start = "", names = ""] = /^(Ignoring unsupported options: )(.*)$/.exec(line) ?? [];
  const left = names.replace(SUPPORTED, "").replace(/, $/, "");
  return start === "" ? line : left && start + left;
}

/** Returns the requests without the parts that only swarmd understands. */
function dockerRequests(swarm: RecordingSwarm, from: number): StackOutcome["requests"] {
  const requests = requestsOf(swarm, from).filter(({ path }) => !path.startsWith("/swarmd/"));
  const text = JSON.stringify(requests).replaceAll(/"swarmd\.[^"]+":"(?:[^"\\]|\\.)*",?/g, "");
  return JSON.parse(text) as StackOutcome["requests"];
}

/** A small number. test/golden/stack/compare.ts can make any number. */
const GENERATED_FILES = 40;

/**
 * A printed file has its variables filled in, so a $ in it is a plain character and is written as
 * $$.
 */
function isReadAgain({ runs }: StackCase): boolean {
  const [words = []] = runs;
  return words[0] === "config" && words.includes("-c") && !words.includes("--skip-interpolation");
}

const DIGEST = `sha256:${"ab".repeat(32)}`;

async function outcomeHere(one: StackCase, dir: string): Promise<StackOutcome | null> {
  const swarm = new RecordingSwarm(dir, one.world ?? {});
  await swarm.listen();
  const environment = {
    HOME: files,
    DOCKER_CONFIG: join(files, "docker-config"),
    ...one.environment,
  };
  let outcome: StackOutcome | null = null;
  for (const words of one.runs) {
    const from = swarm.requests.length;
    const ran = await runProgram(
      swarm.socket,
      ["stack", ...words],
      (program, context) =>
        addStackFileCommands(program.command("stack"), context, { environment, cwd: files }),
      Buffer.from(one.input ?? ""),
    );
    const failed = ran.error !== null;
    const own = ran.err.split("\n").filter(line => !OWN_LINES.test(line));
    const message = (ran.error?.message ?? "").replaceAll(FAULTY_LINE, "");
    const err = [...own, message].join("\n");
    outcome = outcomeOf(
      dockerRequests(swarm, from),
      { ...ran, err, failed },
      files,
      words[0] === "deploy",
    );
  }
  swarm.close();
  return outcome;
}

t.test("without an answer of the registry, services keep their images", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-stack-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  const images: Record<string, unknown> = { "compat/app:1": { Descriptor: { digest: DIGEST } } };
  const swarm = new RecordingSwarm(dir, { images });
  await swarm.listen();
  t.teardown(() => swarm.close());
  const deploy = (): ReturnType<typeof runProgram> =>
    runProgram(
      swarm.socket,
      ["stack", "deploy", "-c", "simple.yml", "st"],
      (program, context) =>
        addStackFileCommands(program.command("stack"), context, { environment: {}, cwd: files }),
      Buffer.from(""),
    );
  await deploy();
  delete images["compat/app:1"];
  const { err } = await deploy();
  t.match(err, /compat\/app:1 could not be accessed.* Service st_web keeps its current version/);
  const written = swarm.requests.filter(({ path }) => /^\/services\/.*(create|update)$/.test(path));
  t.equal(written.length, 4, "deploying twice writes each of the two services once");
  for (const { body } of written) t.match(JSON.stringify(body), `"compat/app:1@${DIGEST}"`);
});

for (const one of STACK_CASES) {
  t.test(one.name, async t => {
    const dir = mkdtempSync(join(tmpdir(), "swarmd-stack-"));
    t.teardown(() => rmSync(dir, { recursive: true, force: true }));
    const text = readFileSync(join(goldens, goldenName(one.name)), "utf8");
    const recorded = JSON.parse(text) as StackOutcome;
    const told = recorded.err.filter(line => !USED_ADDRESS.test(line));
    const golden = { ...recorded, err: told.map(withoutSupported).filter(line => line !== "") };
    const outcome = await outcomeHere(one, dir);
    if (one.foundBefore === true) {
      t.strictSame(outcome?.err, golden.err);
      t.strictSame(outcome?.requests, [], "`stack config` sends no request");
      return;
    }
    const ofDocker = { ...outcome, out: outcome?.out.filter(line => !PRINTED_ADDRESS.test(line)) };
    if (!isReadAgain(one)) {
      t.strictSame(ofDocker, golden);
      return;
    }
    t.strictSame(ofDocker, {
      ...golden,
      out: golden.out.map(line => line.replaceAll("$", "$$$$")),
    });
    const printed = (outcome?.out ?? []).join("\n").replaceAll("<files>", files);
    const again = await outcomeHere({ ...one, runs: [["config", "-c", "-"]], input: printed }, dir);
    t.strictSame(again?.out, outcome?.out, "the printed file gives the same services");
  });
}

const comparable = canCompare();
t.test(
  "generated files are read as docker reads them",
  { skip: comparable ? false : "no docker command line with `stack config`" },
  async () => compareWithDocker({ numRuns: GENERATED_FILES }),
);
