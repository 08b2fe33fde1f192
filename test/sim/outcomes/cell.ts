import { errorMessage } from "../../../src/base/errors.ts";
import { EDGE_ID, NO_FRONT } from "../../../src/model/state/edge.ts";
import type { Command } from "../../chaos/project/core/history.ts";
import type { SimBehaviour } from "../../support/sim-executor.ts";
import { Operator } from "../operator.ts";
import type { Container } from "../project/engine.ts";
import { Scene } from "../project/scene.ts";
import { FIRST_EDITS, PORT } from "../project/shop.ts";
import { enter } from "../project/stand-ins/present.ts";
import { User } from "../project/user.ts";
import type { CellResult, Hazard, Row } from "./table.ts";

const BUCKET = { Address: "/bucket", Password: "password".repeat(4) };
const EDGE = {
  id: EDGE_ID,
  authority: "",
  authorityRootPem: "",
  accountKeyPem: "",
  accountUrl: "",
  email: "",
  constraints: [],
  thumbprint: "",
  front: { ...NO_FRONT, noCertificates: true },
};
/** Within the monitor period, and after the task has been reported as running. */
const CRASH_AFTER_MS = 4_000;
/** Longer than errors are tolerated. */
const SLOW_START_MS = 90_000;
const LONGEST_RUN_MS = 30 * 60_000;

/** The site only passes on what its database does, like a proxy. */
function composeFile(version: number): string {
  return `
services:
  web:
    image: web:1
    deploy:
      labels: { swarmd.host: "shop.example.com:${PORT}" }
      restart_policy: { condition: any }
  db:
    image: db:${version}
    volumes: ["data:/data"]
    secrets: [password]
    configs: [settings]
    deploy:
      labels: { swarmd.data: keep, swarmd.backup.pause: 30s }
      restart_policy: { condition: any }
volumes: { data: {} }
secrets: { password: { external: true } }
configs: { settings: { external: true } }
`;
}

/** One command meets one hazard, which strikes when the command's first container starts. */
class Cell {
  readonly scene = new Scene(1, false, () => this.#behaviour());
  readonly #user = new User(this.scene, { edits: FIRST_EDITS }, { action: "deploy", seed: 0 });
  readonly #hosts = new Map<string, string>();
  #hazard: Hazard = "all is well";
  #earlierContainers = Number.POSITIVE_INFINITY;
  #version = 1;

  async play(
    { command, args = "", after = [], isNewVersion }: Row,
    hazard: Hazard,
  ): Promise<CellResult> {
    await this.#deployProject();
    for (const line of after) {
      if (line === "deploy") this.#version += 1;
      await this.#must(line === "deploy" ? "compose up" : line);
    }
    if (isNewVersion) this.#version += 1;
    this.#hazard = hazard;
    this.#earlierContainers = this.scene.containers.length;
    const ended = this.#run(`${command} ${args}`.trim()).then(({ code, output }) => ({
      code,
      output,
      status: this.#status(),
    }));
    await this.#disturb();
    return ended;
  }

  async #deployProject(): Promise<void> {
    const { scene } = this;
    await scene.found();
    // `edge on` would make a key, in real time.
    await new Operator(scene.cluster).submit([{ op: "create", table: "edge", row: EDGE }]);
    for (const line of ["secret create password -", "config create settings -"])
      await this.#user.insist(() => this.#user.run(line, {}, { input: "first" }));
    await this.#must("compose up");
    this.#running("db")?.mounts.get("shop_data")?.records.push(1);
    await scene.client().own("POST /swarmd/v1/bucket", { body: BUCKET });
    await this.#must("bucket backup");
    const [home = "", front = ""] = ["db", "web"].map(name => this.#running(name)?.host);
    const other = scene.machines.find(({ name }) => name !== home && name !== front)?.name ?? "";
    if (home === front) throw new Error("the site and its database share a host");
    this.#hosts.set("HOME", home).set("FRONT", front).set("OTHER", other);
  }

  async #disturb(): Promise<void> {
    const { scene } = this;
    const { program } = await scene.eventually(() => {
      if (this.#firstNew) return this.#firstNew;
      throw new Error(`the command starts no container: ${scene.commands.at(-1)?.output}`);
    });
    if (this.#hazard === "other deployment")
      await this.#must(
        `service update -d --env-add BY=other ${program === "extra" ? "" : "shop_"}${program}`,
      );
    if (this.#hazard !== "lost leader") return;
    const { leader } = scene.cluster;
    if (!leader) throw new Error("the cluster has no leader to lose");
    leader.crash("kill");
    await scene.sleep(5_000);
    leader.start();
  }

  get #firstNew(): Container | undefined {
    return this.scene.containers[this.#earlierContainers];
  }

  #running(name: string): Container | undefined {
    return this.scene.containers.find(({ program, endMs }) => program === name && endMs === null);
  }

  #behaviour(): Partial<SimBehaviour> {
    return {
      listensAfterMs: { [PORT]: 0 },
      siteStatus: () => this.#status(),
      ...(this.#hazard === "late crash" && { exitAfterMs: CRASH_AFTER_MS, exitCode: 1 }),
    };
  }

  #status(): number {
    if (!this.#running("db") || !this.#running("web")) return 502;
    const first = this.#firstNew;
    if (first === undefined || first.program === "extra") return 200;
    if (this.#hazard === "500") return 500;
    const isEarly = this.scene.clock.nowMs() < first.startMs + SLOW_START_MS;
    return this.#hazard === "slow start" && isEarly ? 503 : 200;
  }

  #run(line: string): Promise<Command> {
    const words = line
      .replace(/HOME|FRONT|OTHER/g, role => this.#hosts.get(role) ?? role)
      .replace(/^compose/, "compose -p shop --project-directory /shop -f -");
    return this.#user.run(words, {}, { input: composeFile(this.#version) });
  }

  async #must(line: string): Promise<void> {
    const { code, output } = await this.#run(line);
    if (code !== 0) throw new Error(`\`${line}\` fails: ${output}`);
  }
}

/** Runs the real command line against three simulated servers. */
export async function simulateCell(row: Row, hazard: Hazard): Promise<CellResult> {
  const cell = new Cell();
  const { world, witness } = cell.scene.cluster;
  const results: CellResult[] = [];
  enter(cell.scene);
  world.after(0, () =>
    cell.play(row, hazard).then(
      result => void results.push(result),
      (error: unknown) => witness.fail("liveness", errorMessage(error)),
    ),
  );
  await world.run(
    LONGEST_RUN_MS,
    () => results.length > 0 || world.spins || witness.violation !== null,
  );
  return (
    results[0] ?? { code: null, status: 0, output: witness.violation?.text ?? "it does not end" }
  );
}
