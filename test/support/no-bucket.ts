import type { ErrandRunDeps } from "../../src/bucket/errand-run.ts";

const fail = (): Promise<never> => Promise.reject(new Error("this test sets no bucket"));

/** For leaders of clusters without a bucket. */
export const NO_CLUSTER_BACKUP: ErrandRunDeps["cluster"] = {
  backUp: fail,
  expire: fail,
  verify: fail,
};
