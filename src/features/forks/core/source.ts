import { refusePlainly } from "../../../control/core/errors.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import type { LeftOut } from "../../../model/answers/fork-views.ts";
import type { StackRequest } from "../../../model/answers/stack-request.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { leftOutOf } from "../../../model/forks/seal.ts";
import { serviceCode } from "../../../model/service/code.ts";
import {
  authOf,
  withObjectIds,
  withRegistryAuth,
  withTargets,
} from "../../../model/service/edit-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import { declaredRole, roleOf, runsContinuously } from "../../../model/service/role.ts";
import { apiSpecOf, type Intent, placedNowhere } from "../../../model/service/stopped-spec.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import type { Fork } from "../../../model/state/fork-rows.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { currentOf, lastDownOf, releasesOf } from "../../../model/state/releases.ts";
import { type Service, specRowId } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { specsToRestore } from "../../releases/core/steps.ts";
import { withoutWork } from "../../releases/core/undo-steps.ts";

/** Turns production back into the request that would deploy it. `forkRequest` gives that other names. */

/** The release of production with which a fork begins. */
export interface Source {
  readonly release: Release;
  /** Without those that are left out, so that the fork does not get their secrets either. */
  readonly services: readonly Intent<NamedSpec>[];
  readonly leftOut: readonly LeftOut[];
}

/**
 * A fork of the present data gets the services as they run, also after a failed release or a change by
 * another client. If production has got a release since the copy, the recorded specs count.
 */
export function sourceOf(
  view: StateView,
  { of, release: number, isOfBackup }: Pick<Fork, "of" | "release" | "isOfBackup">,
): Source {
  const releases = releasesOf(view, of);
  const release = releases.find(other => other.number === number);
  if (release === undefined) refusePlainly(`release ${number} of ${of} is no longer recorded`);
  const all =
    !isOfBackup && currentOf(releases) === release
      ? servicesOfStack(view, of).map(service => runningIntent(view, service))
      : recordedIntents(view, release);
  const leftOut = leftOutOf(all.map(({ spec }) => spec));
  const services = all.filter(({ spec }) => leftOut.every(({ service }) => service !== spec.Name));
  return { release, services, leftOut };
}

/** A release records no stops, so the present ones count, unless the whole project is stopped. */
function recordedIntents(view: StateView, release: Release): readonly Intent<NamedSpec>[] {
  const present = servicesOfStack(view, release.stack);
  const runs = present.some(service => runsContinuously(service.spec) && !isStopped(service));
  const stopped = runs ? present.filter(isStopped).map(({ spec }) => spec.Name) : [];
  return specsToRestore(view, release).map(spec => ({
    spec,
    isStopped: stopped.includes(spec.Name),
  }));
}

/** While a new version waits for a dependency, such as a migration that has failed, the old one runs. */
function runningIntent(view: StateView, service: Service): Intent<NamedSpec> {
  const running = view
    .table("serviceSpecs")
    .get(specRowId(service.id, service.startWait?.runs ?? 0));
  return { spec: running?.spec ?? service.spec, isStopped: service.isStopped };
}

/** Whether the copied data has the work of this job. A hook belongs to each new container of its service. */
export function isDoneJob(spec: NamedSpec): boolean {
  return declaredRole(spec) === "step" && readService(spec).preStartOf === null;
}

/**
 * Keeps a script that has finished in production from running again, and a global job too. Other jobs keep
 * their specs, so that a deployment can tell whether they have changed, and get `skipsFirstRun`.
 */
function withoutRepeat(view: StateView, spec: NamedSpec): NamedSpec {
  if (isDoneJob(spec)) return readService(spec).isGlobal ? placedNowhere(spec) : spec;
  const present = view.serviceByName(spec.Name);
  const hasFinished =
    runsContinuously(spec) &&
    present !== undefined &&
    roleOf(view, present) === "step" &&
    serviceCode(present.spec) === serviceCode(spec);
  return hasFinished ? (withoutWork(spec) ?? placedNowhere(spec)) : spec;
}

export function requestOf(view: StateView, { release, services }: Source): StackRequest {
  const removed = lastDownOf(releasesOf(view, release.stack))?.down?.networks ?? [];
  const networks = new Map(
    [...removed, ...view.table("networks").all()].map(({ id, spec }) => [id, spec]),
  );
  const specs = services
    .map(intent => apiSpecOf({ ...intent, spec: withoutRepeat(view, intent.spec) }))
    // A companion comes after its main service.
    .toSorted(
      (a, b) => Number(readService(a).main !== null) - Number(readService(b).main !== null),
    );
  const targets = new Set(specs.flatMap(spec => readService(spec).networks.map(one => one.Target)));
  const secrets = objectsOf(view, "secrets", specs);
  const configs = objectsOf(view, "configs", specs);
  const { files, inputs, advice, restartsWith, awaitedHealthy } = release;
  return {
    Networks: [...networks].filter(([id]) => targets.has(id)).map(([, spec]) => spec),
    Secrets: secrets.specs,
    Configs: configs.specs,
    InlineSecrets: secrets.inline,
    InlineConfigs: configs.inline,
    Services: specs.map(spec =>
      withTargets(
        withObjectIds(withRegistryAuth(spec, ""), () => ""),
        id => networks.get(id)?.Name ?? id,
      ),
    ),
    RegistryAuth: Object.fromEntries(specs.map(spec => [spec.Name, authOf(spec)])),
    ...(restartsWith && { RestartsWith: restartsWith }),
    ...(awaitedHealthy && { AwaitedHealthy: awaitedHealthy }),
    ...(inputs && { Inputs: inputs }),
    ...(advice && { Advice: advice }),
    ...(files && { Files: { Compose: files.compose, Env: files.env, Directory: files.directory } }),
  };
}

/** The versions of secrets or configs that the specs use, under the names by which they use them. */
function objectsOf(view: StateView, table: "secrets" | "configs", specs: readonly NamedSpec[]) {
  const references = specs.flatMap(spec => {
    const { secrets, configs } = readService(spec);
    return table === "secrets"
      ? secrets.map(ref => [ref.SecretName ?? "", ref.SecretID ?? ""] as const)
      : configs.map(ref => [ref.ConfigName ?? "", ref.ConfigID ?? ""] as const);
  });
  const rows = [...new Map(references)].map(([Name, id]) => {
    const row = view.table(table).get(id);
    if (row === undefined) refusePlainly(`${Name} is no longer among the ${table}`);
    return { ...row, spec: { ...row.spec, Name } };
  });
  return {
    specs: rows.map(({ spec }) => spec),
    inline: rows.filter(({ isInline }) => isInline).map(({ spec }) => spec.Name),
  };
}
