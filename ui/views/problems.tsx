import { groupsOf, needsAttention, type Problem } from "../../src/model/answers/problem.ts";
import { plural } from "../core/text.ts";
import { useOwnAnswer } from "../use-answer.ts";
import { Unread } from "./parts.tsx";

const SHOWN = 6;
const RENEWAL = { everyMs: 3_000 };

export function Problems() {
  const { value, error } = useOwnAnswer("GET /swarmd/v1/problems", {}, RENEWAL);
  if (!value?.length) return <Unread what="The problems" error={error} />;
  const items = groupsOf(value).map(({ problem, consequences }) => (
    <li key={problem.key} class={problem.level}>
      <Line problem={problem} />
      {consequences.length > 0 && (
        <details>
          <summary>{plural(consequences.length, "consequence")}</summary>
          {consequences.map(consequence => (
            <Line key={consequence.key} problem={consequence} />
          ))}
        </details>
      )}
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

function Line({ problem }: { readonly problem: Problem }) {
  const { text, detail, link, command } = problem;
  return (
    <p>
      <a href={link}>{text}</a> <bdi>{detail}</bdi>{" "}
      {needsAttention(problem) && (
        <small class="next">
          Next: <code>{command}</code>
        </small>
      )}
    </p>
  );
}
