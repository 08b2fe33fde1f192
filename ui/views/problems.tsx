import { byCause } from "../../src/model/answers/problem.ts";
import { useOwnAnswer } from "../use-answer.ts";
import { useRounds } from "../use-rounds.ts";

const SHOWN = 6;
const EVERY_MS = 3_000;

export function Problems() {
  const problems = useOwnAnswer("GET /swarmd/v1/problems", {}, useRounds(EVERY_MS)).value ?? [];
  if (problems.length === 0) return null;
  const items = byCause(problems).map(({ key, level, text, detail, link }) => (
    <li key={key} class={level}>
      <a href={link}>{text}</a> <bdi title={detail}>{detail}</bdi>
    </li>
  ));
  return (
    <section class="problems" aria-label="Needs attention">
      <ul>{items.slice(0, SHOWN)}</ul>
      {items.length > SHOWN && (
        <details>
          <summary>{items.length - SHOWN} more</summary>
          <ul>{items.slice(SHOWN)}</ul>
        </details>
      )}
    </section>
  );
}
