import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import { askAll, type QuestionCarrier } from "../../../src/model/node/ask.ts";
import { never } from "../../support/control-calls.ts";

t.test("each node has its checked answer, or the reason why it has none", async t => {
  const carrier: QuestionCarrier = {
    ask: async nodeId => {
      if (nodeId === "down") throw new SwarmError("unavailable", "the node has no session");
      return nodeId === "faulty" ? {} : { host: { cpus: "many", memoryBytes: 5 } };
    },
  };
  const { answers, silent } = await askAll(
    carrier,
    ["up", "down", "faulty"],
    { kind: "usage" },
    never,
  );
  t.strictSame([...answers], [["up", { host: { cpus: 0, memoryBytes: 5 }, tasks: [] }]]);
  t.match(Object.fromEntries(silent), { down: "no session", faulty: "its answer is invalid" });
});

t.test("pages are joined, and endless ones are refused", async t => {
  const carrier: QuestionCarrier = {
    ask: async (nodeId, question) => {
      const isFirst = !("after" in question);
      return nodeId === "endless" || isFirst ? { images: ["a"], last: "a" } : { images: ["b"] };
    },
  };
  const { answers, silent } = await askAll(carrier, ["up", "endless"], { kind: "images" }, never);
  t.strictSame([...answers], [["up", { images: ["a", "b"] }]]);
  t.strictSame([...silent], [["endless", "the node's response is too large"]]);
});
