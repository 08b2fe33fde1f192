import { bytes } from "../core/text.ts";
import { useOwnAnswer } from "../use-answer.ts";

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
