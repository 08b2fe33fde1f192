import { readService } from "../../../src/model/service/read-service.ts";
import { releasesOf } from "../../../src/model/state/releases.ts";
import { hostnameOf } from "../../../src/model/state/rows.ts";
import type { StateView } from "../../../src/model/state/view.ts";
import { homesOf } from "../../../src/model/volumes/homes.ts";
import { isUnderWay } from "../../../src/model/volumes/moves.ts";
import { isUpdating } from "../../../src/orchestrator/core/update.ts";
import { type Facts, STORES } from "../../chaos/project/core/history.ts";
import type { Scene } from "./scene.ts";
import { isForkName } from "./seal.ts";
import { DATABASES, volumeOf } from "./shop.ts";
import { serverOf } from "./visitors.ts";

export const ABSENT = "absent";

/**
 * Two versions serve while an update is paused. No command waits for a host that is down or has no session:
 * it serves what it had, until it has found the leader again.
 */
export function mustServeRelease(
  view: StateView,
  host: string,
  hasSession: (nodeId: string) => boolean,
): boolean {
  const isAway = view
    .table("nodes")
    .unordered()
    .filter(node => hostnameOf(node) === host)
    .some(({ id, status }) => status.state === "down" || !hasSession(id));
  return !isAway && !view.serviceByName("shop_web")?.updateStatus?.state.endsWith("paused");
}

/** None while there is no leader. */
export function factsOf(scene: Scene): Facts {
  const { view } = scene;
  if (view === null) return {};
  const service = (name: string) => {
    const row = view.serviceByName(`shop_${name}`);
    return row === undefined || row.pendingDelete ? undefined : readService(row.spec);
  };
  const facts: Record<string, string> = {
    version: service("web")?.image.split(":")[1] ?? ABSENT,
    replicas: String(service("web")?.replicas ?? ABSENT),
    database: DATABASES.filter(service).join(" and ") || ABSENT,
    mount: service("notes")?.mounts.find(({ ReadOnly }) => ReadOnly)?.Target ?? ABSENT,
    cache: service("notes")?.mounts.find(({ Target }) => Target === "/cache")?.Type ?? ABSENT,
  };
  for (const node of view.table("nodes").all()) {
    facts[hostnameOf(node)] = node.spec.Availability;
    for (const store of STORES) {
      if (homesOf(view, volumeOf(store))[0]?.nodeId === node.id)
        facts[`home of ${store}`] = hostnameOf(node);
    }
  }
  const from = scene.chance.pick(scene.sound);
  const page = serverOf(scene, from, "page");
  const hasSession = (id: string): boolean =>
    Boolean(scene.cluster.leader?.manager?.dispatcher?.progress(id));
  if (page !== undefined && mustServeRelease(view, from.name, hasSession))
    facts["served"] = page.version;
  for (const { SecretID = "", SecretName = "" } of service("web")?.secrets ?? []) {
    facts[SecretName.includes("token") ? "token" : "password"] = atob(
      view.table("secrets").get(SecretID)?.spec.Data ?? "",
    );
  }
  return facts;
}

/** Throws what is still under way. */
export function checkAtRest({ view, cluster }: Scene): void {
  if (view === null) throw new Error("there is no leader");
  const managers = cluster.leader?.manager?.service.status().managers ?? [];
  const [open] = [
    ...managers
      .filter(({ reachable }) => !reachable)
      .map(({ nodeId }) => `${nodeId} is unreachable`),
    ...view
      .table("nodes")
      .unordered()
      .filter(({ status }) => status.state !== "ready")
      .map(({ id }) => `${id} is not ready`),
    ...view
      .table("moves")
      .unordered()
      .filter(isUnderWay)
      .map(({ phase }) => `a move is ${phase}`),
    ...releasesOf(view, "shop")
      .filter(({ state }) => state === "deploying")
      .map(({ number }) => `release ${number} is deploying`),
    ...view
      .table("services")
      .unordered()
      .filter(isUpdating)
      .map(({ spec }) => `${spec.Name} is updating`),
  ];
  if (open !== undefined) throw new Error(open);
}

export function leftoversOf({ machines }: Scene): readonly string[] {
  return machines.flatMap(({ name, volumes, engine }) =>
    [
      ...[...volumes.byName.keys()].filter(one => /^swarmd-(stage|trash)-/.test(one)),
      ...[...engine.running.values()]
        .filter(one => one.waiting)
        .map(one => `paused ${one.program}`),
    ].map(what => `${what} on ${name}`),
  );
}

/** The rows and volumes of forks. */
export function forkLeftoversOf({ view, machines }: Scene): readonly string[] {
  if (view === null) return ["no leader"];
  const objects = (["services", "networks", "secrets", "configs"] as const).flatMap(table =>
    view
      .table(table)
      .unordered()
      .map(({ spec }) => spec.Name),
  );
  return [
    ...objects,
    // Only a lasting fork may leave its name.
    ...view
      .table("forks")
      .unordered()
      .filter(({ state, purpose }) => state !== "removed" || purpose !== "staging")
      .map(({ id }) => `${id} in forks`),
    ...(["releases", "backups"] as const).flatMap(table =>
      view
        .table(table)
        .unordered()
        .map(({ id }) => `${id} in ${table}`),
    ),
    ...view
      .table("volumes")
      .unordered()
      .map(({ name }) => `${name} in volumes`),
    ...machines.flatMap(({ name, volumes }) =>
      [...volumes.byName.keys()].map(volume => `${volume} on ${name}`),
    ),
  ].filter(isForkName);
}
