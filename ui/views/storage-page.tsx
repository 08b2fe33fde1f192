import type { FeedNamed } from "../../src/state/feed/core/objects.ts";
import type { Picture } from "../../src/state/feed/core/picture.ts";
import { byName } from "../core/text.ts";
import { Backups } from "./backups.tsx";
import { Commands } from "./parts.tsx";
import { useVolumes, Volumes } from "./volumes.tsx";

interface Props {
  readonly picture: Picture;
  readonly nowMs: number;
}

/** Lists secrets, configs and volumes. The page never asks for the content of secrets. */
export function StoragePage({ picture, nowMs }: Props) {
  const { secret, config } = picture.tables;
  const volumes = useVolumes();
  const latest = volumes.value?.filter(({ state, isLatest }) => state === "in use" || isLatest);
  return (
    <>
      <h1>Storage</h1>
      <Names title="Secrets" objects={[...secret.values()]} />
      <Names title="Configs" objects={[...config.values()]} />
      <Volumes volumes={volumes} nowMs={nowMs} />
      <Backups names={latest?.map(({ name }) => name) ?? []} nowMs={nowMs} />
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
