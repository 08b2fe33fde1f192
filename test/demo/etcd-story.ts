import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { exampleIn } from "../support/examples.ts";
import { takeCensus } from "./census.ts";
import type { DemoHost } from "./lab.ts";
import { row, secondsOf } from "./results.ts";
import { type Stage, type Story, seconds } from "./stage.ts";
import type { Traffic } from "./traffic.ts";

const SERVICE = "kv_etcd";

/** An etcd cluster: its members wait for their hosts, and no acknowledged write is lost. */
export const ETCD_STORY: Story = {
  service: SERVICE,
  programs: ["etcd"],
  steps: ["deploy", "leader dies", "power off", "power on", "update"],
  client: "writer.ts",
  play: (stage, traffic) => new EtcdStory(stage, traffic).play(),
};

const MEMBERS = 3;
/** So that the client, which is outside the cluster, reaches each member. */
const PORTS = `services:
  etcd:
    ports: [{ target: 2379, published: 2379, mode: host, host_ip: 0.0.0.0 }]
`;
/** A pause is over when so many writes have followed. */
const SOME_WRITES = 10;

class EtcdStory {
  readonly #stage: Stage;
  readonly #traffic: Traffic;
  readonly #rows: string[] = [];

  constructor(stage: Stage, traffic: Traffic) {
    this.#stage = stage;
    this.#traffic = traffic;
  }

  async play(): Promise<readonly string[]> {
    this.#note("cluster of five formed in", secondsOf(this.#stage.formedMs));
    await this.#deploy();
    await this.#killLeader();
    const host = await this.#leadersHost();
    await this.#powerOff(host);
    await this.#powerOn(host);
    await this.#update();
    await this.#check();
    return this.#rows;
  }

  async #deploy(): Promise<void> {
    const { lab, board, watcher } = this.#stage;
    board.begin("deploy", "Three members of etcd, each with a name and a volume of its own.");
    const files = { etcd: exampleIn("cluster/stateful.md", "## Example: etcd"), ports: PORTS };
    const paths = Object.entries(files).map(([name, text]) => {
      const path = join(lab.dir, `${name}.yml`);
      writeFileSync(path, text.replace(/\$\{IMAGE\}/, "etcd:1"));
      return path;
    });
    const since = performance.now();
    watcher.follow(SERVICE);
    const options = paths.flatMap(path => ["-c", path]);
    await this.#stage.swarmd(lab.host("m1"), ["stack", "deploy", ...options, "kv"]);
    await this.#untilWhole();
    this.#note("3 members ready after", seconds(since));
    await this.#untilWritten();
    board.say("a client writes without a pause, each key until it is acknowledged", "result");
    await this.#stage.pause();
    this.#notePause("  longest pause of writes, without a fault");
  }

  async #killLeader(): Promise<void> {
    const { lab, board } = this.#stage;
    board.begin(
      "leader dies",
      "The daemon that leads the cluster is killed. etcd does not notice.",
    );
    const before = await takeCensus(lab.hosts(), SERVICE);
    const { leader, failoverMs } = await this.#stage.killLeader();
    await this.#stage.revive(leader);
    const after = await takeCensus(lab.hosts(), SERVICE);
    const { stranded } = this.#stage.watcher;
    const restarted = [...before].filter(
      ([id, { taskId }]) => !after.has(id) && !stranded.has(taskId),
    ).length;
    board.say(`members restarted by the leader's death: ${restarted}`, "result");
    this.#note("leader SIGKILL to next write to swarmd", secondsOf(failoverMs));
    this.#note("  members restarted", String(restarted));
    this.#notePause("  longest pause of writes to etcd");
    await this.#stage.pause();
  }

  /** The host of the member that leads etcd. */
  async #leadersHost(): Promise<DemoHost> {
    const { lab, watcher } = this.#stage;
    let id = "";
    await this.#stage.until("etcd has a leader", () => {
      id = this.#traffic.store?.leader ?? "";
      return watcher.seen.has(id);
    });
    return lab.host(watcher.hostOf(watcher.seen.get(id)));
  }

  async #powerOff(host: DemoHost): Promise<void> {
    const { board, watcher } = this.#stage;
    board.begin("power off", `${host.name} loses power, and etcd its leader. Two members go on.`);
    await this.#stage.powerOff(host, "the member that leads etcd");
    await this.#untilWritten();
    await this.#stage.until("the cluster notices", () => !watcher.isWhole(host.name));
    this.#notePause("power-off of etcd's leader to next write");
    await this.#stage.pause();
  }

  async #powerOn(host: DemoHost): Promise<void> {
    const { board } = this.#stage;
    board.begin("power on", `The member waited for ${host.name}, because its volume is there.`);
    const since = performance.now();
    await this.#stage.powerOn(host);
    await this.#untilWhole();
    board.say(`the member is back with its data after ${seconds(since)}`, "result");
    this.#note("  power on to 3 members", seconds(since));
    await this.#stage.pause();
    this.#traffic.takeLongestPause();
  }

  async #update(): Promise<void> {
    const { lab, board, watcher } = this.#stage;
    board.begin("update", "A new version, one member after the other, each when all are ready.");
    const since = performance.now();
    const words = ["service", "update", "--detach", "--image", "etcd:2", SERVICE];
    await this.#stage.swarmd(lab.host("m1"), words);
    await this.#stage.until("the update is complete", () => {
      if (watcher.updateState === "paused") throw new Error("the update was paused");
      return watcher.updateState === "completed";
    });
    await this.#untilWhole();
    board.say(`3 members updated after ${seconds(since)}`, "result");
    this.#note("update of 3 members, one after the other", seconds(since));
    this.#notePause("  longest pause of writes to etcd");
  }

  /** Reads all that was written. */
  async #check(): Promise<void> {
    const { board } = this.#stage;
    this.#traffic.check();
    await this.#stage.until("all is read", () => this.#missing() !== null);
    const lost = this.#missing() ?? Number.NaN;
    board.say(`acknowledged writes that are lost: ${lost}`, lost === 0 ? "result" : "fault");
    const { answered, retried } = this.#traffic.totals;
    this.#note("writes acknowledged", `${answered}, of them ${retried} at another try`);
    this.#note("writes lost", String(lost));
    await this.#stage.pause();
  }

  #missing(): number | null {
    return this.#traffic.store?.missing ?? null;
  }

  async #untilWhole(): Promise<void> {
    await this.#stage.until("three members that know their leader", () => {
      return this.#traffic.store?.members.length === MEMBERS;
    });
  }

  async #untilWritten(): Promise<void> {
    const wanted = this.#traffic.totals.answered + SOME_WRITES;
    await this.#stage.until("writes go on", () => this.#traffic.totals.answered >= wanted);
  }

  #note(label: string, value: string): void {
    this.#rows.push(row(label, value));
  }

  /** Notes the longest pause since the last call. */
  #notePause(label: string): void {
    this.#note(label, secondsOf(this.#traffic.takeLongestPause()));
  }
}
