import { composeFile, history, project, UP, VERSIONED } from "../core/history.ts";

/** Where files, variables, secrets and configs come from. */

const RUN = "compose run --rm -T";
const FROM_FILE = project({ web: { env_file: "app.env" } });
const OTHER = composeFile({ tool: VERSIONED });

export const SETTINGS = [
  history(
    "variable-priority",
    project({ web: VERSIONED }),
    { ".env": "VERSION=dot", "other.env": "VERSION=other" },
    UP,
    "compose --env-file other.env up -d",
    "VERSION=shell compose --env-file other.env up -d",
  ),
  history(
    "variable-of-run",
    FROM_FILE,
    { ".env": "A=dot", "app.env": "A=file\nB=file" },
    `${RUN} -e A web observe`,
    `A=shell ${RUN} -e A -e B=flag -e IMAGE web observe`,
  ),
  history("variable-unset", project({ web: { environment: ["IMAGE", "EMPTY="] } }), UP),
  history(
    "interpolation",
    project({ web: { environment: { A: `\${A:-default}`, B: "$B", C: "$$C" } } }),
    { ".env": "B=dot" },
    UP,
    `A=shell B=shell ${UP}`,
  ),
  history("interpolation-required", project({ web: { environment: { A: `\${A:?}` } } }), UP),
  history(
    "env-file-syntax",
    FROM_FILE,
    { "app.env": `A=1 # comment\nB="2 # text"\nexport C='$A'\nD=$A` },
    UP,
    { "app.env": "A=2" },
    UP,
  ),
  history(
    "env-file-raw",
    project({
      web: {
        env_file: [
          { path: "app.env", format: "raw" },
          { path: "absent.env", required: false },
        ],
      },
    }),
    { "app.env": `A="$B" # text` },
    UP,
  ),
  history(
    "env-file-missing",
    project({ web: {}, db: { env_file: "absent.env" } }),
    `${UP} web`,
    "compose ps && compose logs && compose exec -T web true",
    UP,
    "compose down",
  ),
  history("file-by-dot-env", { "other.yaml": OTHER, ".env": "COMPOSE_FILE=other.yaml" }, UP),
  history(
    "file-by-env-file",
    { "other.yaml": OTHER, "a.env": "COMPOSE_FILE=other.yaml" },
    "compose --env-file a.env up -d",
  ),
  history(
    "project-directory",
    { "sub/compose.yaml": OTHER, "sub/.env": "VERSION=sub" },
    "compose -p $PROJECT --project-directory sub up -d",
  ),
  history(
    "nested-dot-env",
    {
      "sub/compose.yaml": OTHER,
      "sub/.env": "VERSION=sub",
      ".env": "COMPOSE_FILE=sub/compose.yaml\nVERSION=top",
    },
    "compose -p $PROJECT up -d",
  ),
  history(
    "override-file",
    project({ web: {} }),
    { "compose.override.yaml": { services: { web: { environment: { A: "1" } } } } },
    UP,
    "compose -f compose.yaml up -d",
  ),
  history(
    "override-file-appears",
    project({ web: {} }),
    UP,
    { "compose.override.yaml": { services: { web: { environment: { A: "1" } } } } },
    UP,
  ),
  history(
    "extends",
    project({ web: { extends: { file: "base/base.yaml", service: "base" } } }),
    { "base/base.yaml": composeFile({ base: { volumes: ["./a:/m/a:ro"] } }), "base/a": "1" },
    UP,
  ),
  history(
    "config-lists",
    project(
      { web: { volumes: ["data:/m/data"] }, tool: { profiles: ["tools"] } },
      { volumes: { data: null } },
    ),
    ...["services", "images", "volumes"].map(list => `compose config --${list} | sort | show`),
  ),
  history(
    "config-sources",
    project(
      { web: { configs: ["a", "b", "c"].map(source => ({ source, target: `/m/${source}` })) } },
      { configs: { a: { file: "a" }, b: { environment: "B" }, c: { content: "with $B" } } },
    ),
    { a: "1", ".env": "B=2" },
    UP,
    "compose exec -T web sed -i s/with/edited/ /m/c",
    "compose restart",
  ),
  history(
    "secret-from-variable",
    project(
      {
        web: {
          secrets: [{ source: "key", target: "other", uid: "1005", gid: "1005", mode: 0o440 }],
        },
      },
      { secrets: { key: { environment: "KEY" } } },
    ),
    `KEY=1 ${UP}`,
    "compose exec -T web sh -c 'echo 2 >/run/secrets/other'",
    "compose restart",
  ),
  history(
    "secret-from-file",
    project({ web: { secrets: ["key"] } }, { secrets: { key: { file: "key" } } }),
    { key: "#!1" },
    UP,
    { key: "2" },
    "compose restart",
    UP,
  ),
  history(
    "secret-from-include",
    project({}, { include: [{ path: "sub/compose.yaml", env_file: "sub.env" }] }),
    {
      "sub/compose.yaml": composeFile(
        { web: { secrets: ["key"] } },
        { secrets: { key: { environment: "KEY" } } },
      ),
      "sub.env": "KEY=1",
    },
    UP,
  ),
];
