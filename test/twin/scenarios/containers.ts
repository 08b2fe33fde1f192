import { after, history, project, UP, VERSIONED } from "../core/history.ts";

/** Commands that reach into containers: `run`, `exec`, `cp`, `logs` and `ps`, and plain `docker`. */

const ONE = project({ web: VERSIONED });
const REPLICAS = project({ web: { scale: 2 } });
const CHAIN = project({ web: after("db"), db: VERSIONED, worker: {} });
const RELEASE = `VERSION=2 ${UP} && compose exec -T web sh -c 'echo $VERSION' | show`;
const SQL = { container_name: "$PROJECT-sql", ...VERSIONED };
const NAMED = project({ web: { scale: 2 }, db: SQL });
/** Version 2 moves to another host. */
const MOVING = { deploy: { placement: { constraints: [`node.hostname==m\${VERSION:-1}`] } } };

/** What scripts do with plain `docker` to the container of this name. */
const byName = (name: string, docker = "docker -H $API"): string[] => [
  `${docker} exec ${name} sh -c 'mkdir -p /m/by-name && cat /dev/shm/index.html' | show`,
  `${docker} logs ${name} | show`,
  `${docker} inspect --format '{{.State.Status}} {{.Config.Cmd}}' ${name} | show`,
  `${docker} cp note ${name}:/m/ && ${docker} cp ${name}:/m/note - | tar -xO | show`,
];
/** Makes `docker` use the Engine that runs the container. On an earlier host, a stopped one has the name. */
const ON_ITS_HOST =
  "DOCKER_HOST=$(on_hosts sh -c '! docker top $PROJECT-sql >/dev/null || echo $DOCKER_HOST') docker";

export const CONTAINERS = [
  history(
    "run-command",
    project({ web: { command: ["echo", "default"] } }),
    "compose run --rm -T web | show",
    "compose run --rm -T web sh -c 'exit 7'",
  ),
  history("run-flags", ONE, "compose run --rm -T -u 1000 -w /tmp -e A=1 --entrypoint observe web"),
  history("run-input", ONE, "echo piped | compose run --rm -T web cat | show"),
  history(
    "run-dependencies",
    CHAIN,
    "compose run --rm --no-deps web true",
    "compose run --rm web true",
    "VERSION=2 compose run --rm web true",
  ),
  history("run-stopped-dependency", CHAIN, `${UP} db && compose stop`, "compose run --rm web true"),
  history(
    "run-detached",
    ONE,
    UP,
    "compose run -d web serve one-off",
    "compose exec -T web cat /dev/shm/index.html | show",
    "compose restart",
    "compose stop",
    "compose down --remove-orphans",
  ),
  history(
    "run-service-ports",
    project({ web: { ports: ["8101:8000"] } }),
    UP,
    "compose run --rm web true",
    "compose stop",
    "compose run --rm --service-ports web true",
  ),
  history(
    "exec",
    ONE,
    UP,
    "compose exec -T web sh -c 'exit 3'",
    "A=1 B=2 compose exec -T -e A -e C=3 -u nobody -w /tmp web observe",
    "echo piped | compose exec -T web cat | show",
  ),
  history("exec-stopped", ONE, `${UP} && compose stop`, "compose exec -T web true"),
  history(
    "exec-replica",
    REPLICAS,
    UP,
    "compose exec -T web mkdir -p /m/first",
    "compose exec -T --index 2 web mkdir -p /m/second",
    "compose exec -T --index 3 web true",
  ),
  history("exec-after-stop-first", ONE, UP, RELEASE),
  history(
    "exec-after-start-first",
    project({ web: { ...VERSIONED, expose: [8000] } }),
    UP,
    RELEASE,
  ),
  history(
    "cp",
    REPLICAS,
    { "m/a": "1", b: "2" },
    UP,
    "compose cp m web:/",
    "compose cp --index 2 b web:/m/",
    "compose cp --index 2 web:/m back && cat back/* | show",
  ),
  history(
    "logs",
    project({ web: {}, db: {} }),
    UP,
    "compose logs --no-log-prefix | sort | show",
    "compose stop && compose logs --no-log-prefix db | show",
  ),
  history(
    "ps",
    CHAIN,
    UP,
    "compose stop web && compose ps --services | sort | show",
    "compose ps --services --status exited | show",
    "compose ps cache",
  ),
  history(
    "restart-container-files",
    ONE,
    `${UP} && compose exec -T web mkdir -p /m/scratch`,
    "compose restart",
  ),
  history(
    "restart-before-healthy",
    project({
      web: {
        command: ["sh", "-c", "[ ! -e /own/step ] || touch /dev/shm/again; exec serve web"],
        healthcheck: { test: "test -e /dev/shm/again", interval: "1s", start_period: "5m" },
      },
    }),
    UP,
    "compose restart",
  ),
  history(
    "docker-by-compose-name",
    NAMED,
    { note: "1" },
    UP,
    ...byName("$PROJECT-web-2"),
    "docker -H $API exec $PROJECT-web-3 true",
  ),
  history("docker-by-container-name", NAMED, { note: "1" }, UP, ...byName("$PROJECT-sql")),
  history(
    "docker-on-the-host",
    project({ web: { scale: 2 }, db: { ...SQL, ...MOVING } }),
    { note: "1" },
    UP,
    `VERSION=2 ${UP}`,
    `VERSION=2 ${UP} --force-recreate db`,
    ...byName("$PROJECT-sql", ON_ITS_HOST),
    "docker -H $API exec $PROJECT-sql sh -c 'echo $VERSION' | show",
  ),
  history(
    "docker-by-name-after-stop",
    NAMED,
    UP,
    "compose restart db && docker -H $API logs $PROJECT-sql | show",
    "compose stop",
    "docker -H $API inspect --format '{{.State.Status}}' $PROJECT-sql $PROJECT-web-1 | show",
    "docker -H $API cp $PROJECT-sql:/own/step - | tar -xO | show",
    "docker -H $API exec $PROJECT-sql true",
    "compose down && docker -H $API inspect $PROJECT-sql",
  ),
  history(
    "docker-stop",
    project({ web: { scale: 2, restart: "always" }, db: { ...SQL, restart: "unless-stopped" } }),
    UP,
    "docker -H $API stop $PROJECT-sql $PROJECT-web-2",
    "compose ps --services --status exited | show",
    "docker -H $API start $PROJECT-sql",
    "compose start",
    "docker -H $API stop $PROJECT-sql",
    UP,
    "docker -H $API restart $PROJECT-sql",
  ),
  history(
    "process-options",
    project({
      web: {
        user: "1000:1000",
        group_add: ["44"],
        working_dir: "/tmp",
        init: true,
        read_only: true,
        tmpfs: ["/m/tmp:mode=1777"],
        cap_drop: ["NET_RAW"],
        ulimits: { nofile: 4096 },
        hostname: "alias",
      },
    }),
    UP,
    "compose exec -T web sh -c 'ulimit -n; hostname; grep CapBnd /proc/1/status' | show",
  ),
];
