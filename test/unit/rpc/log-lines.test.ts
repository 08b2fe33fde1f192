import * as fc from "fast-check";
import t from "tap";
import type { LogBatch } from "../../../src/model/node/logs.ts";
import { IN_BATCHES } from "../../../src/model/previous-release/requests.ts";
import { LogLines } from "../../../src/rpc/gen/swarmd/v1/control.ts";
import { decodeLines, encodeLines, resized } from "../../../src/rpc/log-lines.ts";
import { assertProperty } from "../../support/properties.ts";

const LINE = {
  taskId: "t",
  nodeId: "n",
  stream: "stdout",
  timestampNs: 1n,
  data: Buffer.from("line"),
  attrs: {},
} as const;

function textOf(batch: LogBatch): string {
  return batch
    .map(({ taskId, nodeId, stream, timestampNs, data, attrs }) =>
      [taskId, nodeId, stream, timestampNs, data.toHex(), JSON.stringify(attrs)].join(),
    )
    .join("\n");
}

t.test("lines arrive unchanged in both forms", async () => {
  const line = fc.record({
    taskId: fc.constantFrom("a", "b"),
    nodeId: fc.constant("n"),
    stream: fc.constantFrom("stdout", "stderr"),
    timestampNs: fc.bigInt(0n, 2n ** 63n),
    data: fc.uint8Array(),
    attrs: fc.constantFrom({}, { a: "1" }, { a: "2" }),
  });
  await assertProperty(
    fc.property(fc.array(line), fc.constantFrom(IN_BATCHES, {}), (batch, request) => {
      const sent = LogLines.encode(encodeLines(batch, request)).finish();
      return textOf(decodeLines(LogLines.decode(sent))) === textOf(batch);
    }),
  );
});

t.test("only a daemon that asks for packed lines gets them", async t => {
  const unpacked = encodeLines([LINE], { inBatches: true });
  t.strictSame([unpacked.lines.length, unpacked.packed], [1, undefined]);
  const { lines, packed } = encodeLines([LINE, LINE], IN_BATCHES);
  t.strictSame([lines.length, packed?.origins.length], [0, 1]);
});

t.test("damaged records are refused", async t => {
  const { origins = [], records = Buffer.alloc(0) } = encodeLines([LINE], IN_BATCHES).packed ?? {};
  const damaged = [
    { origins: [], records },
    { origins, records: records.subarray(0, -1) },
    { origins, records: records.subarray(0, 5) },
  ];
  for (const packed of damaged) {
    t.throws(() => decodeLines({ lines: [], packed }), { code: "invalid_argument" });
  }
});

t.test("attributes count for the size of a batch", async t => {
  const line = { ...LINE, attrs: { label: "x".repeat(300_000) } };
  async function* batches() {
    yield* [[], [line, line, line]];
  }
  const sizes = await Array.fromAsync(resized(batches()), ({ length }) => length);
  t.strictSame(sizes, [2, 1]);
});
