import { once } from "node:events";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import t, { type Test } from "tap";
import { ApiError } from "../../../cli/client.ts";
import type { CliContext } from "../../../cli/context.ts";
import { CliError } from "../../../cli/errors.ts";
import { untilHealthy, untilReady } from "../../../cli/hosts/check.ts";
import { SSH_LABEL } from "../../../cli/hosts/core/ssh-label.ts";
import { addCommands } from "../../../cli/program.ts";
import { SshConnection } from "../../../cli/ssh/connection.ts";
import { toHttpError } from "../../../src/api/errors.ts";
import { noLeader } from "../../../src/control/core/errors.ts";
import type { ServiceCondition } from "../../../src/model/answers/service-report.ts";
import { conditionOf } from "../../../src/model/state/site-check.ts";
import {
  aReport,
  EMPTY_SHOP,
  NO_CHANGES,
  NO_DOWN,
  NO_STACK,
  reporting,
} from "../../support/cli-answers.ts";
import { ALL_IMAGES, fakeDaemon, type Ran, runProgram } from "../../support/cli-rig.ts";

/** Each command that waits meets Ctrl-C, the death of the leader, slow work and its timeout. */

const FILE = 'name: shop\nservices:\n  web: { image: "web:1", pull_policy: never }\n';
const OWN = "/swarmd/v1";
const Version = { Index: 1 };
const Spec = { Name: "web", Mode: { Replicated: { Replicas: 1 } }, UpdateConfig: { Monitor: 0 } };
const Labels = { [SSH_LABEL]: "root@host.invalid" };
const NODE = { ID: "w1", Version, Spec: { Role: "worker", Labels }, Status: { State: "ready" } };
const MANAGER = {
  ...NODE,
  ID: "m1",
  Spec: { Role: "manager", Labels },
  ManagerStatus: { Reachability: "reachable" },
};
const MOVE = { id: "m", kind: "move", volumes: ["db"], from: "w1", to: "w2", services: [] };
const OFFER = { ...MOVE, bytes: 1, replaced: [] };
const RESTORE = { ...MOVE, volumes: [{ name: "db", bytes: 1, atMs: 0, keptAs: "" }] };
const RELOCATION = { taskId: "t", service: "web", slot: 1, from: "w1", to: "w2" };
const PLAN = { ...NO_CHANGES, changes: ["web: new"] };

function tasks(State: string, DesiredState = State, NodeID = "w1"): object {
  const task = {
    ID: NodeID === "w1" ? "t" : "next",
    ServiceID: "web",
    Slot: 1,
    NodeID,
    CreatedAt: "2026-01-01",
  };
  const web = aReport("web", State === "preparing" ? "starting" : "working", { monitorMs: 0 });
  return { "GET /tasks": [{ ...task, DesiredState, Status: { State } }], ...reporting([web]) };
}

/** The task has left its node, and runs on another one. */
const ELSEWHERE = tasks("running", "running", "w2");

function stack(
  state: string,
  runningJobs: readonly string[] = [],
  end: ServiceCondition = "working",
): object {
  const web = aReport("shop_web", state === "deploying" ? "starting" : end);
  const failure = state === "rolled back" ? { service: web.name, reason: "exit 1" } : undefined;
  const release = { number: 3, state, returnsTo: 1, failure };
  return { [`GET ${OWN}/stacks/shop`]: { ...NO_STACK, release, runningJobs }, ...reporting([web]) };
}

const deploys = (release: number): object => ({
  [`POST ${OWN}/stacks/shop/deploy`]: { ...PLAN, release },
  [`POST ${OWN}/stacks/shop/rollback`]: {
    release,
    returnsTo: 1,
    changes: release ? ["web"] : [],
    losses: [],
    warnings: [],
  },
});
const moves = (phase: string): object => ({
  [`GET ${OWN}/moves`]: [{ ...OFFER, phase, copiedBytes: 0, message: "" }],
});
const backups = (isBusy: boolean): object => ({
  [`GET ${OWN}/bucket`]: { backups: [{ name: "db", isBusy, isChecking: isBusy }] },
});
const starts = (isRequested: boolean): object => {
  const result = {
    verdict: "proven",
    atMs: 1,
    durationMs: 1,
    backupAtMs: 1,
    text: "",
    notes: [],
    log: [],
  };
  const startChecks = [{ project: "shop", isRequested, phase: "", results: [result] }];
  return { [`GET ${OWN}/bucket`]: { startChecks } };
};
const mesh = (settled: boolean): object => ({
  [`GET ${OWN}/mesh`]: { generation: 2, settled, waitingFor: ["w1"] },
});
const rotation = (RootRotationInProgress: boolean): object => ({
  "GET /swarm": { Version, Spec: {}, TLSInfo: { TrustRoot: "ROOT" }, RootRotationInProgress },
});

