import t from "tap";
import { sumInLanes } from "../../../scripts/test-runner/lanes.ts";
import type { Outcome } from "../../../scripts/test-runner/outcome.ts";
import { expectedMinutes } from "../../../scripts/test-runner/times.ts";

function outcome(passed: number, failed: number): Outcome {
  return { passed, failed, leftOut: [{ name: `test ${passed}`, reason: "no lab" }] };
}

t.test("all results count, in any order", async t => {
  const first = Promise.withResolvers<Outcome>();
  const answers = [
    first.promise,
    Promise.resolve(outcome(10, 1)),
    Promise.resolve(outcome(100, 0)),
  ];
  const started: number[] = [];
  const sum = await sumInLanes({ busy: [0, 1, 2], waiting: [] }, 2, async index => {
    started.push(index);
    if (index === 2) first.resolve(outcome(1, 1));
    return (await answers[index]) ?? outcome(0, 0);
  });
  t.match(sum, { passed: 111, failed: 2 });
  t.strictSame(sum.leftOut.map(({ name }) => name).sort(), ["test 1", "test 10", "test 100"]);
  t.strictSame(started, [0, 1, 2], "the steps start in their order");
});

t.test("one busy step runs beside those that wait", async t => {
  const ends = new Map<string, PromiseWithResolvers<Outcome>>();
  const end = async (name: string): Promise<void> => {
    ends.get(name)?.resolve(outcome(1, 0));
    ends.delete(name);
    await new Promise(resolve => setImmediate(resolve));
  };
  const queues = { busy: ["unit 1", "unit 2", "unit 3"], waiting: ["lab 1", "lab 2", "lab 3"] };
  const sum = sumInLanes(queues, 3, name => {
    const result = Promise.withResolvers<Outcome>();
    ends.set(name, result);
    return result.promise;
  });
  t.strictSame([...ends.keys()], ["unit 1", "lab 1", "lab 2"]);
  await end("unit 1");
  t.strictSame([...ends.keys()], ["lab 1", "lab 2", "unit 2"]);
  await end("lab 1");
  t.strictSame([...ends.keys()], ["lab 2", "unit 2", "lab 3"]);
  await end("lab 2");
  t.strictSame(
    [...ends.keys()],
    ["unit 2", "lab 3", "unit 3"],
    "unit tests take the places that labs leave",
  );
  for (const name of [...ends.keys()]) await end(name);
  t.equal((await sum).passed, 6);
});

t.test("the expected time depends on the lanes and on the longest step", async t => {
  t.equal(expectedMinutes([300, 300], 1), 10);
  t.equal(expectedMinutes([300, 300], 2), 5);
  t.equal(expectedMinutes([300, 300], 3), 5);
});
