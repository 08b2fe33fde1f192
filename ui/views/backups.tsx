import {
  type BackupRow,
  type BucketView,
  backupRows,
} from "../../src/model/answers/bucket-views.ts";
import { directoryName } from "../../src/model/volumes/directories.ts";
import { ago, bytes, dateTime } from "../core/text.ts";
import { useOwnAnswer } from "../use-answer.ts";
import { Unread } from "./parts.tsx";

interface Props {
  /** The volumes and directories that get a row even without backups. */
  readonly names: readonly string[];
  /** If it is set, other data gets no row. */
  readonly stack?: string;
  readonly nowMs: number;
}

function rowsOf(bucket: BucketView, { names, stack }: Props): readonly BackupRow[] {
  const neverSaved = { service: "", last: null };
  const rows = new Map<string, BackupRow>(backupRows(bucket).map(row => [row.name, row]));
  for (const { place, reason } of bucket.unsaved ?? []) {
    const name = stack && place.startsWith("/") ? directoryName(stack, place) : place;
    rows.getOrInsert(name, { ...neverSaved, name, problem: reason });
  }
  for (const name of names) rows.getOrInsert(name, { ...neverSaved, name });
  return [...rows.values()].filter(({ name }) => stack === undefined || names.includes(name));
}

export function Backups(props: Props) {
  const { value, error } = useOwnAnswer("GET /swarmd/v1/bucket", {});
  if (value === null) return <Unread what="The backups" error={error} />;
  const rows = value.address === "" ? [] : rowsOf(value, props);
  return (
    <section aria-label="Backups">
      <h2>
        Backups <small>{value.address}</small>
      </h2>
      {value.address === "" && <p class="quiet">No bucket is set, so nothing is backed up.</p>}
      {rows.length > 0 && (
        <table class="rows">
          <thead>
            <tr>
              <th>Volume</th>
              <th>Schedule</th>
              <th>Last backup</th>
              <th>Size</th>
              <th>Problem</th>
            </tr>
          </thead>
          <tbody>
            {rows.map(({ name, schedule = "none", last, problem }) => (
              <tr key={name}>
                <td class="first">{name}</td>
                <td>{schedule}</td>
                <td class="number">
                  {last === null ? "never" : ago(last.atMs, props.nowMs)}{" "}
                  <small>
                    {last && dateTime(last.atMs)}
                    {last?.hasOldDump && " (old dump)"}
                  </small>
                </td>
                <td class="number">{last && bytes(last.bytes)}</td>
                <td class="bad">{problem}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}