/** The answers that do not depend on how far the work is. */
const ALWAYS = {
  ...ALL_IMAGES,
  ...EMPTY_SHOP,
  [`POST ${OWN}/nodes/w1/prepare-drain`]: { lack: "" },
  "GET /swarmd/v1/edge": { isOn: false, sites: [], nodes: [] },
  "GET /info": { Swarm: { NodeID: "m1", ControlAvailable: true, LocalNodeState: "active" } },
  "GET /nodes": [NODE, MANAGER],
  "GET /swarm": { Spec: {} },
  "DELETE /nodes/w1": {},
  "POST /swarm/leave": {},
  [`GET ${OWN}/nodes/w1/hand-over`]: { waiting: [], fault: "" },
  "GET /nodes/w1": NODE,
  "GET /networks": [],
  "GET /secrets": [],
  "GET /configs": [],
  "GET /secrets/key": { Spec: { Name: "key" } },
  "GET /services": [{ ID: "web", Version, Spec: { ...Spec, Name: "shop_web" } }],
  "GET /services/web": { ID: "web", Version, Spec },
  "DELETE /services/web": {},
  "POST /networks/create": { Id: "n" },
  "POST /nodes/w1/update": {},
  "POST /services/create": { ID: "web" },
  "POST /services/web/update": {},
  "POST /swarm/update": {},
  [`GET ${OWN}/rebalance`]: { moves: [], underway: [], skipped: [] },
  [`GET ${OWN}/volumes`]: [],
  [`POST ${OWN}/bucket/backup`]: ["db"],
  [`POST ${OWN}/bucket/check`]: ["db"],
  [`POST ${OWN}/bucket/check-start`]: ["shop"],
  [`POST ${OWN}/bucket/recover`]: {
    directories: [],
    lost: [{ name: "db", foundOn: [] }],
    unmet: [],
  },
  [`POST ${OWN}/bucket/volumes/db/restore`]: { ...RESTORE, silentHosts: [], rivals: [] },
  [`POST ${OWN}/mesh/rotate`]: { generation: 2 },
  [`POST ${OWN}/nodes/w1/move-data`]: [OFFER],
  [`POST ${OWN}/secrets/versions`]: { id: "key", isNew: true, services: ["web"] },
  [`POST ${OWN}/stacks/shop/releases`]: { release: 0, changes: [] },
  [`POST ${OWN}/volumes/w1/db/move`]: [OFFER],
  [`POST ${OWN}/volumes/w1/db/use`]: MOVE,
  [`PUT ${OWN}/volumes/w1/db/archive`]: MOVE,
  [`POST ${OWN}/stacks/shop/down`]: { ...NO_DOWN, changes: ["Removing web"], removed: ["web"] },
  ...deploys(3),
};

/** The answers while the cluster works, those afterwards, and what an early end must say. */
type Work = readonly [open: object, done: object, afterwards: RegExp];

const SERVICE: Work = [tasks("preparing"), tasks("running"), /continuing in background/];
const RELEASE: Work = [stack("deploying"), stack("deployed"), /continues without this command/];
const SAME_RELEASE: Work = [{ ...RELEASE[0], ...deploys(0) }, RELEASE[1], RELEASE[2]];
const REMOVAL: Work = [
  { ...stack("deployed"), ...tasks("running") },
  tasks("shutdown"),
  /tasks stop in the background/,
];
const MOVING: Work = [{ ...tasks("shutdown"), ...moves("copying") }, moves("done"), /continues/];
const BACKUP: Work = [backups(true), backups(false), /continues in the background/];
const JOB: Work = [
  { ...stack("deployed", ["shop_migrate"]), ...tasks("running") },
  stack("deployed"),
  /no service was changed/,
];
const REBALANCE: Work = [
  {
    [`GET ${OWN}/rebalance`]: { moves: [RELOCATION], underway: [], skipped: [] },
    [`POST ${OWN}/rebalance`]: { moves: [RELOCATION], underway: [] },
    ...tasks("running", "shutdown"),
  },
  ELSEWHERE,
  /keep moving/,
];

