import { bytes } from "../core/text.ts";
import { useOwnAnswer } from "../use-answer.ts";

const REFRESH_MS = 60_000;

/** The problems of backups, for the top of a page. */
export function BackupProblems({ nowMs }: { readonly nowMs: number }) {
  const { value } = useOwnAnswer("GET /swarmd/v1/bucket", {}, Math.floor(nowMs / REFRESH_MS));
  const faulty = value?.backups.filter(({ problem }) => problem !== "") ?? [];
  if (faulty.length === 0) return null;
  return (
    <p class="card urgent">
      <a href="#/storage">Backups need attention</a>: {faulty.map(({ name }) => name).join(", ")}
    </p>
  );
}

export function Backups() {
  const { value } = useOwnAnswer("GET /swarmd/v1/bucket", {});
  if (value === null) return null;
  return (
    <section>
      <h2>
        Backups <small>{value.address}</small>
      </h2>
      {value.address === "" && <p class="quiet">No bucket is set, so nothing is backed up.</p>}
      {value.backups.length > 0 && (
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
            {value.backups.map(({ name, schedule, last, problem }) => (
              <tr key={name}>
                <td class="first">{name}</td>
                <td>{schedule}</td>
                <td>{last === null ? "never" : new Date(last.atMs).toLocaleString()}</td>
                <td>{last === null ? "" : bytes(last.bytes)}</td>
                <td>
                  <strong>{problem}</strong>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}
