import type { Command } from "commander";
import { listed } from "../../src/base/text.ts";
import { type Episode, episodesOf } from "../../src/model/answers/episodes.ts";
import { type IncidentView, lengthText } from "../../src/model/answers/history-views.ts";
import { byCause, needsAttention, type Problem } from "../../src/model/answers/problem.ts";
import type { CliContext } from "../context.ts";
import { ExitCode } from "../errors.ts";
import { dateText, zoneText } from "../format/backup-times.ts";
import { parseTime, type TypedTime } from "../format/typed-time.ts";
import { visibleCell } from "../format/visible.ts";

function paragraph(problem: Problem): string {
  const { text, detail, command } = problem;
  const lines = needsAttention(problem)
    ? [text, detail && `  ${detail}`, `  Next: ${command}`]
    : [`Note: ${text}`, detail && `  ${detail}`];
  return lines
    .filter(line => line !== "")
    .map(line => `${visibleCell(line)}\n`)
    .join("");
}

async function status(context: CliContext, flags: { readonly json?: boolean }): Promise<void> {
  const problems = await context.client().own("GET /swarmd/v1/problems");
  const isFine = !problems.some(needsAttention);
  if (flags.json === true)
    context.out(problems.map(problem => `${JSON.stringify(problem)}\n`).join(""));
  else
    context.out(
      [...(isFine ? ["No problems.\n"] : []), ...byCause(problems).map(paragraph)].join("\n"),
    );
  if (!isFine) throw new ExitCode(1);
}

interface StatusFlags {
  readonly json?: boolean;
  readonly since?: string;
  readonly until?: string;
}

function headline(time: string, incident: IncidentView): string {
  const length = lengthText(incident);
  return `${time}${length && `, ${length}`}: ${incident.text}`;
}

/** A detail that an earlier line has is not repeated. */
function entry(episode: Episode): string {
  const { atMs, detail, further, meanwhile, command } = episode;
  const facts = [
    detail,
    ...further.flatMap((incident, i) => {
      const isKnown = [episode, ...further.slice(0, i)].some(({ detail }) =>
        detail.includes(incident.detail),
      );
      return [
        headline(dateText(incident.atMs).replace(/^\S+ /, ""), incident),
        isKnown ? "" : `  ${incident.detail}`,
      ];
    }),
    ...meanwhile.map(line => `Meanwhile: ${line}`),
    command && `Logs: ${command}`,
  ];
  const lines = [
    headline(`${dateText(atMs)} ${zoneText(atMs)}`, episode),
    ...facts.filter(Boolean).map(fact => `  ${fact}`),
  ];
  return lines.map(line => `${visibleCell(line)}\n`).join("");
}

async function pastStatus(context: CliContext, flags: StatusFlags): Promise<void> {
  const msOf = (text: string | undefined, end: keyof TypedTime): number =>
    text === undefined ? 0 : Math.max(1, Math.round(parseTime(text, context.nowMs())[end]));
  const query = { since: msOf(flags.since, "firstMs"), until: msOf(flags.until, "lastMs") };
  const { incidents, silent } = await context
    .client()
    .own("GET /swarmd/v1/history/incidents", { query });
  if (flags.json === true)
    context.out(incidents.map(incident => `${JSON.stringify(incident)}\n`).join(""));
  else context.out(episodesOf(incidents).map(entry).join("\n") || "No incidents are recorded.\n");
  if (silent.length > 0)
    context.warn(`warning: the part of these hosts is missing: ${listed(silent)}`);
}

export function addStatusCommand(program: Command, context: CliContext): void {
  program
    .command("status")
    .description("Show what needs attention; exit with 1 if anything does")
    .option("--json", "one JSON object per line")
    .option("--since <time>", "show the incidents since then instead (e.g. 12h or 03:00)")
    .option("--until <time>", "show the incidents before then")
    .action((flags: StatusFlags) =>
      (flags.since ?? flags.until) === undefined
        ? status(context, flags)
        : pastStatus(context, flags),
    );
}
