import { chmodSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { type Ending, writeProject } from "./project-files.ts";

/** A project with all kinds of paths. `test/golden/project/specs-0.3.json` has the specs that 0.3.0 gave it. */
export function writeEarlierProject(ending: Ending): string {
  const directory = writeProject(ending, {
    "compose.yaml": `x-swarmd: {data: [./dumps, ./cache]}
services:
  app: {image: a, volumes: [".:/app", "./storage:/storage", "./app.ini:/app.ini", "./dumps:/dumps"]}
  db: {image: a, volumes: ["./data:/data", "./state.db:/state.db"]}
  web: {image: a, volumes: ["./data/uploads:/www:ro", "./certs:/certs:ro", "./site:/site:ro"]}
  tool: {image: a, profiles: [tools], volumes: ["./certs:/certs", "./site/built:/built"]}`,
    "app.ini": "a",
    "db.sqlite3": "SQLite format 3\0".padEnd(512),
    "db.sqlite3-wal": "log",
    "state.db": "SQLite format 3\0".padEnd(512),
    "dumps/a": "a",
    "site/index": "a",
    "storage/logs/.gitignore": "*",
  });
  for (const path of ["", ...readdirSync(directory, { recursive: true, encoding: "utf8" })]) {
    const usual = statSync(join(directory, path)).isFile() ? 0o644 : 0o755;
    chmodSync(join(directory, path), path.startsWith("storage") ? 0o777 : usual);
  }
  return directory;
}
