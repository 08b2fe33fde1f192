import { dataText, standbyText } from "../../src/model/answers/slot-views.ts";
import type { FeedNamed } from "../../src/state/feed/core/objects.ts";
import type { Picture } from "../../src/state/feed/core/picture.ts";
import { byName, bytes } from "../core/text.ts";
import { useOwnAnswer } from "../use-answer.ts";
import { Backups } from "./backups.tsx";
import { Commands } from "./parts.tsx";

/** Lists secrets, configs and volumes. The page never asks for the content of secrets. */
export function StoragePage({ picture }: { readonly picture: Picture }) {
  const { secret, config } = picture.tables;
  return (
    <>
      <h1>Storage</h1>
      <Names title="Secrets" objects={[...secret.values()]} />
      <Names title="Configs" objects={[...config.values()]} />
      <Volumes />
      <Backups />
      <Commands
        lines={[
          "swarmd secret ls",
          "swarmd config ls",
          "swarmd volume ls --all",
          "swarmd bucket status",
        ]}
      />
    </>
  );
}

interface NamesProps {
  readonly title: string;
  readonly objects: readonly FeedNamed[];
}

function Names({ title, objects }: NamesProps) {
  const sorted = [...objects].sort((a, b) => byName(a.name, b.name));
  return (
    <section>
      <h2>
        {title} <small>{sorted.length}</small>
      </h2>
      {sorted.length > 0 && (
        <ul class="card names">
          {sorted.map(({ id, name }) => (
            <li key={id}>{name}</li>
          ))}
        </ul>
      )}
    </section>
  );
}

function Volumes() {
  const { value, error } = useOwnAnswer("GET /swarmd/v1/volumes", { query: { all: true } });
  const hasStandbys = value?.some(({ standby }) => standby !== undefined);
  return (
    <section>
      <h2>
        Volumes <small>{value?.length}</small>
      </h2>
      {error !== "" && <p class="card urgent">{error}</p>}
      {value !== null && value.length > 0 && (
        <table class="rows">
          <thead>
            <tr>
              <th>Volume</th>
              <th>Host</th>
              <th>Size</th>
              <th>Services</th>
              <th>Data</th>
              <th>State</th>
              {hasStandbys && <th>Standby</th>}
            </tr>
          </thead>
          <tbody>
            {value.map(
              ({ name, nodeId, hostname, size, users = [], data = "stateful", state, standby }) => (
                <tr key={`${nodeId} ${name}`}>
                  <td class="first">{name}</td>
                  <td>
                    <a href={`#/hosts/${nodeId}`}>{hostname}</a>
                  </td>
                  <td>{size ? bytes(size.bytes) : ""}</td>
                  <td>{users.join(", ")}</td>
                  <td>{dataText(data)}</td>
                  <td>{state}</td>
                  {hasStandbys && <td>{standbyText(standby, Date.now())}</td>}
                </tr>
              ),
            )}
          </tbody>
        </table>
      )}
      <p class="quiet">
        A service with several replicas starts on other hosts without its data, unless it has the
        label swarmd.data=keep.
      </p>
    </section>
  );
}
