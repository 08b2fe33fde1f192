import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { formCluster } from "../../lab/cluster.ts";
import { Lab } from "../../lab/lab.ts";
import { clientAddr, DEFAULT_NETWORK } from "../../lab/plan.ts";
import { importProgram } from "../../lab/programs.ts";
import { FaultyS3 } from "../../support/faulty-s3.ts";
import { S3Server } from "../../support/s3-server.ts";
import { parseChaosArgs } from "../args.ts";
import { formatViolations } from "../core/report.ts";
import { Checkout } from "./checkout.ts";
import { meetingsOf, meetingsTable } from "./core/meetings.ts";
import {
  FAULTS,
  roundsOf,
  SICK_FAULTS,
  STANDBY_FAULTS,
  sickRounds,
  UNDO_ACTIONS,
  withActions,
} from "./core/plan.ts";
import { violationsOf } from "./core/rules.ts";
import { Life } from "./life.ts";
import { DISK_MB, World } from "./world.ts";

/**
 * `npm run chaos -- --project`. ../main.ts starts this inside the lab's network, where it is the users,
 * the visitors, the bucket and the receiver. Arguments: the lab's folder, one for records, and the flags.
 */

const [labDir, recordsDir = "", ...flags] = process.argv.slice(2);
const { minutes, seed, rounds, standby, sick } = parseChaosArgs(flags);
const faults = sick ? SICK_FAULTS : standby ? [...FAULTS, ...STANDBY_FAULTS] : FAULTS;
const ADDR = clientAddr(DEFAULT_NETWORK);
/** A runaway write follows the first of so many rounds. */
const RUNAWAY_ROUNDS = 5;
/** The first of so many rounds has an undo. */
const UNDO_ROUNDS = 3;
/** The third of so many rounds has a fork. The rounds that CI plays are not among them. */
const FORK_ROUNDS = 9;
const originMs = Date.now();

function say(text: string): void {
  console.log(`${((Date.now() - originMs) / 1_000).toFixed(1).padStart(7)}  ${text}`);
}

async function prepare(lab: Lab): Promise<Life> {
  const s3 = await S3Server.start({
    addr: ADDR,
    dir: join(lab.dir, "s3"),
    command: words => [...words],
  });
  const world = new World(lab, await FaultyS3.start(s3.address, ADDR), say, standby);
  const { hosts, builder, spare } = world;
  await Promise.all([
    builder.stop(),
    spare.poweroff(),
    importProgram("postgres", [builder], ["postgres:15"]),
    importProgram("sqlite", [builder], ["sqlite:3"]),
    ...hosts.flatMap(host => [host.useOwnDisk(DISK_MB), lab.partition(host.name, spare.name)]),
  ]);
  await formCluster(hosts);
  const checkout = (name: string) =>
    Checkout.create(join(lab.dir, name, "shop"), standby ? "standby" : "keep");
  return new Life(world, [await checkout("first"), await checkout("second")], s3);
}

/** Stops at the first violation, so that the lab is as it was then. */
async function live(life: Life): Promise<void> {
  say(
    `this is ${new Date(originMs).toISOString()} in the hosts' logs, plus the seconds on the left`,
  );
  await life.begin(ADDR);
  const untilMs = Date.now() + minutes * 60_000;
  const plain = roundsOf(seed, faults);
  const withUndo = withActions(seed, plain, UNDO_ACTIONS, number => number % UNDO_ROUNDS === 1);
  const usual = withActions(seed, withUndo, ["fork"], number => number % FORK_ROUNDS === 3);
  for (const round of sick ? sickRounds(seed) : usual) {
    const isOver = rounds.length > 0 ? round.number > Math.max(...rounds) : Date.now() > untilMs;
    if (isOver || !life.isWorking) break;
    if (rounds.length > 0 && !rounds.includes(round.number)) continue;
    await life.play(round);
    const hasRunaway = standby && !sick && round.number % RUNAWAY_ROUNDS === 1 && life.isWorking;
    if (hasRunaway) await life.runAway(seed + round.number);
    if (violationsOf(life.history).length > 0) return;
  }
  await life.end();
}

const life = await prepare(Lab.open(labDir));
await live(life).finally(() =>
  writeFile(join(recordsDir, "history.json"), JSON.stringify(life.history)),
);
const { history } = life;
const violations = violationsOf(history);
console.log(`\n${meetingsTable(meetingsOf(history.rounds), faults)}\n`);
console.log(
  `${history.rounds.length} rounds, ${history.visits.length} visits, ${history.backups.length} backups checked`,
);
console.log(violations.length === 0 ? "nothing was wrong" : formatViolations(violations, originMs));
// The lab ends what still runs in its network.
process.exit(violations.length === 0 ? 0 : 1);