const LEAVING: Work = [
  { ...tasks("running"), "GET /info": { Swarm: { NodeID: "w1" } } },
  ELSEWHERE,
  /drained, but not removed/,
];
const joining = (node: object): Work => [
  { "GET /nodes": [node] },
  { "GET /nodes": [NODE] },
  /run the command again/,
];

/** Commands that end with `--timeout` are also run with a value for it. */
const COMMANDS: readonly (readonly [line: string, work: Work])[] = [
  ["service create --no-resolve-image web:1 --timeout", SERVICE],
  ["service update web --timeout", SERVICE],
  ["service rollback web --timeout", SERVICE],
  ["scale web=1 --timeout", SERVICE],
  ["secret update key FILE --timeout", SERVICE],
  ["stack deploy -c FILE --resolve-image never shop --timeout", JOB],
  ["stack deploy -c FILE --resolve-image never --detach=false shop --timeout", SERVICE],
  ["stack rollback shop --timeout", RELEASE],
  ["stack rollback shop --timeout", SAME_RELEASE],
  ["stack rm --detach=false shop --timeout", REMOVAL],
  ["compose -f FILE up --timeout", RELEASE],
  ["compose -f FILE up --timeout", SAME_RELEASE],
  ["compose -f FILE up -d --wait --wait-timeout", RELEASE],
  ["compose -f FILE down --timeout", REMOVAL],
  [
    "compose -f FILE down --timeout",
    [
      { ...JOB[0], [`POST ${OWN}/stacks/shop/down`]: new ApiError(400, "a job", "job-running") },
      { ...JOB[1], ...tasks("shutdown"), [`POST ${OWN}/stacks/shop/down`]: NO_DOWN },
      JOB[2],
    ],
  ],
  ["node drain --wait w1 --timeout", [tasks("running"), ELSEWHERE, /Draining continues/]],
  ["node drain --move-data w1 --timeout", MOVING],
  ["host rm --move-data w1 --timeout", [{ ...LEAVING[0], ...MOVING[0] }, MOVING[1], MOVING[2]]],
  ["host rm w1 --timeout", LEAVING],
  ["host reboot w1 --timeout", [tasks("running"), ELSEWHERE, /Run the command again/]],
  ["up-waits", joining({ ...NODE, Status: { State: "unknown" } })],
  ["up-waits", joining({ ...MANAGER, ManagerStatus: { Reachability: "unreachable" } })],
  ["run --name web web:1", [tasks("preparing"), tasks("complete"), /The job is (not )?removed/]],
  ["service rebalance -y --timeout", REBALANCE],
  ["volume move -y w1/db w2 --timeout", MOVING],
  ["volume restore -y db --timeout", MOVING],
  ["volume use w1/db", MOVING],
  ["volume import w1/db", MOVING],
  ["volume backup db --timeout", BACKUP],
  ["bucket backup", BACKUP],
  ["bucket check", BACKUP],
  ["bucket check --start", [starts(true), starts(false), /continues in the background/]],
  ["bucket restore -y", MOVING],
  ["network rotate-keys", [mesh(false), mesh(true), /rotation continues/]],
  ["ca --rotate", [rotation(true), rotation(false), /rotation continues/]],
];

/** What can happen while a command sleeps. */
interface Events {
  readonly interrupt: () => void;
  readonly closeOutput: () => void;
  readonly killLeader: () => void;
  /** The manager is back, and refuses everything until `finish`. */
  readonly restart: () => Promise<unknown>;
  /** The manager knows no leader until `finish`. */
  readonly elect: () => void;
  /** As by Ctrl-Z, for an hour. */
  readonly suspend: () => void;
  readonly finish: () => void;
}

const NO_LEADER = toHttpError(noLeader());
const FOLDER = t.testdir({ "compose.yaml": FILE });
/** Each sleep takes this long, so that a minute has few looks. */
const SLEEP_MS = 4_000;

/** Each host is the fake daemon, and has rebooted as soon as it is told to. */
function fakeHosts(t: Test, socket: string): void {
  let boots = 1;
  const run = async (script: string) => {
    if (script.includes("systemctl reboot")) boots += 1;
    return { code: 0, stdout: script.includes("boot_id") ? `${boots}` : "root", stderr: "" };
  };
  t.capture(SshConnection, "open", async () => ({
    run,
    reach: async () => socket,
    close: () => undefined,
  }));
}

