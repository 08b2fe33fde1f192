import { BUCKET_ID } from "../../src/model/state/bucket-rows.ts";
import { type Change, patchOf } from "../../src/model/state/change.ts";
import { stackOf } from "../../src/model/state/stack-names.ts";
import type { StateView } from "../../src/model/state/view.ts";
import type { HeldAction, HoldKind } from "../../src/model/volumes/holds.ts";
import { homesOf } from "../../src/model/volumes/homes.ts";
import { standbysOf } from "../../src/model/volumes/standbys.ts";
import { usersOf } from "../../src/model/volumes/users.ts";

/** What each hold must bar, as docs/design/volumes.md promises it. */
export const BARRED: Readonly<Record<HoldKind, readonly HeldAction[]>> = {
  "replaced-cluster": ["start", "run", "backup", "move", "removal"],
  "partial-restore": ["start", "backup"],
  "restored-state": ["start", "backup", "move", "removal"],
  "behind-standby": ["start", "run", "backup", "move", "removal"],
  "behind-backup": ["backup", "move", "removal"],
  "older-disk": ["move", "removal"],
};

/**
 * The change with which the leader would put the volume on hold. `replaced-cluster` needs a bucket, and
 * `behind-standby` a standby with a copy. `partial-restore` lasts only while a service is stopped.
 */
export function causeHold(view: StateView, kind: HoldKind, name: string): Change {
  const [home] = homesOf(view, name);
  if (home === undefined) throw new Error(`no node has volume ${name}`);
  switch (kind) {
    case "replaced-cluster":
      return { op: "patch", table: "bucket", id: BUCKET_ID, fields: { replacedAtMs: view.nowMs } };
    case "partial-restore": {
      const stack = stackOf(usersOf(view, name)[0]?.service.spec.Labels);
      const project = {
        id: "partial",
        stack,
        atMs: view.nowMs,
        by: "admin",
        interruptsJobs: false,
      };
      const place = { id: "partial", names: [name], fromId: "", toId: home.nodeId, project };
      const end = { phase: "failed", isTorn: true, message: "canceled" } as const;
      const row = { kind: "restore", ...place, ...end, bytes: 0, copiedBytes: 0 } as const;
      return { op: "create", table: "moves", row };
    }
    case "restored-state":
      return patchOf("volumes", home, { trust: "outdated" });
    case "behind-standby": {
      const [standby] = standbysOf(view, [name]);
      if (!standby?.copy) throw new Error(`volume ${name} has no standby`);
      return patchOf("standbys", standby, { isArmed: false, isHomeEmpty: true, isHomeOlder: true });
    }
    case "behind-backup":
    case "older-disk": {
      const wentBack = { byMs: 3_600_000, hasNewerBackup: kind === "behind-backup" };
      return patchOf("volumes", home, { wentBack });
    }
  }
}
