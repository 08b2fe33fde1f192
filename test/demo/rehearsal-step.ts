import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { errorMessage } from "../../src/base/errors.ts";
import { type Stage, seconds } from "./stage.ts";

export const REHEARSAL_STEP = "rehearsal";

/** It passes with an empty table, as in a developer's tests. */
const UNIQUE = "! sort users | uniq -d | sed 's/^/duplicate key: /' | grep . && touch index";

function composeFile(migration: string): string {
  const service = { image: "busybox", init: true, working_dir: "/data", volumes: ["data:/data"] };
  const app = {
    ...service,
    restart: "always",
    command: "sleep 1d",
    depends_on: { migrate: { condition: "service_completed_successfully" } },
    deploy: { update_config: { monitor: "1s" } },
  };
  const migrate = { ...service, command: ["sh", "-c", migration] };
  return JSON.stringify({ name: "shop", services: { app, migrate }, volumes: { data: {} } });
}

/** Lets a migration fail on real rows, in a fork. Returns the lines of the results. */
export async function rehearseMigration(stage: Stage): Promise<readonly string[]> {
  const { lab, board } = stage;
  board.begin(REHEARSAL_STEP, "A migration meets real rows for the first time: in a sealed copy.");
  if (!lab.canFork) {
    board.say("left out: it needs real hosts", "result");
    return [];
  }
  const m1 = lab.host("m1");
  const file = join(lab.dir, "shop/compose.yaml");
  await mkdir(join(lab.dir, "shop"));
  await writeFile(file, composeFile("touch users"));
  await m1.swarmd(["compose", "-f", file, "up"]);
  const inApp = (script: string): Promise<string> =>
    m1.swarmd(["exec", "shop_app.1", "sh", "-c", script]);
  await inApp("printf '%s@example.com\\n' ada bob ada >users");
  board.say("the project shop has three users, and two share an address", "result");
  await writeFile(file, composeFile(UNIQUE));
  const since = performance.now();
  board.say("m1$ swarmd compose up --rehearse", "command");
  const output = await m1.swarmd(["compose", "-f", file, "up", "--rehearse"]).catch(errorMessage);
  const [error] = /duplicate key: \S+/.exec(output) ?? [];
  if (error === undefined || !output.includes("shop is unchanged"))
    throw new Error(`the rehearsal has not stopped the migration: ${output}`);
  board.say(`the migration fails in the copy: ${error}`, "fault");
  const result = `a rehearsal stops a bad migration after ${seconds(since)}, and production is unchanged`;
  board.say(result, "result");
  await stage.pause();
  return [`  ${result}`];
}
