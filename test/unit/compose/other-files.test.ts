import { execFileSync } from "node:child_process";
import { join } from "node:path";
import t, { type Test } from "tap";
import { compareFiles } from "../../../cli/compose/harms.ts";
import { readProject } from "../../../cli/compose/read.ts";
import type { ReleaseFiles } from "../../../src/model/state/release-rows.ts";
import { type Files, writeProject } from "../../support/project-files.ts";

interface Checkout {
  readonly has?: Files;
  readonly file?: readonly string[];
  readonly envFile?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly isInGit?: true;
}

const FILE = "name: shop\nservices: {web: {image: a, environment: [KEY]}}";
const OVERRIDE = { "compose.override.yaml": "services: {web: {environment: [DEBUG=1]}}" };
const ENV = { ".env": "KEY=test" };
const PRODUCTION = { has: { ...ENV, "prod.env": "KEY=live" }, envFile: ["prod.env"] };
const BOTH = ["compose.yaml", "compose.override.yaml"];

/** Each checkout has its own directory. */
async function compare(t: Test, checkout: Checkout, recorded?: ReleaseFiles) {
  const { has, file = [], envFile = [], environment = {}, isInGit } = checkout;
  const cwd = writeProject(t, { "compose.yaml": FILE, ...has });
  const commit = "git init -q && git add . && git -c user.name=a -c user.email=a@a commit -qm a";
  if (isInGit) execFileSync("sh", ["-c", commit], { cwd });
  const deps = { cwd, environment, input: async () => new Uint8Array(), warn: () => undefined };
  const options = { files: file, envFiles: envFile, profiles: [], services: [] };
  const words = [["compose"], ["up"]] as const;
  const project = await readProject(options, deps);
  const before = process.cwd();
  process.chdir(cwd);
  try {
    return compareFiles(project, { file, envFile, profile: [], words }, recorded);
  } finally {
    process.chdir(before);
  }
}

/** The commands that keep the files and that change them. */
async function advice(t: Test, first: Checkout, next: Checkout): Promise<readonly string[]> {
  const { harms } = await compare(t, next, (await compare(t, first)).files);
  return harms.flatMap(({ consent }) => consent.match(/(?<=swarmd compose ).*(?= up)/g) ?? "?");
}

t.test("other files than those of the release need a command that names them", async t => {
  const cases: readonly (readonly [Checkout, Checkout, string, string])[] = [
    [{}, { has: OVERRIDE }, "-f compose.yaml", "-f compose.yaml -f compose.override.yaml"],
    [{ has: OVERRIDE }, {}, "-f compose.yaml -f compose.override.yaml", "-f compose.yaml"],
    [PRODUCTION, { has: ENV }, "--env-file prod.env", "--env-file .env"],
    [PRODUCTION, {}, "--env-file prod.env", "--env-file /dev/null"],
    [PRODUCTION, { has: ENV, file: ["compose.yaml"] }, "--env-file prod.env", "--env-file .env"],
    [{ environment: { KEY: "live" } }, { has: ENV }, "--env-file /dev/null", "--env-file .env"],
    [
      {},
      { has: { "dev.yaml": FILE, ".env": "COMPOSE_FILE=dev.yaml" } },
      "-f compose.yaml",
      "-f dev.yaml",
    ],
    [
      {
        has: { "deploy/compose.yaml": FILE },
        file: [join("deploy", "compose.yaml")],
        isInGit: true,
      },
      { isInGit: true },
      "-f deploy/compose.yaml",
      "-f compose.yaml",
    ],
  ];
  for (const [first, next, ...commands] of cases)
    t.strictSame(await advice(t, first, next), commands);
});

t.test("a healthy project deploys from each checkout", async t => {
  const included = "include: [more.yaml]\nname: shop";
  const cases: Readonly<Record<string, readonly [Checkout, Checkout]>> = {
    "the same override": [{ has: OVERRIDE }, { has: OVERRIDE }],
    "a named override": [{}, { has: OVERRIDE, file: BOTH }],
    "the same files, now found": [{ has: OVERRIDE, file: BOTH }, { has: OVERRIDE }],
    COMPOSE_FILE: [{}, { has: OVERRIDE, environment: { COMPOSE_FILE: BOTH.join(":") } }],
    COMPOSE_ENV_FILES: [PRODUCTION, { has: ENV, environment: { COMPOSE_ENV_FILES: ".env" } }],
    "no env file, by name": [PRODUCTION, { has: ENV, envFile: ["/dev/null"] }],
    "CI has the variables": [{ has: ENV }, { environment: { KEY: "test" } }],
    "a .env that the file does not use": [{}, { has: { ".env": "OTHER=1" } }],
    "a new include": [{}, { has: { "compose.yaml": included, "more.yaml": FILE } }],
    "an archive of the repository": [{ isInGit: true }, {}],
  };
  for (const [name, [first, next]] of Object.entries(cases))
    t.strictSame(await advice(t, first, next), [], name);
  t.strictSame((await compare(t, { has: OVERRIDE })).harms, [], "a release without a record");
  const { files } = await compare(t, { has: ENV });
  const ofCi = await compare(t, { environment: { KEY: "test" } }, files);
  t.strictSame(ofCi.files.env, [".env"], "a laptop deploys after CI");
});
