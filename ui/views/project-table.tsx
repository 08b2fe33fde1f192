import { listed } from "../../src/base/text.ts";
import { forkText } from "../../src/model/answers/fork-views.ts";
import type { ProjectSummary, Protection } from "../../src/model/answers/project-summary.ts";
import { ago } from "../core/text.ts";
import { useOwnAnswer } from "../use-answer.ts";
import { stackLink } from "./service-list.tsx";

interface Props {
  readonly projects: readonly ProjectSummary[];
  readonly nowMs: number;
}

export function ProjectTable({ projects, nowMs }: Props) {
  const forks = useOwnAnswer("GET /swarmd/v1/forks", {}).last ?? [];
  const forkTexts = new Map(forks.map(fork => [fork.name, `fork ${forkText(fork, nowMs)}`]));
  if (projects.length === 0) return null;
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
          {projects.map(project => (
            <tr key={project.name}>
              <td class="first">
                <a href={stackLink(project.name)}>{project.name}</a>
                {forkTexts.has(project.name) && <small> {forkTexts.get(project.name)}</small>}
              </td>
              <LastRelease project={project} nowMs={nowMs} />
              <td data-label="backup">{backupText(project.protection, nowMs)}</td>
              <td class={project.protection.isAtRisk ? "bad" : ""} data-label="if a host is lost,">
                {project.protection.text}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

function backupText({ backedUpAtMs, unsaved }: Protection, nowMs: number): string {
  if (backedUpAtMs === null) return "none";
  return ago(backedUpAtMs, nowMs) + (unsaved.length > 0 ? `, without ${listed(unsaved)}` : "");
}

function LastRelease({
  project,
  nowMs,
}: {
  readonly project: ProjectSummary;
  readonly nowMs: number;
}) {
  const { release, current } = project;
  if (release === null) return <td />;
  const { number, state, atMs, by } = release;
  return (
    <td class={state === "failed" || state === "rolled back" ? "bad" : ""} data-label="release">
      {number}, {state}
      {current !== number && current > 0 && `: release ${current} runs`}{" "}
      <small>
        {ago(atMs, nowMs)} by {by}
      </small>
    </td>
  );
}
