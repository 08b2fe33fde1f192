import assert from "node:assert/strict";
import type { Command } from "../../chaos/project/core/history.ts";
import type { Container } from "../project/engine.ts";
import { type Cell, DATABASE_START_MS } from "./cell.ts";

/** What the containers must show after an operation. */

export function earlier({ before }: Cell, name: string): Container {
  const container = before.find(({ program }) => program === name);
  assert(container, `${name} ran before the operation`);
  return container;
}

export function assertStopsAfter(cell: Cell, later: string, first: string): void {
  const [{ signalMs }, { endMs }] = [earlier(cell, later), earlier(cell, first)];
  assert(signalMs && endMs && endMs <= signalMs, `${later} is stopped after the end of ${first}`);
}

/** The operation has done its work, and has stopped and started the services in their order. */
export function assertDone(cell: Cell, { code }: Command): void {
  const { operation, scene } = cell;
  assert.equal(code, 0, "the command succeeds");
  for (const name of ["web", "worker"]) assertStopsAfter(cell, "db", name);
  const running = ["db", "web", "worker"].filter(name => cell.running(name));
  assert.deepEqual(running, operation.data === "stays" ? [] : ["db", "web", "worker"]);
  const db = cell.running("db");
  if (db === undefined) return;
  assert.deepEqual(db.mounts.get("shop_data")?.records, operation.data === "moves" ? [1, 2] : [1]);
  assert.equal(
    db.host !== cell.home,
    operation.data === "moves",
    "the database has the right host",
  );
  for (const { program, startMs } of scene.containers) {
    if (startMs < cell.startMs || !["web", "worker", "migrate"].includes(program)) continue;
    assert(startMs >= db.startMs + DATABASE_START_MS, `${program} starts when db is healthy`);
  }
}

/** The operation has failed for this reason, and has stopped nothing. */
export function assertRefused({ before }: Cell, { code, output }: Command, reason: RegExp): void {
  assert.equal(code, 1, "the command fails");
  assert.match(output, reason);
  assert.deepEqual(
    before.flatMap(({ isKilled, program }) => (isKilled ? program : [])),
    [],
  );
}
