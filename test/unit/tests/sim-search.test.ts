import t from "tap";
import { parseSimArgs } from "../../sim/args.ts";
import { search } from "../../sim/search.ts";

type Answer = (mode: string, seed: number, seeds: number, stop: AbortController) => string;

/** Each batch takes 20 s. `answer` gives its last line. */
async function searched(minutes: number, answer: Answer) {
  const stop = new AbortController();
  const lines: string[] = [];
  let nowMs = 0;
  const failed = await search(
    { firstSeed: 100, minutes, lanes: 1 },
    {
      run: async (mode, [, seed, , seeds]) => {
        nowMs += 20_000;
        const output = `progress\n${answer(mode.name, Number(seed), Number(seeds), stop)}\n`;
        return { code: 0, output, timedOut: false };
      },
      nowMs: () => nowMs,
      print: line => lines.push(line),
      interrupt: stop.signal,
    },
  );
  return { failed, text: lines.join("\n") };
}

const passes = (seeds: number) => JSON.stringify({ ran: seeds, failed: null });
const breaks = (seed: number) =>
  JSON.stringify({ ran: 1, failed: { seed, violation: { checker: "truth", text: "a lie" } } });

t.test("a search plays all modes, goes on after failures, and groups them", async t => {
  const { failed, text } = await searched(2, (mode, seed, seeds) =>
    mode === "project" ? breaks(seed) : passes(seeds),
  );
  t.equal(failed, 2);
  t.equal(
    text.slice(text.indexOf("truth (")),
    [
      "truth (2)",
      "  npm run sim -- --project --seed 115",
      "    a lie",
      "  npm run sim -- --project --seed 200",
      "    a lie",
      "",
      "seeds: 30 cluster, 2 project, 80 standby; 2 failed",
    ].join("\n"),
  );
});

t.test("a crash of the simulator is a failure, and an interruption is not", async t => {
  const { failed, text } = await searched(30, (mode, _seed, _seeds, stop) => {
    if (mode === "cluster") return "TypeError: broken\n    at somewhere";
    stop.abort();
    return "";
  });
  t.equal(failed, 1);
  t.match(text, "crashes (1)\n  npm run sim -- --seed 100 --seeds 15\n    TypeError: broken");
  t.match(text, /^interrupted; seeds: /m);
});

t.test("a search needs its time, and takes no mode", async t => {
  t.strictSame(parseSimArgs(["--search", "--minutes", "3"]), { kind: "search", minutes: 3 });
  t.throws(() => parseSimArgs(["--search"]), /--minutes takes a whole number/);
  t.throws(() => parseSimArgs(["--search", "--minutes=1", "--project"]), /only --minutes/);
  t.throws(() => parseSimArgs(["--minutes=1"]), /needs --search/);
});
