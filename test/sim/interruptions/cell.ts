import type { TaskWork } from "../../../src/worker/core/task-work.ts";
import type { Command } from "../../chaos/project/core/history.ts";
import type { SimBehaviour } from "../../support/sim-executor.ts";
import type { Container } from "../project/engine.ts";
import { Scene } from "../project/scene.ts";
import { FIRST_EDITS, PORT, programOf } from "../project/shop.ts";
import { User } from "../project/user.ts";
import type { Hazard, Operation } from "./table.ts";

const BUCKET = { Address: "/bucket", Password: "password".repeat(4) };
export const DATABASE_START_MS = 8_000;

/**
 * The site depends on its database only through the migration, which runs on another host. The other
 * services share a volume, so that every operation interrupts all three.
 */
function composeFile(version: number): string {
  return `
x-service: &service
  restart: always
  volumes: ["data:/data"]
  labels: { swarmd.backup.pause: 30s }
  deploy: { placement: { constraints: ["node.hostname!=m3"] } }
services:
  db: { <<: *service, image: "db:1", healthcheck: { test: [CMD, check] } }
  migrate:
    image: migrate:1
    depends_on: { db: { condition: service_healthy } }
    deploy:
      placement: { constraints: ["node.hostname==m3"] }
      restart_policy: { condition: on-failure, delay: 20s }
  web:
    <<: *service
    image: web:${version}
    ports: ["8001:${PORT}"]
    depends_on: { migrate: { condition: service_completed_successfully } }
  worker:
    <<: *service
    image: worker:1
    stop_grace_period: 5m
    depends_on: { db: { condition: service_healthy } }
volumes: { data: {} }
`;
}

/** One operation meets one hazard, with the real command line and three simulated servers. */
export class Cell {
  readonly scene = new Scene(1, false, work => this.#behaviour(work));
  readonly operation: Operation;
  /** By program: what its next containers do. */
  readonly programs: Record<string, Partial<SimBehaviour>> = {
    db: { health: { becomes: "healthy", afterMs: DATABASE_START_MS } },
    migrate: { exitAfterMs: 2_000 },
  };
  /** The host of the volume `shop_data` before the operation. */
  home = "";
  /** The containers that ran when the operation began. */
  before: readonly Container[] = [];
  startMs = 0;
  readonly #user = new User(this.scene, { edits: FIRST_EDITS }, { action: "deploy", seed: 0 });
  #version = 1;

  constructor(operation: Operation) {
    this.operation = operation;
  }

  /** Throws if the cluster breaks a rule. */
  async play(hazard: Hazard): Promise<void> {
    Object.assign(this.programs, hazard.programs);
    await this.#deployProject();
    await hazard.arrange?.(this);
    this.before = this.scene.containers.filter(({ endMs }) => endMs === null);
    this.startMs = this.scene.clock.nowMs();
    const [command] = await Promise.all([this.run(this.operation.line), hazard.disturb?.(this)]);
    await hazard.check(this, command);
  }

  running(name: string): Container | undefined {
    return this.scene.containers.find(({ program, endMs }) => program === name && endMs === null);
  }

  /** `HOME` stands for the host of the volume, and `OTHER` for the host to which it can move. */
  run(line: string): Promise<Command> {
    const words = line
      .replace("HOME", this.home)
      .replace("OTHER", this.home === "m1" ? "m2" : "m1")
      .replace(/^compose/, "compose -p shop --project-directory /shop -f -");
    return this.#user.run(words, {}, { input: composeFile(this.#version) });
  }

  async must(line: string): Promise<void> {
    const { code, output } = await this.run(line);
    if (code !== 0) throw new Error(`\`${line}\` fails: ${output}`);
  }

  async until(isSo: () => unknown): Promise<void> {
    while (!isSo()) await this.scene.sleep(100);
  }

  /** The backups have the record 1, and the volume also has the record 2. */
  async #deployProject(): Promise<void> {
    const { scene } = this;
    const write = (record: number) =>
      this.running("db")?.mounts.get("shop_data")?.records.push(record);
    await scene.found();
    await this.#user.insist(() => this.run("compose up"));
    write(1);
    await scene.client().own("POST /swarmd/v1/bucket", { body: BUCKET });
    await this.must("bucket backup");
    this.#version += 1;
    await this.must("compose up");
    await this.must("compose backup");
    write(2);
    this.home = this.running("db")?.host ?? "";
  }

  #behaviour(work: TaskWork): Partial<SimBehaviour> {
    return {
      listensAfterMs: { [PORT]: 0 },
      stopMs: 2_000,
      ...this.programs[programOf(work).program],
    };
  }
}
