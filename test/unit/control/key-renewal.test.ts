import { execFileSync } from "node:child_process";
import t from "tap";
import { MS_PER_DAY } from "../../../src/base/units.ts";
import { expiryProblems } from "../../../src/features/status/core/problems/expiry.ts";
import type { AccessEntry } from "../../../src/model/state/rows.ts";
import { MemoryStore } from "../../support/memory-store.ts";

/** The advice of `status` for ci, whose first key has five days left. */
function advice(...keys: readonly Partial<AccessEntry>[]): readonly string[] {
  const store = new MemoryStore();
  const untilMs = Date.UTC(2040, 0);
  for (const [i, key] of keys.entries()) {
    const usual = {
      name: "ci",
      role: "deploy",
      project: "shop",
      address: "",
      usedAtMs: 0,
    } as const;
    const row = { id: `k${i}`, ...usual, expiresAtMs: untilMs + i * 80 * MS_PER_DAY, ...key };
    store.put({ op: "create", table: "access", row });
  }
  return expiryProblems(store.view, [], untilMs - 5 * MS_PER_DAY).map(({ command }) => command);
}

t.test("the advice for a key has its role, project and address", async t => {
  t.strictSame(advice({ role: "admin", project: "" }), [
    "swarmd access add ci --role admin > ~/ci.tar",
  ]);
  for (const address of ["swarm.example.com:2376", "[2001:db8::1]:443"]) {
    const script = `HOME=$PWD; swarmd() { echo "$@"; }; ${advice({ address })}; cat ci.tar`;
    const words = execFileSync("bash", ["-O", "failglob", "-c", script], { cwd: t.testdir() });
    t.equal(String(words), `access add ci --role deploy --project shop --address ${address}\n`);
  }
});

t.test("only a key that keeps the right ends the warning", async t => {
  t.strictSame(advice({}, {}), []);
  t.strictSame(advice({ role: "view" }, {}), []);
  t.strictSame(advice({}, { role: "view" }), advice({}));
  t.strictSame(advice({}, { project: "blog" }), advice({}));
});
