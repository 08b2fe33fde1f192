import { readFileSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import type { Project } from "../../../cli/compose/core/project.ts";
import { sourcesOf, translate } from "../../../cli/compose/core/translate.ts";
import { printProject } from "../../../cli/compose/read.ts";
import { PROJECT_CASES } from "../../golden/project/cases.ts";
import { FROM_DISK, inspectPath, readIn, writeProject } from "../../support/project-files.ts";

/** A project must mean the same as the one file that `docker compose config` prints for it. */

/** Without the defaults that only `docker compose` writes out. */
function meaningOf(project: Project): unknown {
  const { request } = translate(project, inspectPath, new Map(), FROM_DISK);
  const text = JSON.stringify({
    name: project.name,
    request,
    sources: sourcesOf(project, inspectPath),
  });
  return JSON.parse(
    text.replaceAll("/run/secrets/", "").replaceAll(/"--file","[^"]*\/Dockerfile",?/g, ""),
  );
}

for (const [name, one] of Object.entries(PROJECT_CASES)) {
  t.test(name, async t => {
    const root = writeProject(t, one.files);
    const { environment = {}, composeFiles: files = [], envFiles = [], profiles = [] } = one;
    const project = await readIn(join(root, one.cwd ?? ""), {
      environment,
      files,
      envFiles,
      profiles,
    });
    const reread = (input: string): Promise<Project> =>
      readIn(project.directory, {
        files: ["-"],
        profiles: ["*"],
        environment: { COMPOSE_DISABLE_ENV_FILE: "1" },
        input,
      });
    const golden = readFileSync(
      new URL(`../../golden/project/goldens/${name}.yaml`, import.meta.url),
      "utf8",
    );
    t.strictSame(meaningOf(project), meaningOf(await reread(golden.replaceAll("/PROJECT", root))));
    t.strictSame(
      meaningOf(await reread(printProject(project))),
      meaningOf(project),
      "it can be printed",
    );
  });
}
