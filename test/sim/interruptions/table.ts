import assert from "node:assert/strict";
import type { Command } from "../../chaos/project/core/history.ts";
import type { Cell } from "./cell.ts";
import { HOLD_HAZARDS } from "./holds.ts";
import { assertDone, assertRefused, assertStopsAfter, earlier } from "./rules.ts";

/** Each operation that interrupts services, and what can stand in its way. */

export interface Operation {
  readonly kind: "move" | "volume restore" | "project restore" | "undo" | "drain" | "stop";
  readonly line: string;
  /** If the data stays, the services do not start again. */
  readonly data: "moves" | "is restored" | "stays";
}

export const OPERATIONS: readonly Operation[] = [
  { kind: "move", line: "volume move --yes shop_data OTHER", data: "moves" },
  { kind: "volume restore", line: "volume restore --yes shop_data", data: "is restored" },
  { kind: "project restore", line: "compose restore --yes", data: "is restored" },
  { kind: "undo", line: "compose rollback --data --yes", data: "is restored" },
  { kind: "drain", line: "node drain --yes --wait --move-data HOME", data: "moves" },
  { kind: "drain", line: "node drain --yes --wait HOME", data: "stays" },
  { kind: "stop", line: "compose stop", data: "stays" },
];

export interface Hazard {
  readonly name: string;
  readonly programs?: Cell["programs"];
  /** After the deployment, and before the operation. */
  arrange?(cell: Cell): Promise<void> | void;
  /** Beside the operation. */
  disturb?(cell: Cell): Promise<void>;
  check(cell: Cell, command: Command): Promise<void> | void;
}

const LONG_WORK_MS = 100_000;
const SLOW_WORKER = { worker: { stopMs: LONG_WORK_MS } };

async function startMigration(cell: Cell, exitAfterMs: number, exitCode: number): Promise<void> {
  cell.programs["migrate"] = { exitAfterMs, exitCode };
  await cell.must("service update -d --force shop_migrate");
  await cell.until(() => cell.running("migrate"));
}

export const HAZARDS: readonly Hazard[] = [
  { name: "all is well", check: assertDone },
  {
    name: "a missing image",
    async arrange(cell) {
      // Only a service without data leaves a drained host by itself.
      await cell.must("service create --name extra --constraint node.hostname==HOME extra:1");
      await cell.must("service update --constraint-rm node.hostname==HOME extra");
      for (const machine of cell.scene.machines) {
        const used = [...machine.engine.running.values()].map(
          one => `${one.program}:${one.version}`,
        );
        machine.lacksImage = image => !used.includes(image);
      }
    },
    check(cell, command) {
      if (["move", "undo", "drain"].includes(cell.operation.kind))
        assertRefused(cell, command, /lacks the image/);
      else assertDone(cell, command);
    },
  },
  {
    name: "a running job",
    arrange: cell => startMigration(cell, LONG_WORK_MS, 0),
    check(cell, command) {
      assertDone(cell, command);
      assert(!earlier(cell, "migrate").isKilled, "the job ends by itself");
      const { kind, data } = cell.operation;
      // A drain keeps only what the job depends on.
      const waiting = kind === "drain" && data === "stays" ? ["db"] : ["db", "web", "worker"];
      for (const name of waiting) assertStopsAfter(cell, name, "migrate");
    },
  },
  {
    name: "a job whose next attempt is due",
    programs: SLOW_WORKER,
    async arrange(cell) {
      await startMigration(cell, 1_000, 1);
      cell.programs["migrate"] = { exitAfterMs: 2_000 };
      await cell.until(() => !cell.running("migrate"));
    },
    check(cell, command) {
      assertDone(cell, command);
      // An undo switches the unfinished job off.
      if (cell.operation.kind === "undo") return;
      return cell.until(() =>
        cell.scene.containers.some(one => one.program === "migrate" && one.startMs > cell.startMs),
      );
    },
  },
  {
    name: "a slow worker",
    programs: SLOW_WORKER,
    check(cell, command) {
      assertDone(cell, command);
      const { kind, data } = cell.operation;
      const { signalMs = 0, endMs } = earlier(cell, "worker");
      const hasFinished = (endMs ?? 0) - signalMs > LONG_WORK_MS - 1_000;
      assert.equal(
        hasFinished,
        kind !== "undo" && kind !== "project restore",
        "only discarded work is cut short",
      );
      if (data !== "stays") assertStopsAfter(cell, "web", "worker");
    },
  },
  {
    name: "a full disk",
    arrange({ scene, home, operation }) {
      for (const { name, volumes } of scene.machines)
        volumes.isFull = operation.data === "moves" ? name !== home : name === home;
    },
    check(cell, command) {
      if (cell.operation.data === "stays") assertDone(cell, command);
      else assertRefused(cell, command, /has no room/);
    },
  },
  ...["stop", "start"].map(
    (moment): Hazard => ({
      name: `a leader that is lost while the services ${moment}`,
      async disturb(cell) {
        const db = earlier(cell, "db");
        const isBack = () => db.endMs && (cell.operation.data === "stays" || cell.running("db"));
        await cell.until(moment === "stop" ? () => earlier(cell, "web").isKilled : isBack);
        const { leader } = cell.scene.cluster;
        assert(leader, "the cluster has a leader to lose");
        leader.crash("kill");
        await cell.scene.sleep(5_000);
        leader.start();
      },
      check: assertDone,
    }),
  ),
  ...HOLD_HAZARDS,
];
