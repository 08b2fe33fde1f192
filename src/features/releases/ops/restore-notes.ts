import { servicesOfStack } from "../../../control/core/lookup.ts";
import type { Moment } from "../../../control/core/services/service-rows.ts";
import type { ProjectRestoreView } from "../../../model/answers/project-data.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { serviceCode } from "../../../model/service/code.ts";
import { hostPathOf, writtenPaths } from "../../../model/service/host-paths.ts";
import { readService } from "../../../model/service/read-service.ts";
import { roleOf } from "../../../model/service/role.ts";
import type { DataHistory } from "../../../model/state/data-history.ts";
import { otherCodeText } from "../../../model/state/data-history.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isInside } from "../../../model/text/clean-path.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import { directoryName, isDirectory, readDirectory } from "../../../model/volumes/directories.ts";
import { homesOf, hostOfVolume } from "../../../model/volumes/homes.ts";
import { keepsData, mountedNames } from "../../../model/volumes/users.ts";
import { hasNoData } from "../../backups/core/coverage.ts";
import { recordOf } from "../../backups/core/project-backups.ts";
import { unseenText } from "../../backups/core/undone-jobs.ts";
import type { Step } from "../core/steps.ts";
import type { Choice } from "./restore-choice.ts";

/**
 * The notes in the plan of a project's restore: what is not restored, and what may not fit the data.
 *
 * The *history* of saved data records which code had run on it. A job such as a migration is *unseen* if
 * the history does not show its work.
 */

const PASSWORD_VARIABLE = /^\w*PASS\w*=/i;

/** The volumes and the paths of hosts that these services can write. */
function writablePlaces(
  view: StateView,
  stack: string,
  specs: readonly NamedSpec[],
): ReadonlySet<string> {
  const paths = specs
    .flatMap(writtenPaths)
    .map(({ path }) => path)
    .filter(path => !hasNoData(view, directoryName(stack, path)));
  const places = specs.flatMap(spec =>
    readService(spec).mounts.flatMap(mount => {
      const { Type = "volume", Source = "", ReadOnly } = mount;
      if (ReadOnly || Source === "" || Type === "image" || hostPathOf(mount) !== null) return [];
      // A templated name stands for one volume for each replica.
      const ofSlots = Source.includes("{{") ? [...mountedNames({ id: "", spec }).keys()] : [];
      return ofSlots.length > 0 ? ofSlots : Source;
    }),
  );
  return new Set([...paths, ...places].sort());
}

export function describeRestore(
  moment: Moment,
  stack: string,
  choice: Choice,
  steps: readonly Step[],
): Pick<ProjectRestoreView, "notes" | "staying" | "unseenJobs" | "otherCode"> {
  const { view } = moment;
  const { sources, target, history } = choice;
  const services = servicesOfStack(view, stack);
  const present = services.map(({ spec }) => spec);
  const specs = target?.services ?? present;
  const later = releasesOf(view, stack).filter(({ number }) => target && number > target.number);
  const isNotRestored = (place: string): boolean =>
    sources.every(({ name }) =>
      isDirectory(name) ? !isInside(readDirectory(name).path, place) : name !== place,
    );
  // Places that the restore does not change: `staying` are those of the restored services, and `added`
  // those that only later releases have.
  const staying = [...writablePlaces(view, stack, specs)].filter(isNotRestored);
  const added = [
    ...writablePlaces(view, stack, [...present, ...later.flatMap(release => release.services)]),
  ].filter(place => isNotRestored(place) && !staying.includes(place));
  // If data that was saved for a release has no history, it dates from the end of that release. All its
  // jobs had run by then, so none is unseen.
  const unseen = target && !history ? [] : jobsMissingFromData(view, specs, history);
  const notes = [
    ...choice.notes,
    ...historyNotes(choice),
    ...(unseen.length > 0 ? [unseenText(stack, unseen)] : []),
    ...staying.map(place => `${place} is not in this backup, and keeps its present data.`),
    ...added.flatMap(place => addedNote(view, place)),
    ...steps.flatMap(passwordNote),
    ...earlierSecretNotes(
      view,
      steps.flatMap(({ after }) => after ?? []),
    ),
  ];
  return {
    notes,
    staying,
    unseenJobs: unseen,
    ...(history?.others.length && { otherCode: otherCodeText(history.others) }),
  };
}

