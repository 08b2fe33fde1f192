import type { VolumeView } from "../../../src/model/answers/slot-views.ts";
import type { Chance } from "../../sim/chance.ts";
import { eventually } from "../../support/eventually.ts";
import { pause } from "../pause.ts";
import { isGivenBack } from "./core/check-space.ts";
import type { Runaway } from "./core/history.ts";
import { problemsOf } from "./observe.ts";
import { NEVER, PATIENCE_MS } from "./user.ts";
import type { World } from "./world.ts";

const NAME = "runaway";
const PATIENT = { timeoutMs: PATIENCE_MS, everyMs: 1_000 };
const STATUS_MS = 120_000;
/** As docs/data/standby.md promises. */
const GIVEN_BACK_MS = 600_000;
const FREE = `echo $(($(stat -f -c '%a * %S' "$1") / 1048576))`;
/** Prints its error, and the disk's free space at that moment. */
const WRITE = `cat /dev/urandom 2>&1 >"$2/junk"; ${FREE}`;

/** Returns whether it became so in time. A full disk can leave a question without an answer. */
function within(timeoutMs: number, isSo: () => Promise<boolean>): Promise<boolean> {
  return eventually(isSo, { what: "a runaway's next step", timeoutMs, everyMs: 2_000 }).then(
    () => true,
    () => false,
  );
}

/** Another project with a standby fills the disk of some host, and deletes its file again. */
export async function runAway(world: World, chance: Chance): Promise<Runaway> {
  const startMs = Date.now();
  await world.sound[0].swarmd(
    [
      ...["service", "create", "--name", NAME, "--no-resolve-image", "--init", "--entrypoint", ""],
      ...["--label", "swarmd.data=standby", "--mount", `source=${NAME},target=/data`],
      ...["swarmd/app:1", "sleep", "1d"],
    ],
    PATIENT,
  );
  const find = async (): Promise<VolumeView | undefined> =>
    (await world.get<VolumeView[]>("/swarmd/v1/volumes")).find(
      ({ name, standby }) => name === NAME && standby?.hostname,
    );
  const { hostname } = await eventually(find, { what: "the runaway has a standby", ...PATIENT });
  const host = world.lab.host(hostname);
  const { docker } = host.paths;
  const shell = (script: string): Promise<string> =>
    host.exec(["sh", "-c", script, "sh", docker, `${docker}/volumes/${NAME}/_data`], PATIENT);
  const freeMb = { before: Number(await shell(FREE)), failed: 0, after: 0 };
  let [failedAtMs, wasNamed] = [0, false];
  await world.claim(host, async () => {
    world.say(`FAULT runaway write: ${hostname}, with ${freeMb.before} MB free`);
    const [error = "", free] = (await shell(WRITE)).trim().split("\n");
    if (!error.includes("No space left")) throw new Error(`the runaway write says: ${error}`);
    [failedAtMs, freeMb.failed] = [Date.now(), Number(free)];
    world.say(`the runaway write fails with ${freeMb.failed} MB free`);
    wasNamed = await within(STATUS_MS, async () => {
      const full = (await problemsOf(world)).find(
        ({ text, detail }) => text.startsWith(`The pool of ${hostname} `) && detail.includes(NAME),
      );
      if (full) world.say(`status: ${full.text}: ${full.detail}`);
      return full !== undefined;
    });
    await pause(chance.int(0, 20_000), NEVER);
    await shell('rm "$2/junk"');
    world.say("FAULT runaway write is deleted");
    await within(GIVEN_BACK_MS, async () => {
      freeMb.after = Number(await shell(FREE));
      return isGivenBack(freeMb);
    });
    world.say(`${hostname} has ${freeMb.after} MB free again`);
  });
  await remove(world);
  return { startMs, endMs: Date.now(), failedAtMs, freeMb, wasNamed };
}

async function remove(world: World): Promise<void> {
  const [host] = world.sound;
  await host.swarmd(["service", "rm", NAME], PATIENT);
  await eventually(() => host.swarmd(["volume", "rm", NAME]).then(() => true), {
    what: "the runaway's volume is removed",
    ...PATIENT,
  });
  const isOver = async (): Promise<boolean> =>
    (await problemsOf(world)).every(({ key }) => !/^(pool|disk)\//.test(key));
  // Otherwise the next round, or the end, meets the problem.
  await within(GIVEN_BACK_MS, isOver);
}
