import { setMaxListeners } from "node:events";
import { parseArgs } from "node:util";
import { clusterActivities } from "./cluster.ts";
import { growthOf } from "./growth.ts";
import { partActivities } from "./parts.ts";

/** Measures the activities and prints a line for each. `build.ts` starts it. */

const { values, positionals } = parseArgs({
  options: { count: { type: "string", default: "1000" }, short: { type: "boolean" } },
  allowPositionals: true,
});
const count = Number(values.count);
if (!Number.isInteger(count) || count < 1) throw new Error("--count must be a positive integer");
const [wanted, undo] = [new Set(positionals), [] as (() => unknown)[]];
const owner = { teardown: (step: () => unknown) => void undo.unshift(step) };
const end = async (code: number): Promise<never> => {
  for (const step of undo.splice(0)) await step();
  // The daemons never stop by themselves.
  process.exit(code);
};
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => end(1));
process.on("uncaughtException", error => {
  console.error(error);
  void end(1);
});
setMaxListeners(0);

let leaks = 0;
for (const start of [partActivities, clusterActivities]) {
  if (positionals.length > 0 && wanted.size === 0) break;
  const chosen = (await start(owner)).filter(
    ({ name }) => positionals.length === 0 || wanted.delete(name),
  );
  // A measurement costs more than the short form of an activity.
  const groups = values.short ? [chosen] : chosen.map(activity => [{ ...activity, count }]);
  for (const group of groups.filter(({ length }) => length > 0)) {
    const { rounds, bytesPerRound, limit } = await growthOf(group);
    if (bytesPerRound > limit) leaks += 1;
    const round = group.map(one => `${one.count} ${one.name}`).join(", ");
    const verdict = bytesPerRound > limit ? "LEAK" : "ok";
    console.log(
      `${verdict}: ${bytesPerRound} bytes (limit ${limit}) in round ${rounds} of ${round}`,
    );
  }
}
if (wanted.size > 0) throw new Error(`no such activity: ${[...wanted].join(", ")}`);
await end(leaks === 0 ? 0 : 1);
