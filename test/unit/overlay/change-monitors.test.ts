import t from "tap";
import type { LineListener, LineProgram, LinePrograms } from "../../../src/base/commands.ts";
import {
  ChangeMonitors,
  FIRST_READS,
  HOST_NAMESPACE,
  MAX_MONITORED,
  MAX_PRINTED_CHARS,
  READS_AFTER_CHANGE,
} from "../../../src/overlay/kernel/change-monitors.ts";

/** Monitors that report what the test tells them. */
class Programs implements LinePrograms {
  readonly running = new Map<string, LineListener>();

  start(command: readonly string[], listener: LineListener): LineProgram {
    const text = command.join(" ");
    this.running.set(text, listener);
    return {
      write: () => undefined,
      kill: async () => {
        this.running.delete(text);
      },
    };
  }

  of(...words: readonly string[]): LineListener {
    const found = [...this.running].find(([text]) => words.every(word => text.includes(word)));
    if (found === undefined) throw new Error(`no monitor of ${words.join(" ")}`);
    return found[1];
  }
}

function world() {
  const programs = new Programs();
  const inodes = new Map([["a", 1]]);
  const inodeOf = async (name: string): Promise<number | null> => inodes.get(name) ?? null;
  const monitors = new ChangeMonitors({ programs, inodeOf });
  /** The answers to so many questions. */
  const ask = async (name: string, times: number): Promise<readonly boolean[]> => {
    const answers: boolean[] = [];
    for (let i = 0; i < times; i += 1) answers.push(await monitors.mayHaveChanged(name));
    return answers;
  };
  return { programs, inodes, monitors, ask };
}

const all = (count: number, answer: boolean): readonly boolean[] => Array(count).fill(answer);

t.test("a namespace is read after a change only", async t => {
  const { programs, ask } = world();
  t.same(
    await ask("a", FIRST_READS),
    all(FIRST_READS, true),
    "the first checks read the kernel, because the monitors may not listen yet",
  );
  t.same(await ask("a", 2), [false, false]);
  for (const tool of ["ip monitor", "nft monitor"]) {
    programs.of("netns/a", tool).onOutput("something");
    t.same(await ask("a", READS_AFTER_CHANGE), all(READS_AFTER_CHANGE, true), tool);
    t.same(await ask("a", 1), [false], tool);
  }
});

t.test("namespaces are told apart", async t => {
  const { programs, inodes, ask } = world();
  inodes.set("b", 2);
  for (const name of ["a", "b", HOST_NAMESPACE]) await ask(name, FIRST_READS);
  programs.of("netns/b", "nft").onOutput("something");
  t.same(await ask("a", 1), [false]);
  t.same(await ask("b", 1), [true]);
  t.same(await ask(HOST_NAMESPACE, 1), [false]);
});

t.test("without a monitor, a namespace is always read", async t => {
  const { programs, inodes, monitors, ask } = world();
  t.same(await ask("gone", 6), all(6, true));
  t.equal(programs.running.size, 0);
  await ask("a", FIRST_READS);
  programs.of("netns/a", "nft").onEnded();
  t.same(await ask("a", 3), all(3, true));
  await monitors.distrust();
  await ask("a", FIRST_READS);
  t.same(
    await ask("a", 1),
    [false],
    "the monitors were started again, and nothing has changed since",
  );
  for (let i = 0; i < MAX_MONITORED; i += 1) {
    inodes.set(`n${i}`, 10 + i);
    await ask(`n${i}`, FIRST_READS);
  }
  t.same(
    await ask(`n${MAX_MONITORED - 1}`, 3),
    all(3, true),
    "above the limit of monitors a namespace is always read",
  );
  await monitors.close();
  t.equal(programs.running.size, 0);
});

t.test("monitors do not hold a namespace that was replaced", async t => {
  const { programs, inodes, monitors, ask } = world();
  await ask("a", FIRST_READS + 1);
  inodes.set("a", 7);
  t.same(await ask("a", 1), [true]);
  t.equal(programs.running.size, 2);
  inodes.delete("a");
  t.same(await ask("a", 1), [true]);
  t.equal(programs.running.size, 0);
  inodes.set("a", 8);
  await ask("a", 1);
  await monitors.forget("a");
  t.equal(programs.running.size, 0);
});

t.test("monitors of a removed network end although no audit asks for it again", async t => {
  const { programs, inodes, monitors, ask } = world();
  await ask("a", 1);
  await ask(HOST_NAMESPACE, 1);
  inodes.delete("a");
  await monitors.distrust();
  t.equal(programs.running.size, 2, "those of the host stay");
});

t.test("an audit can read everything", async t => {
  const { monitors, ask } = world();
  await ask("a", FIRST_READS);
  t.same(await ask("a", 1), [false]);
  await monitors.distrust();
  t.same(await ask("a", 2), [true, false]);
});

t.test("a monitor that has printed much is replaced", async t => {
  const { programs, monitors, ask } = world();
  await ask("a", FIRST_READS);
  const before = programs.of("netns/a", "nft");
  before.onOutput("x".repeat(MAX_PRINTED_CHARS));
  await monitors.distrust();
  await ask("a", 1);
  t.equal(programs.of("netns/a", "nft"), before);
  before.onOutput("x");
  await monitors.distrust();
  await ask("a", 1);
  t.not(programs.of("netns/a", "nft"), before);
});

t.test("neighbours that the kernel finds by itself are not a change", async t => {
  const { programs, ask } = world();
  await ask("a", FIRST_READS);
  const { onOutput } = programs.of("netns/a", "ip monitor");
  onOutput("Deleted ff02::16 dev vx0 lladdr 33:33:00:00:00:16 NOARP \n");
  onOutput("fe80::53:ffff:fe00:1 dev up0 lladdr 02:53:ff:00:00:01 router STALE \n");
  t.same(await ask("a", 1), [false]);
  const changes = [
    "Deleted 192.0.2.9 dev vx0 lladdr 02:53:00:00:00:01 NOARP PERMANENT \n",
    "169.254.64.1 dev vx0 lladdr 02:53:00:00:00:01 PERMANENT \n",
    "Deleted 169.254.64.1 dev vx0 FAILED \n",
    "Deleted 10.0.1.5 via 169.254.64.2 dev vx0 onlink \n",
  ];
  for (const change of changes) {
    onOutput(`Deleted ff02::16 dev vx0 lladdr 33:33:00:00:00:16 NOARP \n${change}`);
    t.same(await ask("a", 3), [true, true, false], change);
  }
});
