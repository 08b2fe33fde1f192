import { promotion, whyNotArmed } from "../../src/features/standby/core/arming.ts";
import { failoverProblems } from "../../src/features/standby/core/problems/failovers.ts";
import { standbyProblems } from "../../src/features/standby/core/problems/standbys.ts";
import { missingStandbys } from "../../src/features/standby/core/purpose.ts";
import type { NodeDescription } from "../../src/model/state/rows.ts";
import type { Standby, StandbyFields } from "../../src/model/state/standby-rows.ts";
import { DataCluster, type DataForm } from "./data-cluster.ts";

/** `db` runs on n1 with the volumes `data` and `files`, and `web` shares `files`. The standby is on n2. */
export class Scene extends DataCluster {
  /** The Raft ids of the managers that do not vote. */
  readonly unreachable = new Set<number>();

  constructor() {
    super(3);
    for (const raftId of [1, 2, 3]) {
      const row = { id: String(raftId), nodeId: `n${raftId}`, raftId, addr: "" };
      this.store.put({ op: "create", table: "members", row });
    }
    this.deploy("db", { ...DB, host: "==n1" }).rest();
    this.deploy("db", DB)
      .deploy("web", { volumes: ["files"] })
      .rest();
    const atMs = this.clock.nowMs();
    const chain = { id: "first", epochs: "e,e", verifiedAtMs: atMs };
    const copy = { nodeId: "n2", hostname: "n2", round: "r", atMs, chain };
    const [missing = { homeId: "", names: [] }] = missingStandbys(this.store.view);
    const row = { id: "s", ...missing, copy, nodeIds: ["n2"], isArmed: true, reason: "" };
    this.store.put({ op: "create", table: "standbys", row });
  }

  get row(): Standby {
    const row = this.store.view.table("standbys").get("s");
    if (row === undefined) throw new Error("the standby is gone");
    return row;
  }

  get blocker(): string | null {
    const votes = (raftId: number): boolean => !this.unreachable.has(raftId);
    return whyNotArmed(this.store.view, this.row, { nowMs: this.clock.nowMs(), votes });
  }

  get problems(): string {
    const [{ view }, nowMs] = [this.store, this.clock.nowMs()];
    const all = [...standbyProblems(view, nowMs, true), ...failoverProblems(view, nowMs)];
    return all
      .map(({ level, text, detail, command }) => `${level}: ${text}: ${detail}: ${command}`)
      .join("\n");
  }

  describe(id: string, fields: Partial<NodeDescription>): void {
    const { description } = this.store.view.table("nodes").get(id) ?? {};
    if (description)
      this.store.put({
        op: "patch",
        table: "nodes",
        id,
        fields: { description: { ...description, ...fields } },
      });
  }

  patch(fields: Partial<StandbyFields>): this {
    this.store.put({ op: "patch", table: "standbys", id: "s", fields });
    return this;
  }

  down(id: string): this {
    this.setNode(id, "down", "active");
    return this;
  }

  /** Returns whether the leader promotes. */
  promote(moveId = "m"): boolean {
    const changes = promotion(this.store.view, this.row, {
      moveId,
      nowMs: this.clock.nowMs(),
    });
    if (changes.length > 0) this.store.put(...changes);
    return changes.length > 0;
  }
}

export const DB: DataForm = { data: "standby", volumes: ["data", "files"] };
