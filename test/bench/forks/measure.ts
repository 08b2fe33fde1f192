import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { MS_PER_S, NS_PER_MS } from "../../../src/base/units.ts";
import type { Lab, LabHost } from "../../lab/lab.ts";
import { publishProgram } from "../../lab/programs.ts";
import { eventually } from "../../support/eventually.ts";
import { requestsDuring } from "../../support/load.ts";
import { filling } from "../undo/measure.ts";

/** Measures copies of a running project. */

export interface Size {
  readonly title: string;
  /** Of the database. */
  readonly mb: number;
  /** In a second volume. */
  readonly files: number;
  readonly hasGoals: boolean;
}

export interface Copy {
  readonly answerS: number;
  readonly exitS: number;
  /** The longest time for which a container of production was paused. */
  readonly pauseS: number;
  readonly requests: number;
  readonly failed: number;
}

export type Copies = Readonly<Record<"fork" | "script", readonly Copy[]>>;

const WAIT = { timeoutMs: 3_600_000, everyMs: 200 };
const COPY = "shop-staging";
const FILE_BYTES = 4_000;

const PROJECT = {
  "compose.yaml": `name: shop
services:
  web:
    image: postgres:15
    init: true
    restart: always
    command: httpd -f -p 8000 -h /www
    environment: { PGHOST: db, PGUSER: postgres, PGPASSWORD: secret }
    ports: ["\${PORT:-8080}:8000"]
    volumes: ["./www:/www:ro", "uploads:/uploads"]
    depends_on: [db]
  db:
    image: postgres:15
    restart: always
    environment: { POSTGRES_PASSWORD: secret }
    volumes: ["db:/var/lib/postgresql/data"]
volumes: { db: {}, uploads: {} }
`,
  "staging.env": `COMPOSE_PROJECT_NAME=${COPY}\nPORT=8081\n`,
  "www/cgi-bin/visit": `#!/bin/sh
psql -qc 'INSERT INTO visits VALUES (now())' || printf 'Status: 500 Error\\r\\n'
printf '\\r\\nok'
`,
};

const COMMANDS = {
  fork: `swarmd compose fork ${COPY}`,
  // The way to a staging copy in the manual of 0.8.
  script: String.raw`at=$(swarmd compose backup | sed -n 's/^To export .* --at //p')
test -n "$at"
swarmd compose --env-file staging.env down
volumes=$(swarmd volume ls --format '{{.Name}} {{.State}}')
for name in $(echo "$volumes" | sed -n 's/^shop_\(.*\) In use$/\1/p'); do
  swarmd volume export "shop_$name" --at "$at" | swarmd volume import "m1/${COPY}_$name"
done
swarmd compose --env-file staging.env up`,
};

