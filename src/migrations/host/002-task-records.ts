import { existsSync } from "node:fs";
import { join } from "node:path";
import { deepEqual } from "../../base/deep-equal.ts";
import { withoutCredentials } from "../../worker/core/credentials.ts";
import { LevelLocalStore } from "../../worker/local-store.ts";
import { withFlags } from "../rows/001-task-flags.ts";
import type { HostStep } from "./step.ts";

/**
 * Release 0.1 stored registry credentials with the worker's tasks. Their statuses get the same fields as
 * those in the cluster's state, which the worker's next report replaces.
 */
export const taskRecords: HostStep = {
  what: "remove credentials from the worker's tasks, and store why they have failed as fields",
  async run({ dataDir }) {
    const dir = join(dataDir, "worker");
    if (!existsSync(dir)) return;
    const store = await LevelLocalStore.open(dir);
    try {
      const changed = (await store.load()).flatMap(record => {
        const assigned = withoutCredentials(record.assigned);
        const next = { ...record, assigned, status: withFlags(record.status) };
        return deepEqual(next, record) ? [] : next;
      });
      await store.save(changed, []);
      // Also without changes, because an interrupted run may have made them.
      await store.compact();
    } finally {
      await store.close();
    }
  },
};
