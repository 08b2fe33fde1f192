/** Each transaction of pgbench adds the same amount to all four tables. A damaged database starts too. */
export const PGBENCH_SUMS = `SELECT count(*), sum(delta), (SELECT sum(abalance) FROM pgbench_accounts),
  (SELECT sum(tbalance) FROM pgbench_tellers), (SELECT sum(bbalance) FROM pgbench_branches)
  FROM pgbench_history`;

/** Returns the number of transactions in the output of `psql -At`. Throws if the sums differ. */
export function transactionsIn(output: string): number {
  const [count, ...sums] = (output.trim().split("\n").at(-1) ?? "").split("|");
  if (sums.length === 4 && new Set(sums).size === 1 && Number(count) > 0) return Number(count);
  throw new Error(`the sums of pgbench differ: ${output}`);
}
