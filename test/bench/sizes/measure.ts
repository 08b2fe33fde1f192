import { readFile, writeFile } from "node:fs/promises";
import type { Lab } from "../../lab/lab.ts";
import { fieldMb } from "../cluster/memory.ts";
import { readEach, sum, ticksOf } from "../cluster/processes.ts";
import { type Cost, type Scene, scriptOf } from "./scene.ts";
import type { Row, Side } from "./subject.ts";
import type { Viewer } from "./viewer.ts";

const TICKS_PER_S = 100;
/** proc_pid_clear_refs(5): sets the peak of the resident memory to its present size. */
const RESET_PEAK = "5";

export interface Sample extends Cost {
  /** Absent if there is no plain tool. */
  readonly plainS?: number;
  /** How far the peak of a daemon lay above its size before. */
  readonly daemonMb?: number;
  /** Of both daemons, with the programs that they have run. */
  readonly daemonCpuS?: number;
}

/** Runs both sides of a row. Throws if a script fails, a result is wrong or the leader changes. */
export async function measure(scene: Scene, row: Row, viewer: Viewer): Promise<Sample> {
  const timed = async (side: Side): Promise<Cost> => {
    const script = scriptOf(row.run, side);
    if (script === undefined || scriptOf(row.check, side) === undefined)
      throw new Error(`the side "${side}" lacks a script or its check`);
    return scene.timed(side, script);
  };
  const { visit } = row;
  await scene.run(row.before, ["own"]);
  const own = await besideDaemons(scene.lab, () =>
    visit ? viewer.timed(visit, scene) : timed("own"),
  );
  if (!visit) await scene.run(row.check, ["own"]);
  const sample = row.printsSeconds ? { seconds: Number(await scene.output("own")) } : own;
  if (row.beside === undefined) return sample;
  await scene.run(row.before, ["plain"]);
  const { seconds: plainS } = await timed("plain");
  await scene.run(row.check, ["plain"]);
  return { ...sample, plainS };
}

async function besideDaemons(lab: Lab, work: () => Promise<Cost>): Promise<Sample> {
  const pids = (await Promise.all(lab.hosts().map(host => host.pid()))).filter(pid => pid !== null);
  const peaksMb = (): number[] => readEach(pids, "status").map(text => fieldMb(text, "VmHWM"));
  const elections = await electionsOf(lab);
  for (const pid of pids) await writeFile(`/proc/${pid}/clear_refs`, RESET_PEAK);
  const [beforeMb, ticks] = [peaksMb(), ticksOf(pids)];
  const cost = await work();
  const daemonMb = Math.max(0, ...peaksMb().map((mb, i) => mb - (beforeMb[i] ?? 0)));
  const daemonCpuS = (ticksOf(pids) - ticks) / TICKS_PER_S;
  if ((await electionsOf(lab)) > elections) throw new Error("the managers held an election");
  return { ...cost, daemonMb, daemonCpuS };
}

async function electionsOf(lab: Lab): Promise<number> {
  const logs = await Promise.all(lab.hosts().map(({ logPath }) => readFile(logPath, "utf8")));
  const count = sum(logs.map(log => log.split("this manager is the leader").length - 1));
  if (count === 0) throw new Error("the daemons' logs do not even have the first election");
  return count;
}
