import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { errorMessage } from "../../../src/base/errors.ts";
import { trueTime } from "./clock.ts";
import type { Backup, Store } from "./core/history.ts";
import { GROUPS, timeText } from "./data-actions.ts";
import { PATIENCE_MS } from "./user.ts";
import type { World } from "./world.ts";

/** Each runs the store's own check on a copy in the working directory, and prints the records. */
const CHECKS: Readonly<
  Record<Store, { readonly image: readonly string[]; readonly script: string }>
> = {
  postgres: {
    image: ["--user", "postgres", "postgres:15"],
    script: `rm -f postmaster.pid; pg_ctl -D . -s -w -t 300 -o -F -l /tmp/log start || { cat /tmp/log; exit 1; }
      pg_amcheck --install-missing --heapallindexed -t records postgres; psql -Atc 'SELECT n FROM records'`,
  },
  sqlite: {
    image: ["sqlite:3"],
    script: `sqlite3 app.db 'PRAGMA integrity_check' | tee /dev/stderr | grep -qx ok; sqlite3 app.db 'SELECT n FROM records'`,
  },
  uploads: { image: ["sqlite:3"], script: "find files -type f -exec cat {} +" },
};

async function recordsIn(world: World, store: Store, atMs: number): Promise<readonly number[]> {
  const dir = await mkdtemp(join(world.lab.dir, "backup-"));
  const options = { timeoutMs: PATIENCE_MS };
  const unpack = 'swarmd volume export "$0" --at "$1" | tar -C "$2" --numeric-owner -xp';
  await world.sound[0].exec(
    ["bash", "-o", "pipefail", "-c", unpack, world.volume(store), timeText(atMs), dir],
    options,
  );
  const { image, script } = CHECKS[store];
  const flags = ["--rm", "--network", "none", "-v", `${dir}:/copy`, "-w", "/copy"];
  const output = await world.builder.docker(
    ["run", ...flags, ...image, "sh", "-ec", script],
    options,
  );
  await rm(dir, { recursive: true });
  return output.split("\n").filter(Boolean).map(Number);
}

/** Restores and checks every backup that is listed. */
export async function* listedBackups(world: World): AsyncGenerator<Backup> {
  for (const stores of GROUPS) {
    const lists = await Promise.all(stores.map(store => world.backupsOf(store)));
    for (const atMs of new Set(lists.flat().map(one => one.atMs))) {
      const read = stores.map(async store => [store, await recordsIn(world, store, atMs)]);
      const outcome = await Promise.all(read).then(
        entries => ({ contents: Object.fromEntries(entries), error: "" }),
        (error: unknown) => ({ contents: {}, error: errorMessage(error) }),
      );
      world.say(
        `the backup of ${stores.join(" and ")} at ${timeText(atMs)}: ${outcome.error || "restored"}`,
      );
      yield { atMs: trueTime(world.jumps, atMs), ...outcome };
    }
  }
}
