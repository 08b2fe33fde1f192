import t from "tap";
import { loadStackFiles } from "../../../cli/compose-file/files.ts";
import { exactly } from "../../support/exactly.ts";
import { type Files, readIn, writeProject } from "../../support/project-files.ts";

const APP = "services:\n  app:\n    image: app:$TAG\n";

t.test("the files that were read are listed", async t => {
  const override = "services: {app: {extends: {file: base/b.yaml, service: b}}}";
  const directory = writeProject(t, {
    "compose.yaml": APP,
    "docker-compose.yml": "",
    "compose.override.yaml": override,
    "base/b.yaml": "services: {b: {user: a}}",
    ".env": "TAG=1",
  });
  const told: string[] = [];
  t.matchStrict(await readIn(directory, { told }), {
    name: "shop",
    directory,
    files: exactly(["compose.yaml", "compose.override.yaml", "base/b.yaml"]),
    envFiles: exactly([".env"]),
  });
  t.strictSame(told, ["Using compose.yaml, and ignoring docker-compose.yml"]);
});

t.test("files are read as people save them", async t => {
  const savers = [
    (text: string) => text.replaceAll("\n", "\r\n"),
    (text: string) => `\ufeff${text}`,
    (text: string) => Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le"),
  ];
  for (const save of savers) {
    const directory = writeProject(t, {
      "compose.yaml": save(`${APP}    env_file: my app.env\n`),
      "my app.env": save('A="1\n2"\nTAG\n'),
      ".env": save("TAG=é\n"),
    });
    const { file } = await readIn(directory);
    t.hasStrict(file.services["app"], { image: "app:é", environment: { A: "1\n2", TAG: "é" } });
  }
});

t.test("named services bring their profiles and dependencies, and nothing else", async t => {
  const directory = writeProject(t, {
    "compose.yaml": `services:
      web: {image: a}
      debug: {image: a, profiles: [debug], env_file: missing.env}
      db: {image: a}
      vpn: {image: a, profiles: [tools]}
      other: {image: a, profiles: [tools]}
      console: {image: a, profiles: [tools], links: [db], network_mode: "service:vpn"}`,
  });
  const { selected, unselected } = await readIn(directory, { services: ["console"] });
  t.strictSame([...selected], ["console", "db", "vpn"]);
  t.strictSame(Object.keys(unselected), ["debug"]);
  await t.rejects(readIn(directory, { services: ["wep"] }), { message: /no such service: "wep"/ });
});

t.test("lost parts of a command, and unset variables, are named", async t => {
  const told: string[] = [];
  await readIn(writeProject(t, { "compose.yaml": `${APP}    command: a $TAG && b` }), { told });
  t.match(told, exactly([/^The variable TAG is not set/, /^service app: command ends at &&/]));
  t.equal(told.length, 2);
});

t.test("a fault has its file and line", async t => {
  const main = "services:\n  app:\n    image: a\n";
  const doubling = Array.from({ length: 14 }, (_, i) => [
    `${i}.yaml`,
    `include: [${i + 1}.yaml, ${i + 1}.yaml]`,
  ]);
  const faults: readonly (readonly [Files, RegExp])[] = [
    [
      { "compose.yaml": `${main}    user: $\{U:?set it}` },
      /^compose.yaml: line 4: .*U is missing a value: set it$/,
    ],
    [
      { "compose.yaml": `${main}    imge: b`, "compose.override.yml": main },
      /^compose.yaml: line 4: .*imge/,
    ],
    [
      { "compose.yaml": main, "compose.override.yml": `${main}\n    ports: [x]` },
      /^compose.override.yml: line 5: /,
    ],
    [
      { "compose.yaml": `${main}    env_file: a.env` },
      /^compose.yaml: line 4: open a.env: no such file/,
    ],
    [{ "compose.yaml": `${main}    command: a "b` }, /^compose.yaml: line 4: .*no closing "/],
    [
      { "compose.yaml": `${main}    extends: app` },
      /^compose.yaml: line 4: service app extends itself/,
    ],
    [
      {
        "compose.yaml": `${main}    extends: {file: b.yaml, service: b}`,
        "b.yaml": "services:\n b:\n  tty: 3",
      },
      /^b.yaml: line 3: services.app.tty must be a boolean/,
    ],
    [{ "compose.yaml": "include: [b.yaml]", "b.yaml": "a: b: c" }, /b.yaml: yaml: line 1/],
    [
      { "compose.yaml": "include: [b.yaml]", "b.yaml": `${main}jobs: {b: {}}` },
      /\njobs: Make each/,
    ],
    [{ "compose.yaml": "include: [compose.yaml]" }, /compose.yaml includes itself/],
    [
      { ...Object.fromEntries(doubling), "14.yaml": main, "compose.yaml": "include: [0.yaml]" },
      /more than 2000 times/,
    ],
    [
      { "compose.yaml": `${main}x-swarmd: {date: [./a]}` },
      /^compose.yaml: line 4: x-swarmd must be/,
    ],
    [{ "compose.yaml": main, ".env": "COMPOSE_PROJECT_NAME=Shop" }, /^invalid project name "Shop"/],
    [{ readme: "" }, /^no compose file in /],
  ];
  for (const [files, message] of faults)
    await t.rejects(readIn(writeProject(t, files)), { message });
});

t.test("a stack names what only a project does", async t => {
  const cwd = writeProject(t, {
    "compose.yaml": `services:
      app:
        image: app:$\{TAG:-1}
        build: .
        user: $EXPORTED
        volumes: ["./conf:/conf", "../data:/data", "/srv:/srv"]`,
    ".env": "TAG=2\nEXPORTED=file\nUNUSED=1",
  });
  const told: string[] = [];
  const { services } = await loadStackFiles(
    { files: ["compose.yaml"], verb: "deploy" },
    {
      cwd,
      environment: { EXPORTED: "a" },
      input: async () => Buffer.from(""),
      warn: line => void told.push(line),
    },
  );
  t.equal(services["app"]?.["image"], "app:1");
  t.match(
    told.filter(line => line.includes("swarmd compose up")),
    exactly([
      /does not support build\./,
      /does not send conf, \.\.\/data:/,
      /\.env, which sets TAG\./,
    ]),
  );
});

t.test("a stack names the services that mount the Engine's socket", async t => {
  const cwd = writeProject(t, {
    "compose.yaml": `services:
      proxy: { image: app, volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"] }
      cron: { image: app, volumes: [{ type: bind, source: /run/docker.sock, target: /d.sock }] }
      right: { image: app, volumes: ["/run/swarmd/swarmd.sock:/var/run/docker.sock"] }
      both: { image: app, volumes: ["/run/docker.sock:/d.sock", "/run/swarmd:/swarmd"] }
      own: { image: app, volumes: [".:/app"] }`,
  });
  const told: string[] = [];
  await loadStackFiles(
    { files: ["compose.yaml"], verb: "deploy" },
    {
      cwd,
      environment: {},
      input: async () => Buffer.from(""),
      warn: line => void told.push(line),
    },
  );
  t.match(
    told.sort(),
    exactly([
      `A stack does not send ${cwd}: each host`,
      /^Service cron mounts docker\.sock, .* \/run\/swarmd\/swarmd\.sock:\/d\.sock$/,
      /^Service proxy mounts docker\.sock, .* \/run\/swarmd\/swarmd\.sock:\/var\/run\/docker\.sock$/,
    ]),
  );
  t.equal(told.length, 3);
});
