import { duration } from "../../src/model/text/durations.ts";
import { protectionOf } from "../core/protection.ts";
import type { StackView } from "../core/stacks.ts";
import { useOwnAnswer } from "../use-answer.ts";
import { useRounds } from "../use-rounds.ts";
import { stackLink } from "./service-list.tsx";

const EVERY_MS = 15_000;

export function ProjectTable({
  stacks,
  nowMs,
}: {
  readonly stacks: readonly StackView[];
  readonly nowMs: number;
}) {
  const round = useRounds(EVERY_MS);
  const volumes = useOwnAnswer(
    "GET /swarmd/v1/volumes",
    { query: { all: true, quick: true } },
    round,
  ).value;
  const bucket = useOwnAnswer("GET /swarmd/v1/bucket", {}, round).value;
  return (
    <section aria-label="Projects">
      <table class="rows">
        <thead>
          <tr>
            <th>Project</th>
            <th>Release</th>
            <th>Last backup</th>
            <th>If a host is lost</th>
          </tr>
        </thead>
        <tbody>
          {stacks.map(({ name, services }) => {
            const own = volumes?.filter(volume =>
              services.some(({ service }) => service.name === volume.service),
            );
            const { backedUpAtMs, text, isAtRisk } =
              (own && bucket && protectionOf(own, bucket.backups)) ?? {};
            return (
              <tr key={name}>
                <td class="first">
                  <a href={stackLink(name)}>{name}</a>
                </td>
                <LastRelease name={name} round={round} nowMs={nowMs} />
                <td data-label="backup">
                  {backedUpAtMs ? `${duration(nowMs - backedUpAtMs)} ago` : text && "none"}
                </td>
                <td class={isAtRisk ? "bad" : ""} data-label="if a host is lost,">
                  {text}
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </section>
  );
}

function LastRelease({
  name,
  round,
  nowMs,
}: {
  readonly name: string;
  readonly round: number;
  readonly nowMs: number;
}) {
  const last = useOwnAnswer(
    "GET /swarmd/v1/stacks/{name}/releases",
    { params: { name } },
    round,
  ).value?.releases.at(-1);
  if (last === undefined) return <td />;
  return (
    <td class={last.failure ? "bad" : ""} data-label="release">
      {last.number}, {last.state}{" "}
      <small>
        {duration(nowMs - last.atMs)} ago by {last.by}
      </small>
    </td>
  );
}
