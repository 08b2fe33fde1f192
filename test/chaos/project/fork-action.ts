import { FOREIGN_RECORD } from "./core/history.ts";
import { insist, swarmd, type User } from "./user.ts";

const FORK = "shop-test";

/** By service: a script that destroys its stores, and leaves a record that production must never get. */
const DESTRUCTION = {
  orders: `psql -c 'TRUNCATE records' -c 'INSERT INTO records VALUES (${FOREIGN_RECORD})'`,
  notes: `rm -rf /data/* /uploads/*; mkdir /uploads/files; echo ${FOREIGN_RECORD} >/uploads/files/0`,
};

/** Forks the project, destroys the fork's data, and removes it. */
export async function forkAndDestroy(user: User): Promise<void> {
  const inFork = (...args: string[]) => swarmd(user, ["compose", "-p", FORK, ...args]);
  await insist(() => swarmd(user, ["compose", "fork", "--yes", FORK]));
  for (const [service, script] of Object.entries(DESTRUCTION))
    await inFork("exec", "-T", service, "sh", "-ec", script);
  await insist(() => inFork("down", "-v"));
}
