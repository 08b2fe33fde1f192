import { join } from "node:path";
import { must, run } from "../lab/run.ts";
import { eventually } from "../support/eventually.ts";
import { countRestarts, takeCensus } from "./census.ts";
import { DATABASE_STEP, loseDatabaseHost } from "./database-step.ts";
import { REHEARSAL_STEP, rehearseMigration } from "./rehearsal-step.ts";
import { explainFailures, type Results, summaryOf } from "./results.ts";
import { STEP_TIMEOUT_MS, type Stage, type Story, seconds } from "./stage.ts";
import type { Traffic } from "./traffic.ts";

const SERVICE = "web";

/** A web service: its replicas move to other hosts when theirs dies. */
export const WEB_STORY: Story = {
  service: SERVICE,
  programs: [],
  steps: [
    "deploy",
    "scale",
    "update",
    "power off",
    "power on",
    "host name",
    DATABASE_STEP,
    REHEARSAL_STEP,
  ],
  client: "client.ts",
  play: (stage, traffic) => new WebStory(stage, traffic).play(),
};

const NAME = "shop.example.com";
const FEW = 6;
const MANY = 10;
/** The leader dies when so many replicas are new. */
const KILL_AT = 4;

class WebStory {
  readonly #stage: Stage;
  readonly #traffic: Traffic;
  readonly #results: Results;

