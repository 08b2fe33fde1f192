import t from "tap";
import type { LineListener, LinePrograms } from "../../../src/base/commands.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { countServed } from "../../../src/overlay/core/actual.ts";
import {
  IDLE_MS,
  MAX_PROGRAMS,
  NamespaceCommandPool,
} from "../../../src/overlay/kernel/command-pool.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const NFT_UNKNOWN = {
  "1.0.6": "Error: syntax error, unexpected newline, expecting string",
  "1.1.7": "Error: syntax error, unexpected newline\nexpected any of: <string>, last",
} as const;
type NftVersion = keyof typeof NFT_UNKNOWN;

/** Answers like `nft -i` and `ip -force -batch -` 6.1, in pieces as from a pipe. */
class Programs implements LinePrograms {
  readonly #nft: NftVersion;
  readonly started: string[] = [];
  readonly done: string[] = [];
  killed = 0;
  /** The next programs end instead of reading. */
  deaf = false;
  /** The programs no longer answer. */
  stuck = false;
  /** Inodes of namespaces that have been replaced. */
  readonly others = new Map<string, number | null>();

  constructor(nft: NftVersion) {
    this.#nft = nft;
  }

  start(command: readonly string[], { onOutput, onEnded }: LineListener) {
    const text = command.join(" ");
    this.started.push(text);
    const isNft = text.includes("nft");
    let isOver = false;
    const end = (): void => {
      if (!isOver) onEnded();
      isOver = true;
    };
    if (this.deaf) setImmediate(end);
    const say = (line: string): void => {
      for (const piece of line.match(/[\s\S]{1,7}/g) ?? []) onOutput(piece);
    };
    let lines = 0;
    const read = (line: string): void => {
      lines += 1;
      if (line.startsWith("swarmd_mark_")) {
        if (isNft) say(`${NFT_UNKNOWN[this.#nft]}\n${line}\n      ^\n`);
        else say(`Object "${line}" is unknown, try "ip help".\nCommand failed -:${lines}\n`);
      } else if (line === "fatal") {
        say("No such device\n");
        end();
      } else if (line.includes("nope")) {
        say(
          isNft
            ? `Error: No such file\n${line}\n    ^^^^\n`
            : `Cannot find it\nCommand failed -:${lines}\n`,
        );
      } else this.done.push(line);
    };
    return {
      write: (input: string): void => {
        if (this.stuck) return;
        setImmediate(() => {
          for (const line of input.split("\n")) if (!isOver && line !== "") read(line);
        });
      },
      kill: async () => {
        this.killed += 1;
        end();
      },
    };
  }
}

function world(nft: NftVersion = "1.0.6") {
  const programs = new Programs(nft);
  const clock = new VirtualClock();
  const inodeOf = async (name: string): Promise<number | null> =>
    programs.others.has(name) ? (programs.others.get(name) ?? null) : 1;
  const pool = new NamespaceCommandPool({ programs, inodeOf, clock, logger: silentLogger });
  return { programs, clock, pool };
}

for (const [tool, version] of [
  ["nft", "1.0.6"],
  ["nft", "1.1.7"],
  ["ip", undefined],
] as const) {
  const name = `${tool} ${version ?? ""}`.trim();
  t.test(`one ${name} carries out many changes and names the failed ones`, async t => {
    const { programs, pool } = world(version);
    t.equal(await pool.run("a", tool, "first"), true);
    t.equal(await pool.run("a", tool, "second\nthird"), true);
    await t.rejects(pool.run("a", tool, "nope"), /No such file|Cannot find it/);
    t.equal(
      await pool.run("a", tool, "fourth"),
      true,
      "an earlier error does not fail the next command",
    );
    t.strictSame(programs.done, ["first", "second", "third", "fourth"]);
    t.equal(programs.started.length, 1);
    t.equal(await pool.run("b", tool, "fifth"), true);
    t.equal(programs.started.length, 2, "each namespace has a program of its own");
    await t.rejects(
      pool.run("a", tool, "fatal"),
      { message: "No such device" },
      "the error contains the last output of the program",
    );
  });
}