export async function measureForks(lab: Lab, size: Size, rounds: number): Promise<Copies> {
  const m1 = lab.host("m1");
  const dir = join(lab.dir, "shop");
  const sh = (script: string): Promise<string> =>
    m1.exec(["env", "-C", dir, "sh", "-ec", script], WAIT);
  const inProduction = (...args: string[]): Promise<string> =>
    m1.exec(["swarmd", "compose", "-p", "shop", "exec", "-T", "web", ...args], WAIT);
  /** Runs a script in the copy's web server. Empty unless it succeeds. */
  const inCopy = async (script: string): Promise<string> => {
    const filter = `label=com.docker.swarm.service.name=${COPY}_web`;
    const id = (await m1.docker(["ps", "-q", "--filter", filter])).trim();
    return id === "" ? "" : m1.docker(["exec", id, "sh", "-c", script]).catch(() => "");
  };
  const measure = async (kind: keyof Copies, mark: number): Promise<Copy> => {
    // The newest row proves that the copy has the present data.
    await inProduction("psql", "-c", `INSERT INTO marks VALUES (${mark})`);
    let isOver = false;
    const hasMark = async (): Promise<boolean> =>
      isOver || Number(await inCopy("psql -Atc 'SELECT max(n) FROM marks'")) === mark;
    const times = { answerS: 0, exitS: 0 };
    using pauses = await watchPauses(m1);
    const load = await requestsDuring(lab, [`http://${m1.addr}:8080/cgi-bin/visit`], async () => {
      const startMs = performance.now();
      const timed = async (key: keyof typeof times, work: Promise<unknown>): Promise<void> => {
        await work;
        times[key] = (performance.now() - startMs) / MS_PER_S;
      };
      await Promise.all([
        timed("exitS", sh(COMMANDS[kind])),
        timed("answerS", eventually(hasMark, { what: "the copy answers", ...WAIT })),
      ]).finally(() => {
        // After a failed command, no copy is going to answer.
        isOver = true;
      });
    });
    const counts = await inCopy("psql -Atc 'SELECT count(*) FROM ballast'; ls /uploads | wc -l");
    if (counts.trim().split(/\s+/).join() !== `${size.mb * 1_000},${size.files}`)
      throw new Error(`the copy has other numbers of rows and files: ${counts}`);
    // `stack rm` frees the name of a fork for the script.
    await sh(`swarmd compose -p ${COPY} down -v; swarmd stack rm ${COPY}; sync`);
    const { failed, answers, errors } = load;
    const copy = { ...times, pauseS: pauses.longestS(), failed, requests: failed + answers.length };
    console.log(kind, JSON.stringify(copy), ...errors);
    return copy;
  };

  await publishProgram("postgres", m1, "postgres:15");
  await mkdir(join(dir, "www/cgi-bin"), { recursive: true });
  for (const [name, text] of Object.entries(PROJECT))
    await writeFile(join(dir, name), text, { mode: 0o755 });
  await sh("swarmd compose up");
  const tables = "CREATE TABLE marks (n int); CREATE TABLE visits (at timestamptz)";
  await inProduction("sh", "-c", "until pg_isready; do sleep 0.2; done");
  await inProduction("psql", "-c", tables, ...filling(size.mb));
  const files = `head -c ${size.files * FILE_BYTES} /dev/urandom | split -a 5 -b ${FILE_BYTES}`;
  await m1.exec(
    ["env", "-C", join(m1.paths.docker, "volumes/shop_uploads/_data"), "sh", "-c", files],
    WAIT,
  );
  // As on a server that has run for an hour, the script's backup finds most of the data in the bucket.
  await sh(`mkdir ../bucket; swarmd bucket set ${lab.dir}/bucket --recovery-file ../recovery
swarmd compose backup; sync`);
  const copies = { fork: [] as Copy[], script: [] as Copy[] };
  for (let round = 1; round <= rounds; round += 1) {
    copies.fork.push(await measure("fork", 2 * round));
    copies.script.push(await measure("script", 2 * round + 1));
  }
  return copies;
}

/** Follows the Engine's events, until it is disposed of. */
async function watchPauses(host: LabHost): Promise<Disposable & { longestS(): number }> {
  const filters = encodeURIComponent(JSON.stringify({ event: ["pause", "unpause"] }));
  const request = get({ socketPath: host.dockerSocketPath, path: `/events?filters=${filters}` });
  const [input] = (await once(request, "response")) as [IncomingMessage];
  const pausedAtNs = new Map<string, number>();
  let longestNs = 0;
  const lines = createInterface({ input }).on("line", line => {
    const event: { Action: string; Actor: { ID: string }; timeNano: number } = JSON.parse(line);
    const { Action, Actor, timeNano } = event;
    if (Action === "pause") pausedAtNs.set(Actor.ID, timeNano);
    else longestNs = Math.max(longestNs, timeNano - (pausedAtNs.get(Actor.ID) ?? timeNano));
  });
  return {
    longestS: () => longestNs / NS_PER_MS / MS_PER_S,
    [Symbol.dispose]: () => {
      lines.close();
      input.destroy();
    },
  };
}
