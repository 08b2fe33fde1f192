import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import {
  ChangeMonitors,
  HOST_NAMESPACE,
  READS_AFTER_CHANGE,
} from "../../../src/overlay/kernel/change-monitors.ts";

function world() {
  /** The waiting reports of each open subscription, by `NAMESPACE PROTOCOL`. */
  const open = new Map<string, Uint16Array[]>();
  const inodes = new Map([["a", 1]]);
  const refused = new Set<string>();
  const monitors = new ChangeMonitors({
    logger: silentLogger,
    inodeOf: name => inodes.get(name) ?? null,
    subscribe: async (path, protocol) => {
      const key = `${path.split("/").at(-1)} ${protocol}`;
      if (refused.has(key)) throw new Error("EPERM");
      open.set(key, []);
      return { next: () => open.get(key)?.shift() ?? null, close: () => open.delete(key) };
    },
  });
  /** The answers to so many questions. */
  const ask = async (name: string, times: number): Promise<readonly boolean[]> => {
    const answers: boolean[] = [];
    for (let i = 0; i < times; i += 1) answers.push(await monitors.mayHaveChanged(name));
    return answers;
  };
  return { open, refused, inodes, monitors, ask };
}

const all = (count: number, answer: boolean): readonly boolean[] => Array(count).fill(answer);

t.test("a namespace is read after its own changes only", async t => {
  const { open, inodes, ask } = world();
  inodes.set("b", 2);
  for (const name of ["a", "b", HOST_NAMESPACE])
    t.strictSame(await ask(name, 3), [true, true, false]);
  for (const key of ["a 0", "a 12"]) {
    open.get(key)?.push(new Uint16Array(16));
    t.strictSame([await ask("b", 1), await ask(HOST_NAMESPACE, 1)], [[false], [false]]);
    t.strictSame(await ask("a", 3), [true, true, false], key);
  }
});

t.test("rechecks read the host, and the networks in turn", async t => {
  const { inodes, monitors, ask } = world();
  inodes.set("b", 2).set("c", 3);
  const names = ["a", HOST_NAMESPACE, "b", "c"];
  for (const name of names) await ask(name, READS_AFTER_CHANGE);
  for (const spared of ["c", "b", "a"]) {
    monitors.recheck(2);
    for (const name of names) t.strictSame(await ask(name, 1), [name !== spared]);
  }
});

t.test("without a subscription, a namespace is always read", async t => {
  const { open, refused, monitors, ask } = world();
  refused.add("a 12");
  for (const name of ["gone", "a"]) t.strictSame(await ask(name, 6), all(6, true));
  t.equal(open.size, 0);
  refused.clear();
  monitors.recheckAll();
  t.strictSame(await ask("a", 3), [true, true, false]);
  monitors.close();
  t.equal(open.size, 0);
});

t.test("monitors do not hold a namespace that was replaced", async t => {
  const { open, inodes, monitors, ask } = world();
  await ask("a", READS_AFTER_CHANGE + 1);
  inodes.set("a", 7);
  t.strictSame(await ask("a", 1), [true]);
  t.equal(open.size, 2);
  inodes.delete("a");
  t.strictSame(await ask("a", 1), [true]);
  t.equal(open.size, 0);
  inodes.set("a", 8);
  await ask("a", 1);
  monitors.forget("a");
  t.equal(open.size, 0);
});

t.test("monitors of a removed network end although no audit asks for it again", async t => {
  const { open, inodes, monitors, ask } = world();
  await ask("a", 1);
  await ask(HOST_NAMESPACE, 1);
  inodes.delete("a");
  monitors.recheckAll();
  t.equal(open.size, 2, "those of the host stay");
});

t.test("an audit can read everything", async t => {
  const { monitors, ask } = world();
  await ask("a", READS_AFTER_CHANGE);
  t.strictSame(await ask("a", 1), [false]);
  monitors.recheckAll();
  t.strictSame(await ask("a", 2), [true, false]);
});
