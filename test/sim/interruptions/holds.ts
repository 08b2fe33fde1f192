import assert from "node:assert/strict";
import type { Change } from "../../../src/model/state/change.ts";
import type { StateView } from "../../../src/model/state/view.ts";
import { HOLD_KINDS, type HoldKind, holdsOfKind } from "../../../src/model/volumes/holds.ts";
import { homesOf } from "../../../src/model/volumes/homes.ts";
import type { Command } from "../../chaos/project/core/history.ts";
import { BARRED, causeHold } from "../../support/holds.ts";
import type { Cell } from "./cell.ts";
import { assertRefused } from "./rules.ts";
import type { Hazard, Operation } from "./table.ts";

/** A hazard for each hold on the project's volume. */

const VOLUME = "shop_data";
/** Long enough for the services to stop or start. */
const SETTLE_MS = 30_000;

const REASONS: Readonly<Record<HoldKind, RegExp>> = {
  "replaced-cluster": /another cluster has replaced this one/,
  "partial-restore": /has failed half-way/,
  "restored-state": /has an old copy/,
  "behind-standby": /has newer data than its home/,
  "behind-backup": /is older than the last backup/,
  "older-disk": /has gone back in time/,
};

async function submit({ scene }: Cell, change: (view: StateView) => Change): Promise<void> {
  const store = scene.cluster.leader?.manager?.store;
  assert(store, "the cluster has a leader");
  await store.submit([change(store.view)], new AbortController().signal);
}

/** These hosts have no pools, so the standby is only a row. */
function standbyOnM3(view: StateView): Change {
  const nodeId = view.nodesByHostname("m3")[0]?.id ?? "";
  const copy = { nodeId, hostname: "m3", round: "round", atMs: view.nowMs };
  const place = { homeId: homesOf(view, VOLUME)[0]?.nodeId ?? "", nodeIds: [nodeId], copy };
  const row = { id: "standby", names: [VOLUME], ...place, isArmed: false, reason: "" };
  return { op: "create", table: "standbys", row };
}

async function arrange(cell: Cell, kind: HoldKind): Promise<void> {
  if (kind === "partial-restore") await cell.must("compose stop");
  if (kind === "behind-standby") await submit(cell, standbyOnM3);
  await submit(cell, view => causeHold(view, kind, VOLUME));
  await cell.scene.sleep(SETTLE_MS);
  if (BARRED[kind].includes("run")) assert(!cell.running("db"), "the hold stops the database");
}

/** A restore chooses the data, but only that of a project makes its volumes fit each other. */
function endsHold({ kind, data }: Operation, hold: HoldKind): boolean {
  if (data !== "is restored" || hold === "replaced-cluster") return false;
  return hold !== "partial-restore" || kind !== "volume restore";
}

async function check(cell: Cell, command: Command, kind: HoldKind): Promise<void> {
  const { scene, operation } = cell;
  if (operation.data === "moves" && BARRED[kind].includes("move"))
    assertRefused(cell, command, REASONS[kind]);
  else if (operation.data === "is restored" && kind === "replaced-cluster")
    assert.match(command.output, REASONS[kind], "the command says why the services wait");
  else assert.equal(command.code, 0, "the command succeeds");
  await scene.sleep(SETTLE_MS);
  const copies = scene.machines.flatMap(({ volumes }) => [...volumes.byName.values()]);
  assert(
    copies.some(({ Name, folder }) => Name.startsWith(VOLUME) && folder.records.includes(2)),
    "the last write is kept",
  );
  assert(scene.view, "the cluster has a leader");
  const isHeld = holdsOfKind(scene.view, VOLUME, kind).length > 0;
  assert.equal(isHeld, !endsHold(operation, kind), "only a choice of the data ends the hold");
  if (!isHeld) {
    if (kind === "partial-restore") await cell.must("compose start");
    assert.deepEqual(cell.running("db")?.mounts.get(VOLUME)?.records, [1]);
  } else if (BARRED[kind].includes("start")) await assertNoStart(cell, kind);
}

async function assertNoStart(cell: Cell, kind: HoldKind): Promise<void> {
  await cell.must("node update --availability active HOME");
  if (!cell.running("db")) assertRefusedStart(await cell.run("compose scale db=1"), kind);
  await cell.must("service update --detach --force --replicas 1 shop_db");
  await cell.scene.sleep(SETTLE_MS);
  const started = cell.scene.containers.filter(({ startMs }) => startMs >= cell.startMs);
  assert.deepEqual(
    started.map(({ program }) => program),
    [],
  );
}

function assertRefusedStart({ code, output }: Command, kind: HoldKind): void {
  assert.equal(code, 1, "compose scale fails");
  assert.match(output, REASONS[kind]);
}

export const HOLD_HAZARDS: readonly Hazard[] = HOLD_KINDS.map(kind => ({
  name: `the hold ${kind}`,
  arrange: cell => arrange(cell, kind),
  check: (cell, command) => check(cell, command, kind),
}));
