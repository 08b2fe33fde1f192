import t, { type Test } from "tap";
import { checkedInputs } from "../../../cli/compose/core/inputs.ts";
import { sharesOf } from "../../../cli/compose/core/shares.ts";
import { translate } from "../../../cli/compose/core/translate.ts";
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

t.test(
  "a checkout without the env file empties no variable, unless it has an empty one",
  async t => {
    const cases = [
      ["environment: [PASSWORD]", true],
      ['environment: {URL: "db://app:$PASSWORD@db"}', true],
      [`environment: {A: "\${PASSWORD:-for-tests}"}`, false],
      ["command: serve $PASSWORD", false],
      ["env_file: [{path: .env, required: false}]", false],
    ] as const;
    for (const [service, needsNoRecord] of cases) {
      const first = await checkout(t, service, { ".env": "PASSWORD=secret\nUNUSED=1" });
      const record = checkedInputs(first.project, undefined, { ...first, deployed: [] });
      const next = async (files: Files, earlier?: readonly string[]) => {
        const { project, wanted } = await checkout(t, service, files);
        return checkedInputs(project, earlier, { wanted, deployed: first.wanted });
      };
      await t.rejects(next({}, record), /the last release had/, service);
      if (needsNoRecord)
        await t.rejects(next({}), /had a value for PASSWORD,/, "after a release of 0.5");
      await t.resolves(next({ ".env": "" }, record));
      await t.resolves(next({}, []), "the last release had no env file either");
    }
  },
);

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
  t.same(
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
