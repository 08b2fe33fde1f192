import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { exitWithout, programs } from "../../lab/needs.ts";
import { writeProject } from "../../support/project-files.ts";
import { PROJECT_CASES } from "./cases.ts";

/**
 * Records what `docker compose config` prints for each case. It needs no Engine.
 *
 *   COMPOSE=/path/to/docker-compose node test/golden/project/record.ts
 */
const { COMPOSE = "docker-compose", PATH } = process.env;
exitWithout("record", [programs([COMPOSE], "set COMPOSE to the path of Docker Compose 2")]);

for (const [name, one] of Object.entries(PROJECT_CASES)) {
  const directory = writeProject({ teardown: work => process.once("exit", work) }, one.files);
  const flags = [
    ...(one.composeFiles ?? []).flatMap(path => ["-f", path]),
    ...(one.envFiles ?? []).flatMap(path => ["--env-file", path]),
    ...(one.profiles ?? []).flatMap(profile => ["--profile", profile]),
  ];
  const printed = execFileSync(COMPOSE, [...flags, "config"], {
    cwd: join(directory, one.cwd ?? ""),
    env: { PATH, ...one.environment },
    encoding: "utf8",
  });
  writeFileSync(
    new URL(`goldens/${name}.yaml`, import.meta.url),
    printed.replaceAll(directory, "/PROJECT"),
  );
}
