import { text } from "node:stream/consumers";
import t from "tap";
import { loopbackPair } from "../../../src/system/sockets/loopback-pair.ts";

t.test("each pair has the two ends of one connection", async t => {
  const { signal } = new AbortController();
  const pairs = await Promise.all([loopbackPair(signal), loopbackPair(signal)]);
  for (const [index, { near }] of pairs.entries()) near.end(`pair ${index}`);
  t.strictSame(await Promise.all(pairs.map(({ far }) => text(far))), ["pair 0", "pair 1"]);
});

t.test("an aborted call leaves no port open, so this process ends", async t => {
  await t.rejects(loopbackPair(AbortSignal.abort()), { name: "AbortError" });
});
