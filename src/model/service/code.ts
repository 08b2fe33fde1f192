import { fnvHash } from "../../base/hash.ts";
import type { ServiceSpec } from "../api/service-spec.ts";
import type { ReleaseFields } from "../state/release-rows.ts";
import type { Service } from "../state/rows.ts";
import { imagesOf } from "./images.ts";
import { readService } from "./read-service.ts";

/**
 * Fingerprints of a service's *code*: the settings that decide what it does to its data, which are its
 * images, command, variables, mounts and configs. A restore compares them to learn which code has run on
 * the data. Backups store these fingerprints, so their computation must never change.
 */

/** The fingerprint of a service's code. Replicas, restarts, ports and limits do not count. */
export function serviceCode(spec: ServiceSpec): string {
  const settings = readService(spec);
  const { Command, Args, Env, Configs } = settings.container;
  const mounts = settings.mounts.map(({ Source = "", Target }) => `${Source}:${Target}`);
  const sets = [
    imagesOf(settings),
    mounts,
    Env ?? [],
    (Configs ?? []).map(config => config.ConfigID),
  ];
  return fingerprint([settings.name, Command ?? [], Args ?? [], sets.map(set => set.toSorted())]);
}

export function projectCode(specs: readonly ServiceSpec[]): string {
  return fingerprint(specs.map(serviceCode).sort());
}

function fingerprint(value: unknown): string {
  return fnvHash(JSON.stringify(value)).toString(16);
}

/**
 * The fingerprint of a release's code. A rollback or restore has the fingerprint of the release to which
 * it returns, although it may leave the specs of jobs unchanged.
 */
export function releaseCode(
  releases: readonly ReleaseFields[],
  {
    code,
    origin,
    returnsTo,
    services,
  }: Pick<ReleaseFields, "code" | "origin" | "returnsTo" | "services">,
): string {
  // A stored fingerprint takes precedence.
  if (code !== undefined) return code;
  const repeated =
    origin === "compose up" ? undefined : releases.find(({ number }) => number === returnsTo);
  return repeated === undefined ? projectCode(services) : releaseCode(releases, repeated);
}

/** Whether `code` was first released after `other`. Code that is in none of the releases counts as oldest. */
export function isLaterCode(
  releases: readonly ReleaseFields[],
  code: string,
  other: string,
): boolean {
  const codes = releases.map(release => releaseCode(releases, release));
  return codes.indexOf(code) > codes.indexOf(other);
}

/** A key that changes whenever the job runs again. */
export function runKey({ spec, jobIteration }: Service): string {
  return `${jobIteration}/${spec.TaskTemplate?.ForceUpdate ?? 0}/${serviceCode(spec)}`;
}

/** Whether a restore has discarded the effects of the job's last run. */
export function isUndone(service: Service): boolean {
  return service.undoneRun !== undefined && service.undoneRun === runKey(service);
}

/** Whether the job's present run is left out, because the data of its fork has that work already. */
export function skipsRun({ skipsFirstRun, jobIteration }: Service): boolean {
  return skipsFirstRun === true && jobIteration === 0;
}
