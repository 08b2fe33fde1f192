import t, { type Test } from "tap";
import { sharesOf } from "../../../cli/compose/core/shares.ts";
import { translate } from "../../../cli/compose/core/translate.ts";
import { inputsToRecord, lostInputs } from "../../../src/model/harms/inputs.ts";
import {
  type Files,
  FROM_DISK,
  inspectPath,
  readIn,
  writeProject,
} from "../../support/project-files.ts";

async function checkout(t: Test, service: string, files: Files = {}) {
  const project = await readIn(
    writeProject(t, { "compose.yaml": `services: {web: {image: a, ${service}}}`, ...files }),
  );
  return {
    project,
    wanted: translate(project, inspectPath, new Map(), FROM_DISK).request.Services ?? [],
  };
}

t.test("a checkout without the env file empties no variable, unless it says so", async t => {
  const cases = [
    ["environment: [PASSWORD]", true],
    ['environment: {URL: "db://app:$PASSWORD@db"}', true],
    [`environment: {A: "\${PASSWORD:-for-tests}"}`, false],
    ["command: serve $PASSWORD", false],
    ["env_file: [{path: .env, required: false}]", false],
  ] as const;
  for (const [service, needsNoRecord] of cases) {
    const first = await checkout(t, service, { ".env": "PASSWORD=secret\nUNUSED=1" });
    const record = inputsToRecord(first.project);
    const next = async (files: Files, earlier?: readonly string[]) => {
      const { project, wanted } = await checkout(t, service, files);
      return lostInputs(project, earlier, { before: first.wanted, after: wanted });
    };
    const lost = service.startsWith("env_file") ? "./.env" : "PASSWORD";
    t.strictSame(await next({}, record), [lost], service);
    if (needsNoRecord) t.strictSame(await next({}), [lost], "after a release of 0.5");
    t.strictSame(await next({ ".env": "PASSWORD=" }, record), []);
    const ofOldFile = await next({ ".env": "OTHER=1" }, record);
    t.strictSame(ofOldFile, service.includes("$PASSWORD") ? [lost] : [], "only without a default");
    t.strictSame(await next({}, []), [], "the last release had no env file either");
  }
});

t.test("a value from the environment of CI is not emptied by a laptop", async t => {
  const { project, wanted } = await checkout(t, "command: serve $KEY");
  const ofCi = { ...project, inputs: { supplied: [], filled: ["KEY"], missing: [], unset: [] } };
  const specs = { before: wanted, after: wanted };
  t.strictSame(lostInputs(project, inputsToRecord(ofCi), specs), ["KEY"]);
  t.strictSame(lostInputs(project, inputsToRecord(project), specs), [], "it never had a value");
});

t.test("a copy shares what has the same name or value in both projects", async t => {
  const directory = writeProject(t, {
    "compose.yaml": `services:
  web:
    image: a
    env_file: mail.env
    environment: [API_KEY, DB_PASSWORD]
    volumes: ["/srv/all:/a", "/srv/$API_KEY:/b", "./own:/c"]
volumes: {own: {}, named: {name: "db-$API_KEY"}, media: {external: true}}
networks: {front: {name: front}}
secrets: {tls: {file: ./tls.pem}}`,
    "mail.env": "",
    "tls.pem": "key",
    ".env": "API_KEY=live\nDB_PASSWORD=same",
    "staging.env": "API_KEY=test\nDB_PASSWORD=same\nCOMPOSE_PROJECT_NAME=shop_staging",
  });
  t.strictSame(
    sharesOf(await readIn(directory, { envFiles: ["staging.env"] }), await readIn(directory)).lines,
    [
      "the variables in mail.env",
      "volume media",
      "network front",
      "the secret in ./tls.pem",
      "the host's /srv/all",
      "the value of DB_PASSWORD",
      "the keys, because its name begins with shop_",
    ],
  );
});
