import type { RowMeta } from "../../model/state/row-meta.ts";

/** A time as Go prints it: RFC 3339 in UTC, without trailing zeros. */
export function timeText(epochMs: number): string {
  return new Date(epochMs).toISOString().replace(/\.?0*Z$/, "Z");
}

/** The fields with which every object of the cluster begins. */
export function metaDto(row: RowMeta): object {
  return {
    ID: row.id,
    Version: { Index: row.version },
    CreatedAt: timeText(row.createdAtMs),
    UpdatedAt: timeText(row.updatedAtMs),
  };
}

/**
 * Returns `{ [name]: value }` for spreading into an answer, or `{}` if the value is empty, like Go's
 * `omitempty`.
 */
export function optional<T>(name: string, value: T | undefined | null | "" | 0 | false): object {
  if (value === undefined || value === null || value === "" || value === 0 || value === false) {
    return {};
  }
  return Array.isArray(value) && value.length === 0 ? {} : { [name]: value };
}
