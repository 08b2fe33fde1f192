import type { Files } from "../../support/project-files.ts";

/** Projects whose meaning `docker compose config` has told (record.ts). */
export interface ProjectCase {
  readonly files: Files;
  readonly environment?: Readonly<Record<string, string>>;
  /** The working directory, below the project's. */
  readonly cwd?: string;
  readonly composeFiles?: readonly string[];
  readonly envFiles?: readonly string[];
  readonly profiles?: readonly string[];
}

/** Writes `%{` as a dollar with a brace, which a template literal cannot have. Backslashes stay. */
function file(text: TemplateStringsArray): string {
  return text.raw.join("").replaceAll("%{", "$" + "{");
}

export const PROJECT_CASES: Readonly<Record<string, ProjectCase>> = {
  dotenv: {
    environment: { CALLER: "shell", EMPTY: "" },
    files: {
      ".env": "TAG=2\nCALLER=file\nEMPTY=file\nOF_PROJECT=p\n",
      "app.env": file`
# a comment
export EXPORTED=yes
  SPACED = value with spaces   # and a comment
HASH=a#b
COLON: value
SINGLE='$TAG \n \' stays'
DOUBLE="$TAG\t\"x\" \$TAG $$TAG \\ \q \0101" # comment
LINES="one
two"
EARLIER=%{EXPORTED}-%{OF_PROJECT}-%{OWN}-%{NONE:-default}
PRICE=5$
BLANK=
OF_PROJECT
NOT_SET
TWICE=1
TWICE=2
with.dots-and-dashes=1
`,
      "raw.env": 'RAW="$TAG" # stays\n',
      "compose.yaml": file`
services:
  app:
    image: app:%{TAG:-1}
    env_file:
      - app.env
      - {path: raw.env, format: raw}
      - {path: none.env, required: false}
    environment: [OWN=own, HASH=mine, CALLER, UNKNOWN, "E=%{EMPTY-unset}"]
`,
    },
  },
  variables: {
    environment: { SET: "set" },
    files: {
      "compose.yaml": file`
version: "2.4"
name: My.%{SET}
services:
  app:
    image: app
    environment:
      LONE: ^a$|$1 $ $(date)
      NAME: %{COMPOSE_PROJECT_NAME}
      JSON: '%{NONE:-{"a": 1}} %{SET:-{"a": 1}}'
      NESTED: %{NONE:-%{SET:+yes}} $$SET
      NUMBER: 1.50
      TRUTH: true
    scale: %{COUNT:-2}
    read_only: %{NONE:-true}
    ports: ["%{NONE}:81", {target: "%{PORT:-80}", published: "%{RANGE:-8000-8003}"}]
`,
    },
  },
  commands: {
    files: {
      "compose.yaml": file`
services:
  quotes: {image: app, command: "sh -c 'echo \"a b\"' \"\" c\\ d #e"}
  escapes: {image: app, command: 'printf "a\n" b\tc \q'}
  cut: {image: app, command: migrate && serve}
  redirected: {image: app, command: serve 2>errors}
  substituted: {image: app, command: "echo $$(date -u) x"}
  none: {image: app, entrypoint: "", command: [run]}
  folded:
    image: app
    entrypoint: >
      bash -c "a &&
        b"
`,
    },
  },
  override: {
    cwd: "src",
    files: {
      "src/.env": "NEAR=near\n",
      ".env": "NEAR=far\nFAR=far\n",
      "docker-compose.yml": file`
services:
  app:
    image: app:1
    command: [a, b]
    environment: [A=1, B=1, B=2, C=1, D=$NEAR $FAR]
    labels: {a: "1", b: "1"}
    ports: ["80:80", "81:81"]
    cap_add: [NET_ADMIN]
    dns: 1.1.1.1
    volumes: ["./a:/a", "data:/b/", "./c:/c", "./d:/c"]
    healthcheck: {test: [CMD, a], interval: 1s}
    logging: {driver: json-file, options: {max-size: 1m}}
    networks: [front]
    depends_on: [db]
    extra_hosts: {a: 10.0.0.1}
    user: "1"
  db: {image: db, ports: ["5432:5432"], healthcheck: {test: ready}}
networks: {front: {internal: true}, back: {}}
volumes: {data: {labels: [a=1]}}
`,
      "docker-compose.override.yml": file`
services:
  app:
    command: c
    environment: {A: "", C: null}
    labels: [b=2]
    ports: ["80:80", "82:82/udp"]
    cap_add: [NET_ADMIN, SYS_TIME]
    dns: [8.8.8.8]
    volumes: ["./other:/a:ro"]
    healthcheck: {test: [CMD, b]}
    logging: {driver: local}
    networks: {back: {aliases: [api]}}
    depends_on: {db: {condition: service_healthy}}
    extra_hosts: [b=10.0.0.2]
    user: !reset null
  db: {ports: !override ["5433:5432"]}
networks: {front: {labels: [a=1]}}
volumes: {data: {labels: {b: "2"}}}
`,
    },
  },
  extends: {
    files: {
      "base/app.env": "FROM_FILE=base\n",
      "base/common.yaml": file`
services:
  root: {environment: {ROOT: "1"}, restart: always, ports: ["80:80"]}
  app:
    extends: root
    build: {context: ., args: [A=1]}
    env_file: app.env
    volumes: ["./conf:/conf:ro"]
`,
      "compose.yaml": file`
services:
  web:
    extends: {file: base/common.yaml, service: app}
    build: {target: web}
    environment: [ROOT=2]
  worker:
    extends: web
    ports: !reset []
    volumes: ["./jobs:/jobs"]
`,
    },
  },
  include: {
    files: {
      ".env": "BOTH=main\n",
      "db/.env": "BOTH=db\nOWN=db\n",
      "db/password": "secret",
      "db/compose.yaml": file`
name: other
services:
  db:
    build: {dockerfile: Dockerfile.db}
    environment: [A=$BOTH, OWN]
    volumes: ["./data:/data", "logs:/logs"]
    secrets: [password]
volumes: {logs: {}}
secrets: {password: {file: password}}
`,
      "cache.env": "TAG=7\n",
      "cache.yaml": "services: {cache: {image: cache, volumes: ['./dump:/dump']}}",
      "cache.more.yaml": "services: {cache: {image: 'cache:$TAG'}}",
      "compose.yaml": file`
include:
  - db/compose.yaml
  - {path: [cache.yaml, cache.more.yaml], env_file: cache.env, project_directory: db}
services:
  app: {image: app, links: ["db:database"], volumes_from: ["cache:ro"], environment: [OWN]}
`,
    },
  },
  settings: {
    files: {
      ".env":
        "COMPOSE_FILE=a.yaml:b.yaml\nCOMPOSE_PROFILES=mail, tools\nCOMPOSE_PROJECT_NAME=named\n",
      "compose.yaml": "services: {unread: {image: app}}",
      "a.yaml": "name: loses\nservices: {app: {image: app}, mail: {image: mail, profiles: [mail]}}",
      "b.yaml": "services: {debug: {image: debug, profiles: [debug], env_file: none.env}}",
    },
  },
  flags: {
    composeFiles: ["deploy/one.yaml", "two.yaml"],
    envFiles: ["a.env", "b.env"],
    profiles: ["debug"],
    files: {
      "deploy/.env": "A=unread\nC=unread\n",
      "a.env": "A=a\nB=a\n",
      "b.env": "B=b$A\n",
      "deploy/one.yaml": "services: {app: {image: app, environment: [A, B, C], profiles: [debug]}}",
      "two.yaml": "services: {app: {volumes: ['./data:/data']}}",
    },
  },
};