t.test("a new namespace with an old name gets its own program", async t => {
  const { programs, pool } = world();
  await pool.run("a", "nft", "first");
  programs.others.set("a", 2);
  await pool.run("a", "nft", "second");
  t.equal(programs.started.length, 2);
  t.equal(programs.killed, 1);
  programs.others.set("a", null);
  t.equal(
    await pool.run("a", "nft", "third"),
    false,
    "a command for a missing namespace is refused",
  );
  t.equal(pool.size, 0);
});

t.test("idle programs are ended", async t => {
  const { programs, clock, pool } = world();
  await pool.run("a", "nft", "first");
  await pool.run("a", "ip", "second");
  await pool.run("b", "ip", "third");
  await pool.forget("a");
  t.equal(programs.killed, 2);
  clock.advance(2 * IDLE_MS);
  t.equal(pool.size, 0, "idle programs are ended");
  for (let i = 0; i <= MAX_PROGRAMS; i += 1) await pool.run(`n${i}`, "nft", "more");
  t.equal(pool.size, MAX_PROGRAMS, "the program that was idle for the longest time makes room");
  await pool.close();
  t.equal(programs.killed, programs.started.length);
  t.equal(
    await pool.run("a", "nft", "last"),
    false,
    "after the end of the pool no program is started",
  );
});

t.test("if a program cannot read several commands, each command starts one", async t => {
  const { programs, pool } = world();
  programs.deaf = true;
  t.equal(await pool.run("a", "nft", "first"), false);
  t.equal(await pool.run("a", "nft", "second"), false);
  t.equal(programs.started.length, 1, "a program that does not answer is not started again");
  programs.deaf = false;
  t.equal(await pool.run("a", "ip", "third"), true, "the program for another tool can still work");
  t.equal(
    await pool.run("a", "ip", "x".repeat(100_000)),
    false,
    "a command that is too long is left to a program of its own",
  );
});

t.test("a program that fails in one namespace is still used in others", async t => {
  const { programs, pool } = world();
  t.equal(await pool.run("a", "nft", "first"), true);
  programs.deaf = true;
  t.equal(await pool.run("b", "nft", "second"), false);
  programs.deaf = false;
  t.equal(await pool.run("c", "nft", "third"), true);
});

t.test("a change fails if its program hangs, and its outcome is unknown", async t => {
  const { programs, clock, pool } = world();
  await pool.run("a", "nft", "first");
  programs.stuck = true;
  const asked = pool.run("a", "nft", "second");
  await new Promise(resolve => setImmediate(resolve));
  clock.advance(30_000);
  await t.rejects(asked, { code: "unavailable" });
  programs.stuck = false;
  t.equal(await pool.run("a", "nft", "third"), true, "another program replaces the one that hung");
});

t.test("connections that a container serves are counted from its own sockets", async t => {
  const head =
    "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid\n";
  const row = (local: string, state: string): string =>
    `   0: ${local} 0B01000A:9C40 ${state} 00000000:00000000 00:00000000 00000000     0\n`;
  const mapped = "0000000000000000FFFF00000501000A";
  const text =
    head +
    row("00000000:0050", "0A") +
    row("0501000A:0050", "01") +
    row("0501000A:0050", "03") +
    row("0501000A:0050", "08") +
    row("0501000A:0050", "06") +
    row("0501000A:D431", "01") +
    row("0100007F:0050", "01");
  t.equal(countServed(text), 2, "only open connections that clients have begun count");
  const six = row(`${"0".repeat(32)}:1F90`, "0A") + row(`${mapped}:1F90`, "01");
  const local = row("00000000000000000000000001000000:1F90", "01");
  t.equal(countServed(text + head + six + local), 3);
  t.equal(countServed(""), 0);
});
