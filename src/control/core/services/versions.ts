import { deepEqual } from "../../../base/deep-equal.ts";
import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import type { Secret } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";

/**
 * Versions of secrets and configs. The content of an object never changes. The name always belongs to the
 * newest version, so that all clients find it. Services refer to earlier versions by id.
 */

export type ObjectTable = "secrets" | "configs";

/** An earlier version is renamed to `NAME_ID`, with both parts cut so that it has at most 64 characters. */
const NAME_CHARS = 51;
const ID_CHARS = 12;

export function objectNamed(view: StateView, table: ObjectTable, name: string): Secret | undefined {
  return view
    .table(table)
    .unordered()
    .find(({ spec }) => spec.Name === name);
}

export function objectIdsOf(spec: ServiceSpec): readonly string[] {
  const { secrets, configs } = readService(spec);
  return [...secrets.map(ref => ref.SecretID ?? ""), ...configs.map(ref => ref.ConfigID ?? "")];
}

function hasContent({ spec }: Secret, { Data, Driver, Templating }: Secret["spec"]): boolean {
  return deepEqual([spec.Data, spec.Driver, spec.Templating], [Data, Driver, Templating]);
}

/** Deletes the earlier versions that no task or rollback needs. The one with `keptId` always stays. */
export function pruneVersions(
  view: StateView,
  table: ObjectTable,
  name: string,
  keptId: string | null = null,
): readonly Change[] {
  const earlier = view
    .table(table)
    .unordered()
    .filter(({ versionOf }) => versionOf === name);
  if (earlier.length === 0) return [];
  const specs = [
    ...view
      .table("services")
      .unordered()
      .flatMap(service => service.previousSpec ?? []),
    ...view
      .table("serviceSpecs")
      .unordered()
      .map(({ spec }) => spec),
    ...view
      .table("releases")
      .unordered()
      .flatMap(({ services }) => services),
  ];
  const used = new Set([keptId, ...specs.flatMap(objectIdsOf)]);
  return earlier.filter(({ id }) => !used.has(id)).map(({ id }) => ({ op: "delete", table, id }));
}

export interface Revision {
  /** The object that has the name afterwards. */
  readonly id: string;
  readonly changes: readonly Change[];
}

/** Gives a name this content. Reuses an earlier version with the same content, so that nothing restarts. */
export function revise(
  view: StateView,
  table: ObjectTable,
  wanted: Pick<Secret, "spec" | "isInline">,
  newId: string,
): Revision {
  const { spec } = wanted;
  const { Name: name } = spec;
  const put = (old: Secret | undefined, row: Omit<Secret, keyof RowTimes>): Change =>
    old === undefined
      ? { op: "create", table, row }
      : { op: "update", table, row, ifVersion: old.version };
  const present = objectNamed(view, table, name);
  if (present !== undefined && hasContent(present, spec)) {
    const isSame =
      deepEqual(present.spec.Labels ?? {}, spec.Labels ?? {}) &&
      present.isInline === wanted.isInline;
    return { id: present.id, changes: isSame ? [] : [put(present, { ...wanted, id: present.id })] };
  }
  const earlier = view
    .table(table)
    .unordered()
    .find(row => row.versionOf === name && hasContent(row, spec));
  const id = earlier?.id ?? newId;
  const retired = (old: Secret): Change => {
    const Name = `${name.slice(0, NAME_CHARS)}_${old.id.slice(0, ID_CHARS)}`;
    return patchOf(table, old, { spec: { ...old.spec, Name }, versionOf: name });
  };
  const changes = [
    ...pruneVersions(view, table, name, id),
    ...(present === undefined ? [] : [retired(present)]),
    put(earlier, { ...wanted, id }),
  ];
  return { id, changes };
}

type RowTimes = Pick<Secret, "version" | "createdAtMs" | "updatedAtMs">;