/** The names of the services that run once (the role `step`), and whose work is not in the history. */
export function jobsMissingFromData(
  view: StateView,
  specs: readonly NamedSpec[],
  history: DataHistory | undefined,
): readonly string[] {
  return specs
    .filter(spec => roleOf(view, { id: view.serviceByName(spec.Name)?.id ?? "", spec }) === "step")
    .filter(spec => !history?.jobs.includes(serviceCode(spec)))
    .map(({ Name }) => Name);
}

function historyNotes({ sources, history }: Choice): readonly string[] {
  // Only backups in the bucket have an `id`.
  const backups = sources.filter(source => "id" in source);
  const record = recordOf(backups);
  const unknown = record ? "" : ", or which volumes the project had";
  return [
    ...(history ? [] : [`It is not recorded which code had run on this data${unknown}.`]),
    ...(history?.others.length
      ? [`This data has what ${otherCodeText(history.others)} did to it.`]
      : []),
    ...(record?.oldDumps ?? []).map(
      name => `${name} did not run at that time, so its dump is older than the backup.`,
    ),
    ...backups
      .filter(({ isLive }) => isLive)
      .map(
        ({ name }) =>
          `${name} was copied without a pause: a database in it is damaged, so load its dump.`,
      ),
  ];
}

/**
 * The note for a volume or path that a later release has added. The restore does not remove it, because it
 * may hold imported data.
 */
function addedNote(view: StateView, place: string): readonly string[] {
  const text = `${place} came with a later release, and keeps its present data. A retry will find that`;
  const homes = homesOf(view, place).map(home => `${hostOfVolume(view, home)}/${place}`);
  if (homes.length > 0)
    return [`${text}, unless you then run: swarmd volume rm ${homes.join(" ")}`];
  // A volume with backups and without a home was removed.
  return backupOf(view, place) ? [] : [`${text}.`];
}

function passwordNote({ before, after }: Step): readonly string[] {
  if (before === undefined || after === undefined || !keepsData(before)) return [];
  const passwords = (spec: NamedSpec): string =>
    (readService(spec).container.Env ?? [])
      .filter(variable => PASSWORD_VARIABLE.test(variable))
      .sort()
      .join();
  if (passwords(before.spec) === passwords(after)) return [];
  return [
    `${after.Name} gets an earlier password. ` +
      "If you had changed it in the database before the backup, change it back there.",
  ];
}

/**
 * Warns of secrets that get their earlier content. They may have been changed after a leak, or together
 * with the password in a database.
 */
export function earlierSecretNotes(
  view: StateView,
  specs: readonly NamedSpec[],
): readonly string[] {
  const names = specs.flatMap(spec => {
    const { secrets } = readService(view.serviceByName(spec.Name)?.spec);
    const present = new Map(secrets.map(({ SecretName, SecretID }) => [SecretName, SecretID]));
    const isOfStack = (id = ""): boolean =>
      stackOf(view.table("secrets").get(id)?.spec.Labels) !== "";
    const changed = readService(spec).secrets.filter(({ SecretName, SecretID }) => {
      const presentId = present.get(SecretName);
      return presentId !== undefined && presentId !== SecretID;
    });
    return changed
      .filter(({ SecretID }) => isOfStack(SecretID))
      .map(({ SecretName }) => SecretName);
  });
  return [...new Set(names)].map(
    name =>
      `secret ${name} gets its earlier content. If you have revoked that, deploy the earlier code instead`,
  );
}