  constructor(stage: Stage, traffic: Traffic) {
    this.#stage = stage;
    this.#traffic = traffic;
    this.#results = {
      formedMs: stage.formedMs,
      deployedMs: 0,
      scaledMs: 0,
      updatedMs: 0,
      failoverMs: 0,
      restarts: 0,
      awayHosts: [],
      replacedMs: 0,
      lostHost: "",
      lostReplicas: 0,
      leaders: ["", ""],
    };
  }

  async play(): Promise<readonly string[]> {
    await this.#deploy();
    await this.#scale();
    await this.#update();
    await this.#powerOff();
    await this.#powerOn();
    await this.#hostName();
    const { watcher, outages } = this.#stage;
    const { totals } = this.#traffic;
    const causes = explainFailures(totals.failedTries, {
      tasks: watcher.seen,
      hostOf: task => watcher.hostOf(task),
      outages,
    });
    const summary = summaryOf(this.#results, totals, causes);
    const ofDatabase = await loseDatabaseHost(this.#stage);
    return [...summary, ...ofDatabase, ...(await rehearseMigration(this.#stage))];
  }

  async #deploy(): Promise<void> {
    const { lab, board, watcher } = this.#stage;
    board.begin(
      "deploy",
      "A web service; its client stands outside and asks all replicas in turn.",
    );
    const since = performance.now();
    watcher.follow(SERVICE);
    await this.#stage.swarmd(lab.host("m1"), [
      ...["service", "create", "--detach", "--name", SERVICE, "--replicas", `${FEW}`],
      ...["--publish", "mode=host,target=80,host_ip=0.0.0.0", "--replicas-max-per-node", "3"],
      ...["--update-parallelism", "2", "--update-monitor", "1s", "swarmd/web:1"],
    ]);
    await this.#stage.untilRunning(FEW);
    await this.#stage.until("the client is answered", () => (board.traffic?.answered ?? 0) > 0);
    this.#results.deployedMs = performance.now() - since;
    board.say(`${FEW} replicas answer after ${seconds(since)}`, "result");
    await this.#stage.pause();
  }

  async #scale(): Promise<void> {
    const { lab, board } = this.#stage;
    board.begin("scale", `From ${FEW} replicas to ${MANY}, spread over managers and workers.`);
    const since = performance.now();
    await this.#stage.swarmd(lab.host("m1"), [
      "service",
      "scale",
      "--detach",
      `${SERVICE}=${MANY}`,
    ]);
    await this.#stage.untilRunning(MANY);
    this.#results.scaledMs = performance.now() - since;
    board.say(`${MANY} replicas run after ${seconds(since)}`, "result");
    await this.#stage.pause();
  }

  async #update(): Promise<void> {
    const { lab, board, watcher } = this.#stage;
    board.begin("update", "A rolling update, two at a time. In the middle of it the leader dies.");
    const since = performance.now();
    const image = "swarmd/web:2";
    await this.#stage.swarmd(lab.host("m1"), [
      "service",
      "update",
      "--detach",
      "--image",
      image,
      SERVICE,
    ]);
    await this.#stage.until(
      `${KILL_AT} replicas are new`,
      () => watcher.running("v2").length >= KILL_AT,
    );
    const before = await takeCensus(lab.hosts(), SERVICE);
    const { leader, failoverMs, next } = await this.#stage.killLeader();
    this.#results.failoverMs = failoverMs;
    this.#results.leaders = [leader.name, next];
    await this.#stage.revive(leader);
    await this.#stage.until("the update is complete", () => this.#isUpdated());
    this.#results.updatedMs = performance.now() - since;
    board.say(`update complete after ${seconds(since)}`, "result");
    const after = await takeCensus(lab.hosts(), SERVICE);
    this.#results.restarts = countRestarts(before, after, watcher.seen, "v2", watcher.stranded);
    const away = new Set([...watcher.stranded].map(id => watcher.hostOf(watcher.seen.get(id))));
    this.#results.awayHosts = [...away];
    for (const host of away)
      board.say(`${host} was away too long, so its tasks were replaced`, "fault");
    board.say(`containers restarted by the leader's death: ${this.#results.restarts}`, "result");
    await this.#stage.pause();
  }

  async #powerOff(): Promise<void> {
    const { lab, board, watcher } = this.#stage;
    const host = lab.host("w2");
    board.begin(
      "power off",
      `${host.name} loses power. When it has missed its heartbeats, others run its replicas.`,
    );
    const lost = watcher.running().filter(task => watcher.hostOf(task) === host.name);
    this.#results.lostHost = host.name;
    this.#results.lostReplicas = lost.length;
    const since = performance.now();
    await this.#stage.powerOff(host, `${lost.length} of ${MANY} replicas`);
    await this.#stage.until("the replicas run elsewhere", () => {
      const elsewhere = watcher.running().filter(task => watcher.hostOf(task) !== host.name);
      return elsewhere.length === MANY;
    });
    this.#results.replacedMs = performance.now() - since;
    board.say(`${MANY} replicas run elsewhere after ${seconds(since)}`, "result");
    await this.#stage.pause();
  }

  async #powerOn(): Promise<void> {
    const { lab, board } = this.#stage;
    const host = lab.host("w2");
    board.begin(
      "power on",
      `${host.name} is back: it joins in again, and none of its old replicas starts twice.`,
    );
    await this.#stage.powerOn(host);
    const isExact = async (): Promise<boolean> =>
      (await takeCensus(lab.hosts(), SERVICE)).size === MANY;
    await eventually(isExact, { what: `${MANY} containers run`, timeoutMs: STEP_TIMEOUT_MS });
    board.say(`${MANY} containers run on all hosts together: none is missing or twice`, "result");
    await this.#stage.pause();
  }

  /** The certificate is made here, because a demonstration has no name on the internet. */
  async #hostName(): Promise<void> {
    const { lab, board } = this.#stage;
    const what = `The service gets the name ${NAME} with HTTPS, and every host answers there.`;
    board.begin("host name", what);
    if (!lab.hasEdge) {
      board.say("left out: it needs real hosts, haproxy and openssl", "result");
      return;
    }
    const since = performance.now();
    const [key, certificate] = [join(lab.dir, "site.key"), join(lab.dir, "site.pem")];
    await must("certificate", [
      ...["openssl", "req", "-x509", "-nodes", "-days", "30", "-subj", `/CN=${NAME}`],
      ...["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"],
      ...["-addext", `subjectAltName=DNS:${NAME}`, "-keyout", key, "-out", certificate],
    ]);
    const m1 = lab.host("m1");
    await this.#stage.swarmd(m1, ["edge", "on"]);
    const files = ["--cert", certificate, "--key", key];
    await this.#stage.swarmd(m1, ["edge", "import", NAME, ...files]);
    const label = ["--label-add", `swarmd.host=${NAME}`];
    await this.#stage.swarmd(m1, ["service", "update", "--detach", ...label, SERVICE]);
    for (const { name, addr } of lab.hosts()) {
      const flags = ["-sf", "-m", "5", "--cacert", certificate, "--resolve", `${NAME}:443:${addr}`];
      const [program = "", ...args] = lab.clientCommand(["curl", ...flags, `https://${NAME}/`]);
      const answers = async (): Promise<boolean> => (await run([program, ...args])).code === 0;
      await eventually(answers, { what: `${name} serves ${NAME}`, timeoutMs: STEP_TIMEOUT_MS });
    }
    board.say(`https://${NAME} answers on all hosts after ${seconds(since)}`, "result");
    await this.#stage.pause();
  }

  #isUpdated(): boolean {
    const { board, watcher } = this.#stage;
    const state = watcher.updateState;
    if (state === "paused") throw new Error("the update was paused: a new task failed");
    return state === "completed" && board.service?.running === MANY;
  }
}
