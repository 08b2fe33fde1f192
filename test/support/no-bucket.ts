import type { ErrandRunDeps } from "../../src/bucket/errand-run.ts";
import type { BucketCatalog } from "../../src/control/ports.ts";

const fail = (): Promise<never> => Promise.reject(new Error("this test sets no bucket"));

/** For leaders of clusters without a bucket. */
export const NO_CLUSTER_BACKUP: ErrandRunDeps["cluster"] = { backUp: fail, verify: fail };

export const NO_CATALOG: ErrandRunDeps["catalog"] & BucketCatalog = {
  open: fail,
  list: fail,
  isPartial: fail,
  takeOver: fail,
  prepare: fail,
  complete: fail,
  expire: fail,
  check: fail,
};