/** `swarmd up` needs real hosts. These are its waits after a join, and around an upgrade. */
async function upWaits(context: CliContext): Promise<void> {
  await untilReady(context, context.client(), ["w1"]);
  await untilHealthy(context, context.client());
}

/** `script` has the event of each sleep, or null. */
async function run(
  t: Test,
  line: string,
  [open, done]: Work,
  ...script: readonly (keyof Events | null)[]
): Promise<Ran & { readonly sleeps: number }> {
  const answers: Record<string, unknown> = { ...ALWAYS, ...open };
  const { socket, server } = await fakeDaemon(t, answers);
  fakeHosts(t, socket);
  server.on("upgrade", (_request, attached) =>
    attached.end("HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"),
  );
  const [interrupt, output] = [new AbortController(), new AbortController()];
  const refuse = (status: number, message: string): void => {
    for (const route of Object.keys(answers)) answers[route] = new ApiError(status, message);
  };
  const events: Events = {
    interrupt: () => interrupt.abort(),
    closeOutput: () => output.abort(),
    killLeader: async () => {
      server.close().closeAllConnections();
      // As during a real pause, the client notices that its idle connections have ended.
      for (let turn = 0; turn < 3; turn += 1) await nextTurn();
    },
    restart: () => {
      refuse(503, "the manager is starting");
      return once(server.listen(socket), "listening");
    },
    elect: () => refuse(NO_LEADER.status, NO_LEADER.message),
    suspend: () => {
      suspendedMs += 3_600_000;
    },
    finish: () => void Object.assign(answers, ALWAYS, open, done),
  };
  let [sleeps, suspendedMs] = [0, 0];
  const own: Partial<CliContext> = {
    interrupt: interrupt.signal,
    signal: AbortSignal.any([interrupt.signal, output.signal]),
    nowMs: () => sleeps * SLEEP_MS + suspendedMs,
    sleep: async () => {
      const event = script[sleeps];
      sleeps += 1;
      if (sleeps > 100) throw new Error("the wait has no end");
      if (event) await events[event]();
    },
  };
  const words = line.split(" ").map(word => word.replace("FILE", join(FOLDER, "compose.yaml")));
  const ran = await runProgram(socket, words, (program, context) => {
    program.command("up-waits").action(() => upWaits({ ...context, ...own }));
    return addCommands(program, { ...context, ...own }, words[0]);
  });
  return { ...ran, sleeps };
}

const failure = ({ error }: Ran): string =>
  error instanceof CliError && error.exitCode === 1 ? error.message : `not a failure: ${error}`;

for (const [full, work] of COMMANDS) {
  const [, line = full, flag] = /^(.*) (--\S*timeout)$/.exec(full) ?? [];
  const [, , afterwards] = work;
  t.test(line, async t => {
    const interrupted = failure(await run(t, line, work, "interrupt"));
    t.match(interrupted, /interrupted\n/, "Ctrl-C");
    t.match(interrupted, afterwards);
    const elected = await run(t, line, work, "killLeader", "restart", "elect", "finish");
    t.match(elected, { error: null, sleeps: 4 }, "it outlasts the leader");
    const lost = failure(await run(t, line, work, "killLeader"));
    t.match(lost, /Cannot connect/, "no manager returns");
    t.match(lost, afterwards);
    const slow = await run(t, line, work, "closeOutput", null, null, "finish");
    t.match(slow, { error: null, sleeps: 4 }, "it needs no reader");
    t.match(slow.out + slow.err, /waiting|progress|web: /i, "it is not silent");
    if (flag === undefined) return;
    const limit = flag === "--timeout" ? "10s" : "10";
    const late = await run(t, line.replace(/( web:1)?$/, ` ${flag} ${limit}$1`), work);
    t.equal(late.sleeps, 3);
    t.match(failure(late), /(after|within) 10s/);
    t.match(failure(late), afterwards);
  });
}

t.test("a wait that was suspended does not take that for a lost manager", async t => {
  const events = ["suspend", "killLeader", "restart", "finish"] as const;
  t.match(await run(t, "compose -f FILE up", SAME_RELEASE, ...events), { error: null });
});

