import { boolParam, countParam, textParam } from "../../../api/http/query.ts";
import { type ApiRoute, operationRoutesOf, ownRoute, required } from "../../../api/route.ts";
import { BOOL, STRING, STRING_MAP, struct } from "../../../model/api/shape.ts";
import type { BucketAccess } from "../../../model/state/bucket-rows.ts";
import type { BackupOperations } from "../operations.ts";

const operationRoute = operationRoutesOf<BackupOperations>();

const ACCESS = { Address: STRING, Credentials: STRING_MAP, Password: STRING };

function accessOf(body: {
  readonly Address?: string;
  readonly Credentials?: BucketAccess["credentials"];
  readonly Password?: string;
}): BucketAccess {
  return {
    address: required(body.Address, "Address"),
    credentials: body.Credentials ?? {},
    password: required(body.Password, "Password"),
  };
}

/** Routes of swarmd for the bucket, and the backups in it. */
export const BUCKET_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/bucket",
    page: "read",
    operation: "bucket.status",
    help: "Returns the bucket's address, and the last backup and the problem of each kept volume.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/bucket",
    operation: "bucket.set",
    body: struct("bucket", { ...ACCESS, StartsWeekly: BOOL }),
    args: ({ body }) => ({
      ...accessOf(body),
      ...(body.StartsWeekly !== undefined && { startsWeekly: body.StartsWeekly }),
    }),
    help:
      "Sets the bucket: `Address`, `Credentials` (variables for S3) and `Password`. " +
      "`StartsWeekly` turns the weekly start of each compose project on or off. " +
      "`unableNodes` counts the nodes that cannot make backups, and the warnings name them.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/bucket/keys",
    isLogged: true,
    operation: "bucket.keys",
    help: "Returns what the recovery file has: the address, the credentials and the password.",
  }),
  operationRoute({
    method: "DELETE",
    pattern: "/swarmd/v1/bucket",
    operation: "bucket.unset",
    help: "Stops making backups. Those in the bucket stay.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/bucket/backup",
    operation: "bucket.backUp",
    query: { volume: textParam() },
    args: ({ query }) => ({ name: query.volume }),
    help: "Requests a backup of `?volume=`, or of everything. Returns the names to wait for.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/bucket/check",
    operation: "bucket.check",
    help: "Requests a test restore of the newest backups. Returns their names.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/bucket/check-start",
    operation: "bucket.checkStart",
    help:
      "Requests that each compose project is started from its newest backup, in a temporary fork. " +
      "Returns their names. The bucket's `startChecks` has the results.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/bucket/resume",
    operation: "bucket.resume",
    query: { force: boolParam },
    help:
      "Lets a restored cluster write to the bucket, unless another one has written since the restore. " +
      "`?force=true`: takes the bucket over as it is.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/bucket/volumes/{name}",
    operation: "volume.snapshots",
    help: "Returns the complete backups of a volume, the newest first.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/bucket/volumes/{name}/restore",
    operation: "volume.restore",
    query: {
      to: textParam(),
      at: countParam(0),
      force: boolParam,
      ifOff: boolParam,
      plan: boolParam,
    },
    args: ({ params, query }, { deps }) => ({
      name: params.name.split(",")[0] ?? "",
      others: params.name.split(",").slice(1),
      id: deps.ids.newId(),
      to: query.to,
      atMs: query.at === 0 ? null : query.at,
      force: query.force,
      ifOff: query.ifOff,
      isPlan: query.plan,
    }),
    help:
      "Starts a move that restores the newest backup, or the last one until `?at=` in epoch milliseconds, " +
      "on node `?to=`. `?force=true`: also if a node that is down may still use the volume. " +
      "`?ifOff=true`: the same, unless other nodes reach its host. " +
      "`?plan=true`: starts nothing. The name may list several volumes of a service, with commas.",
  }),
  ownRoute({
    method: "POST",
    pattern: "/swarmd/v1/bucket/restore-cluster",
    access: "admin",
    body: struct("restore", {
      ...ACCESS,
      AdvertiseAddr: STRING,
      ListenAddr: STRING,
      DataPathAddr: STRING,
    }),
    query: { force: boolParam },
    answer: ({ body, query }, { deps, signal }) => {
      const { AdvertiseAddr = "", ListenAddr = "", DataPathAddr = "" } = body;
      const request = {
        advertiseAddr: AdvertiseAddr,
        listenAddr: ListenAddr,
        dataPathAddr: DataPathAddr,
        passphrase: "",
        force: query.force,
      };
      return deps.lifecycle.restoreFromBucket(request, accessOf(body), signal);
    },
    help:
      "Restores the newest state and its images on this node, as a new cluster. The body is that which " +
      "sets the bucket, with `AdvertiseAddr`, `ListenAddr` and `DataPathAddr`.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/bucket/recover",
    operation: "bucket.recover",
    query: { plan: boolParam },
    args: ({ query }) => ({ isPlan: query.plan }),
    help:
      "Removes the nodes of a restored cluster that have not come back. Returns the volumes to restore, " +
      "and the constraints that no node meets. `?plan=true`: removes nothing.",
  }),
] as const satisfies readonly ApiRoute[];
