import { MS_PER_MINUTE } from "../../src/base/units.ts";
import {
  dataText,
  standbyText,
  stateText,
  type VolumeDetails,
  type VolumeView,
} from "../../src/model/answers/slot-views.ts";
import { byName, bytes } from "../core/text.ts";
import { type Answer, useOwnAnswer } from "../use-answer.ts";
import { Unread } from "./parts.tsx";

type Volume = VolumeView & Partial<VolumeDetails>;
type VolumesAnswer = Omit<Answer<readonly Volume[]>, "last">;

const placeOf = ({ nodeId, name }: Volume): string => `${nodeId}/${name}`;

/**
 * All volumes. Only the nodes know the sizes and the copies without a record. Measuring costs them work, so
 * they are asked less often than the manager.
 */
export function useVolumes(): VolumesAnswer {
  const recorded = useOwnAnswer("GET /swarmd/v1/volumes", { query: { all: true, quick: true } });
  const { value: measured } = useOwnAnswer(
    "GET /swarmd/v1/volumes",
    { query: { all: true } },
    { everyMs: MS_PER_MINUTE, version: recorded.value?.map(placeOf).join() },
  );
  if (recorded.value === null) return recorded;
  const volumes = new Map((measured ?? []).map(volume => [placeOf(volume), volume]));
  for (const volume of recorded.value)
    volumes.set(placeOf(volume), { ...volume, size: volumes.get(placeOf(volume))?.size ?? null });
  return { value: [...volumes.values()].sort((a, b) => byName(a.name, b.name)), error: "" };
}

interface Props {
  readonly volumes: VolumesAnswer;
  readonly isShown?: (volume: Volume) => boolean;
  readonly nowMs: number;
}

export function Volumes({ volumes: { value, error }, isShown = () => true, nowMs }: Props) {
  const volumes = value?.filter(isShown) ?? [];
  const hasStandbys = volumes.some(({ standby }) => standby !== undefined);
  return (
    <section aria-label="Volumes">
      <h2>
        Volumes <small>{value && volumes.length}</small>
      </h2>
      <Unread what="The volumes" error={error} />
      {volumes.length > 0 && (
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
            {volumes.map(volume => (
              <tr key={placeOf(volume)}>
                <td class="first">{volume.name}</td>
                <td>
                  <a href={`#/hosts/${volume.nodeId}`}>{volume.hostname}</a>
                </td>
                <td>{volume.size && bytes(volume.size.bytes)}</td>
                <td>{volume.users?.join(", ") || <span class="quiet">{volume.service}</span>}</td>
                <td>{dataText(volume.data ?? "stateful")}</td>
                <td>{stateText(volume)}</td>
                {hasStandbys && <td>{standbyText(volume.standby, nowMs)}</td>}
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {volumes.some(({ isLatest }) => isLatest) && (
        <p class="quiet">A service gets the volume with its latest data again when it returns.</p>
      )}
      {volumes.some(({ data }) => data === "plain") && (
        <p class="quiet">
          A service starts on other hosts without data that is not kept, unless it has the label
          swarmd.data=keep.
        </p>
      )}
    </section>
  );
}

/** The moves of volumes from or to a host, in the last hour. */
export function Moves({ host }: { readonly host: string }) {
  const { value, error } = useOwnAnswer("GET /swarmd/v1/moves", {});
  const moves = value?.filter(move => move.kind === "move" && [move.from, move.to].includes(host));
  if (!moves?.length) return <Unread what="The moves of volumes" error={error} />;
  return (
    <section aria-label="Moves">
      <h2>Moves</h2>
      {moves.map(({ id, volumes, from, to, phase, message }) => (
        <p key={id} class={phase === "failed" ? "bad" : ""}>
          {volumes.join(", ")} from {from} to {to}: {phase} <bdi>{message}</bdi>
        </p>
      ))}
    </section>
  );
}
