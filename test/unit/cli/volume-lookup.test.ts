import t from "tap";
import { findVolume } from "../../../cli/volume/lookup.ts";

/** Which copy a command means by the name of a volume. */

function find(ref: string, ...copies: object[]) {
  const volumes = copies.map((copy, i) => ({
    name: "db",
    nodeId: `n${i}`,
    hostname: `m${i}`,
    state: "left",
    ...copy,
  }));
  return findVolume({ own: async () => volumes } as never, ref);
}

t.test("a name means the copy that services get, also while none mounts it", async t => {
  t.strictSame(await find("db", {}, { state: "in use" }), { node: "n1", name: "db" });
  t.strictSame(await find("db", {}, { isLatest: true }), { node: "n1", name: "db" });
  t.strictSame(await find("m0/db", {}, { isLatest: true }), { node: "n0", name: "db" });
  await t.rejects(find("db", { isLatest: true }, { isLatest: true }), /name m0\/db or m1\/db/);
  await t.rejects(find("db", {}, {}), /name m0\/db or m1\/db/);
});
