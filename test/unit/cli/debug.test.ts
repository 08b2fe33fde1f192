import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t, { type Test } from "tap";
import { addDebugCommand } from "../../../cli/commands/debug.ts";
import { fakeDaemon, type Ran, runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";

const MARK = "mark-of-what-nobody-may-read";

function fresh(test: Test): string {
  const folder = mkdtempSync(join(tmpdir(), "swarmd-debug-test-"));
  test.teardown(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

async function collect(
  test: Test,
  answers: Readonly<Record<string, unknown>>,
): Promise<{ readonly ran: Ran; readonly read: (name: string) => string; readonly file: string }> {
  const folder = fresh(test);
  const { socket } = await fakeDaemon(test, answers);
  const [file, log, out] = [join(folder, "a.tar.gz"), join(folder, "log"), join(folder, "out")];
  const line = { level: "info", msg: "hello", error: "a fault", token: MARK, spec: { a: MARK } };
  writeFileSync(log, `${MARK} cut off"}\n${JSON.stringify(line)}\n`);
  const ran = await runProgram(socket, ["debug", file, "--log", log], addDebugCommand);
  mkdirSync(out);
  execFileSync("tar", ["-xzf", file, "-C", out]);
  const read = (name: string): string =>
    execFileSync("cat", [join(out, "swarmd-debug", name)], { encoding: "utf8" });
  return { ran, read, file };
}

const LABELS = { "the.label": MARK };
const TASK_SPEC = {
  ContainerSpec: {
    Image: "app:1",
    Labels: LABELS,
    Env: [`PASSWORD=${MARK}`],
    Command: [MARK],
    Args: [MARK],
    Hosts: [MARK],
    Sysctls: { a: MARK },
    Healthcheck: { Test: ["CMD", MARK], Interval: 1 },
    Mounts: [
      { Type: "volume", VolumeOptions: { Labels: LABELS, DriverConfig: { Options: LABELS } } },
    ],
    Secrets: [{ SecretName: "key", File: { Name: MARK } }],
    Privileges: { CredentialSpec: { Config: MARK } },
  },
  Placement: { Constraints: [`node.labels.zone==${MARK}`, `node.labels.disk!=${MARK}`] },
  LogDriver: { Name: "splunk", Options: { "splunk-token": MARK } },
};
const SERVICE_SPEC = { Name: "web", Labels: LABELS, TaskTemplate: TASK_SPEC };
const TLS = { TrustRoot: MARK, CertIssuerSubject: MARK };

/** Answers of a daemon, with a mark at each place that can contain a secret. */
const ANSWERS: Readonly<Record<string, unknown>> = {
  "GET /version": { Version: "28", Components: [{ Name: "swarmd", Details: { a: MARK } }] },
  "GET /info": {
    Name: "m1",
    Labels: [`a=${MARK}`],
    HttpProxy: `http://user:${MARK}@proxy`,
    RegistryConfig: { Mirrors: [MARK] },
    Swarm: {
      Cluster: {
        ID: "c",
        TLSInfo: TLS,
        JoinTokens: { Worker: MARK },
        Spec: { Labels: LABELS, CAConfig: { SigningCAKey: MARK, ExternalCAs: [{ URL: MARK }] } },
      },
    },
  },
  "GET /swarmd/v1/status": { raft: { term: 7, key: MARK } },
  "GET /nodes": [
    {
      ID: "n",
      Spec: { Labels: LABELS },
      Description: { TLSInfo: TLS, Engine: { Labels: LABELS } },
    },
  ],
  "GET /services": [{ ID: "s", Spec: SERVICE_SPEC, PreviousSpec: SERVICE_SPEC }],
  "GET /tasks": [{ ID: "t", Labels: LABELS, Spec: TASK_SPEC, Status: { Err: "no room" } }],
  "GET /networks": [
    { Id: "o", Driver: "overlay", Scope: "swarm", Labels: LABELS, Options: { key: MARK } },
  ],
  "GET /swarmd/v1/networks/o": { name: "net", nodes: [{ hostname: "m1", secret: MARK }] },
  "POST /swarmd/v1/network-doctor": { hosts: [{ hostname: "m1" }], key: MARK },
};

t.test("an archive contains the faults and no secrets", async t => {
  const { ran, read, file } = await collect(t, ANSWERS);
  t.equal(ran.error, null);
  t.equal(ran.err, "", "the report is complete");
  t.equal(statSync(file).mode & 0o777, 0o600);
  t.match(
    JSON.parse(read("services.json")),
    exactly([
      {
        Spec: {
          Labels: exactly(["the.label"]),
          TaskTemplate: {
            ContainerSpec: { Env: exactly(["PASSWORD"]), Image: "app:1" },
            Placement: { Constraints: exactly(["node.labels.zone", "node.labels.disk"]) },
            LogDriver: { Name: "splunk", Options: exactly(["splunk-token"]) },
          },
        },
      },
    ]),
  );
  t.match(JSON.parse(read("tasks.json")), exactly([{ ID: "t", Status: { Err: "no room" } }]));
  t.match(
    JSON.parse(read("data-path.json")),
    exactly([{ name: "net", nodes: exactly([{ hostname: "m1" }]) }]),
  );
  t.strictSame(JSON.parse(read("swarmd.log")), { level: "info", msg: "hello", error: "a fault" });
  const names = Object.keys(ANSWERS).length;
  const files = execFileSync("tar", ["-tzf", file], { encoding: "utf8" }).match(/\.json$/gm);
  t.equal(files?.length, names, "the archive has a file for each answer");
  const all = execFileSync("tar", ["-xzOf", file], { encoding: "utf8" });
  t.notMatch(all, MARK);
});

t.test("an archive names refused requests and contains the others", async t => {
  const { ran, read } = await collect(t, { "GET /version": { Version: "28" } });
  t.equal(ran.error, null);
  t.match(ran.err, /^skipped: nodes\.json: .*no such thing/m);
  t.match(ran.err, /^skipped: \S+\.json, \S+\.json: /m, "a common reason is printed once");
  t.match(read("missing.txt"), /^nodes\.json: /m);
  t.match(JSON.parse(read("version.json")), { Version: "28" });
});