t.test("a command that finds a release open fails with it", async t => {
  const [open, , afterwards] = SAME_RELEASE;
  const work: Work = [open, stack("rolled back"), afterwards];
  const back = /Release 3 has failed\. shop is back at release 1/;
  const up = "compose -f FILE up";
  t.match(failure(await run(t, up, work, "killLeader", "restart", "finish")), back);
  t.match(failure(await run(t, up, [{ ...open, ...stack("rolled back") }, {}, afterwards])), back);
  t.match(failure(await run(t, `${up} -d`, work, "finish")), back, "its task has never started");
  const stuck: Work = [open, stack("rolled back", [], "exited"), afterwards];
  t.match(failure(await run(t, up, stuck, "finish")), /shop has not fully returned to release 1/);
});

t.test("up -d does not take the services of a rollback for those of its release", async t => {
  const route = `GET ${OWN}/stacks/shop`;
  const [open, back] = [stack("deploying"), stack("rolled back")] as Record<string, unknown>[];
  let isBack = false;
  // The leader rolls back just before it reports the services.
  const services = () => {
    isBack = true;
    return [aReport("shop_web", "working")];
  };
  const answers = { [route]: () => (isBack ? back : open)?.[route], ...reporting(services) };
  const work: Work = [{ ...SAME_RELEASE[0], ...deploys(3), ...answers }, {}, SAME_RELEASE[2]];
  t.match(failure(await run(t, "compose -f FILE up -d", work)), /Release 3 has failed/);
});

t.test("up -d without a change succeeds if a failed release has recovered", async t => {
  const release = {
    number: 1,
    state: "failed",
    failure: { service: "shop_web", reason: "exit 1" },
  };
  const answers = { ...stack("deployed"), [`GET ${OWN}/stacks/shop`]: { ...NO_STACK, release } };
  const work: Work = [{ ...answers, ...deploys(0) }, {}, SAME_RELEASE[2]];
  t.match(await run(t, "compose -f FILE up -d", work), { error: null, sleeps: 0 });
});

t.test("a rollback that does not bring a site back says so", async t => {
  const [open, , afterwards] = SAME_RELEASE;
  const site = (status: number) => {
    const condition = status === 0 ? "unknown" : conditionOf(status);
    const text = `shop.test answers with ${status}`;
    const report = { site: "shop.test", service: "shop_web", condition, status, text };
    return { [`GET ${OWN}/reports/sites`]: [report] };
  };
  const endOf = async (first: number, later: number) => {
    const work: Work = [
      { ...open, ...stack("rolled back"), ...site(first) },
      site(later),
      afterwards,
    ];
    return failure(await run(t, "compose -f FILE up", work, "finish"));
  };
  t.match(
    await endOf(500, 500),
    /back at release 1\.\nBut shop\.test answers with 500\. A rollback/,
  );
  t.notMatch(await endOf(502, 200), "But", "the site was still starting");
  t.notMatch(await endOf(0, 0), "But", "no host has told");
  t.notMatch(await endOf(503, 503), "But", "the site is in maintenance");
});

t.test("a repeated rollback does not undo the one that is open", async t => {
  const { socket, seen } = await fakeDaemon(t, { ...deploys(0), ...stack("deploying") });
  await runProgram(socket, ["stack", "rollback", "-d", "shop"], addCommands);
  t.match(seen[1]?.url, /rollback\?to=1&/);
});

t.test("a rebalance continues after the moves of another one", async t => {
  const [open, done, afterwards] = REBALANCE;
  const earlier = { moves: [], underway: [{ ...RELOCATION, service: "api" }], skipped: [] };
  const work: Work = [
    { ...open, [`GET ${OWN}/rebalance`]: earlier },
    { ...open, ...done },
    afterwards,
  ];
  const { out } = await run(t, "service rebalance -y", work, "finish");
  t.match(out, /api\.1 has left w1\n.*web\.1 has left w1\n$/s);
});

t.test("a removal does not wait for the tasks of a later deployment", async t => {
  const again = { "GET /services": [{ ID: "next", Spec: { Name: "shop_web" } }] };
  const ran = await run(t, "compose -f FILE down", [REMOVAL[0], again, REMOVAL[2]], "finish");
  t.match(failure(ran), /shop_web was deployed meanwhile/);
});

t.test("secret update says what it has changed, if its services fail", async t => {
  const { err } = await run(t, "secret update key FILE", SERVICE, "interrupt");
  t.match(err, "secret key keeps its new content");
});
