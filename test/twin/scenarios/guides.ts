import {
  APP,
  after,
  builtFrom,
  composeFile,
  DB,
  DOCKERFILE,
  HEALTHY,
  history,
  JOB,
  MOVING,
  moveTag,
  project,
  RESTARTED,
  type Service,
  UP,
  VERSIONED,
} from "../core/history.ts";

/**
 * The commands of ten applications' official guides, from the installation to the reset.
 * The file /m/db/rows stands for a database. Where swarmd says what to do instead, the user does that.
 */

const DOCKER = "docker -H $API";
const RUN = "compose run --rm -T";
const EXEC = "compose exec -T";
const INSERT = `${EXEC} db sh -c 'echo row >>/m/db/rows'`;
const DUMP = "cat /m/db/rows";
const LOAD = "sh -c 'cat >/m/db/rows'";
const UPGRADE = `${moveTag(2)} && compose pull && ${UP}`;

const WEB = { image: MOVING, ...RESTARTED, ...after("db", "healthy") };
const DATABASE = { image: DB, ...RESTARTED, ...HEALTHY, volumes: ["db:/m/db"] };
const inDirectory = (path: string): Service => ({
  ...DATABASE,
  image: APP,
  volumes: [`${path}:/m/db`],
});
/** Plain `docker` talks to m1. `docker compose` ignores the constraint. */
const ELSEWHERE = { deploy: { placement: { constraints: ["node.hostname==m2"] } } };
const VOLUMES = { volumes: { db: null, data: null } };
const DATA = { volumes: ["data:/m/data"] };

const NEXTCLOUD = history(
  "guide-nextcloud",
  project({ web: { ...WEB, ...DATA }, db: DATABASE }, VOLUMES),
  { "old/dump": "row", "old/files/photo": "1" },
  `${moveTag(1)} && ${UP}`,
  `compose cp ./old/dump db:/dump && compose exec db cp /dump /m/db/rows && compose exec db rm /dump`,
  "compose cp ./old/files/ web:/m/data/ && compose exec web chown -R 33:33 /m/data/files",
  "compose exec -u33 web touch /m/data/files/scanned",
  `${DOCKER} exec $PROJECT-web-1 chown -R 33:0 /m/data`,
  UPGRADE,
  project({ web: { ...builtFrom("app"), ...RESTARTED, ...DATA }, db: DATABASE }, VOLUMES),
  { "app/Dockerfile": DOCKERFILE, "app/code": "1" },
  `compose build --pull && ${UP}`,
);

const IMMICH = history(
  "guide-immich",
  project({
    web: { ...WEB, ...after("db"), env_file: [".env"], volumes: ["$UPLOADS:/m/data"] },
    db: { ...inDirectory("$DATABASE"), container_name: "$PROJECT-sql" },
  }),
  { ".env": "UPLOADS=./library\nDATABASE=./postgres" },
  `${moveTag(1)} && ${UP} && ${INSERT}`,
  UPGRADE,
  `${DOCKER} exec -t $PROJECT-sql ${DUMP} | gzip >dump.gz`,
  `advised 'volume rm(?= .*postgres)' compose down -v && rm -rf postgres`,
  "compose pull && compose create",
  `${DOCKER} start $PROJECT-sql`,
  `gunzip --stdout dump.gz | tr -d '\\r' | ${DOCKER} exec -i $PROJECT-sql ${LOAD}`,
  UP,
);

const PAPERLESS = history(
  "guide-paperless",
  project(
    {
      web: { ...WEB, volumes: ["data:/m/data", "./export:/export", "./consume:/consume"] },
      db: DATABASE,
    },
    VOLUMES,
  ),
  `${moveTag(1)} && compose pull && ${RUN} -e NAME=admin web sh -c 'echo $NAME >/m/data/users'`,
  UP,
  // No host sees a file in `./consume` of this machine.
  { scan: "1" },
  `compose cp scan web:/consume/ && ${DOCKER} exec $PROJECT-web-1 mv /consume/scan /m/data/`,
  `advised 'compose.* cp' ${EXEC} web cp /m/data/users /m/data/scan /export/ && cat export/* | show`,
  `compose down && ${UPGRADE}`,
  `compose stop && advised 'volume rm' compose down -v --remove-orphans && ${UP}`,
  `${EXEC} web cp /export/users /export/scan /m/data/`,
);

const DC = "compose --ansi never --env-file .env";
const DC_RUN = `${DC} run --pull=never --rm`;
/** Without its check of `compose version`, which prints the version of swarmd. */
const SENTRY_INSTALLER = [
  `${DC} down -t 60 --rmi local --remove-orphans && ${DOCKER} volume create --name=$PROJECT-db`,
  `${DC} pull --ignore-pull-failures &&
    for service in $(${DC} config --services); do ${DC} build --build-arg http_proxy= $service || exit; done`,
  `${DC} up --wait db && ${DC_RUN} web sh -c 'echo $IMAGE >>/m/data/migrations'`,
  `${DC} up --wait`,
];
const SENTRY = history(
  "guide-sentry",
  project(
    {
      web: {
        ...builtFrom("app"),
        ...RESTARTED,
        ...after("db", "healthy"),
        image: "$PROJECT-local",
        pull_policy: "never",
        volumes: ["data:/m/data", "./conf:/conf"],
      },
      db: DATABASE,
    },
    {
      volumes: { db: { external: true, name: "$PROJECT-db" }, data: null },
      // swarmd asks for this when it finds the backup, which git ignores.
      "x-swarmd": { code: ["./conf/backup"] },
    },
  ),
  { ".env": "", ".gitignore": "backup", "conf/settings": "1" },
  { "app/Dockerfile": DOCKERFILE, "app/code": "1" },
  ...SENTRY_INSTALLER,
  `touch conf/backup && chmod 666 conf/backup &&
    ${DC} run -v $PWD/conf:/to --rm -T -e LOG=off web cp /m/data/migrations /to/backup && show <conf/backup`,
  // The upgrade, with the installer's option for a short downtime.
  { "app/Dockerfile": DOCKERFILE.replace(APP, "twin/app:2") },
  `${DC} rm -fsv $(${DC} config --services) && ${DC} build web`,
  `${DC} run -d --no-deps --name $PROJECT-once --entrypoint serve db one-off &&
    ${DOCKER} exec $PROJECT-once touch /m/db/converted &&
    ${DOCKER} inspect --format '{{.State.Running}}' $PROJECT-once | show`,
  `${DOCKER} rm -f $PROJECT-once`,
  `${DC} up --wait --remove-orphans $(${DC} config --services)`,
  `${DC} stop -t 60 && ${DC} down --volumes --remove-orphans --rmi local &&
    ${DOCKER} volume remove $(${DOCKER} volume list --format '{{.Name}}' | grep ^$PROJECT-)`,
  SENTRY_INSTALLER.join(" && "),
  `${DC} run --rm -T web cp /conf/backup /m/data/restored`,
);

const plausible = (image: string) =>
  project(
    { web: { ...WEB, env_file: ["settings"] }, db: { ...DATABASE, ...ELSEWHERE, image } },
    VOLUMES,
  );
const PLAUSIBLE = history(
  "guide-plausible",
  plausible(DB),
  { settings: "KEY=1" },
  `${moveTag(1)} && ${UP} && ${INSERT} && compose logs --no-log-prefix web | show`,
  { settings: "KEY=2" },
  "compose stop web && compose rm -f web && compose create web && compose start web",
  `${EXEC} db sh -c '${DUMP} >/dump' && compose cp db:/dump dump`,
  plausible("twin/db:2"),
  "compose stop web db && compose rm -f db",
  `advised 'volume rm' ${DOCKER} volume rm \${PROJECT}_db`,
  "compose up db -d",
  `compose cp dump db:/dump && ${EXEC} db cp /dump /m/db/rows && ${UP}`,
);

const GHOST = history(
  "guide-ghost",
  project(
    {
      web: { ...WEB, ...VERSIONED, volumes: ["./data/site:/m/site"] },
      db: inDirectory("./data/db"),
      job: { ...JOB, profiles: ["analytics"], volumes: ["data:/m/schema"] },
      tool: { profiles: ["analytics"], volumes: ["data:/m/schema:ro"] },
    },
    VOLUMES,
  ),
  // The migration from an installation without Docker.
  { ".gitignore": "data", "data/site/photo": "1", dump: "row" },
  `${moveTag(1)} && compose up db -d &&
    until compose ps db --format json | grep -q '"Health":"healthy"'; do sleep 1; done`,
  `compose exec -e PASSWORD=1 -T db ${LOAD} <dump && compose up web -d`,
  `${RUN} job && compose --profile=analytics up -d tool`,
  { ".env": "COMPOSE_PROFILES=analytics\nVERSION=2" },
  UPGRADE,
  "compose restart web && compose ps && compose logs --tail=100",
  `compose down && ${UP}`,
);

const N8N = history(
  "guide-n8n",
  project(
    { web: { image: MOVING, ...RESTARTED, volumes: ["data:/m/data", "./files:/m/files"] } },
    { volumes: { data: { external: true, name: "$PROJECT-data" } } },
  ),
  `mkdir files && ${DOCKER} volume create $PROJECT-data`,
  `${moveTag(1)} && ${UP}`,
  "compose stop",
  `${moveTag(2)} && compose pull && compose down && ${UP}`,
);

const authentik = (db: Service) =>
  project({ web: WEB, db: { ...DATABASE, ...ELSEWHERE, ...db } }, VOLUMES);
const SAFETY_COPY = `docker volume create $PROJECT-copy && docker run --rm \\
  -v \${PROJECT}_db:/from -v $PROJECT-copy:/to ${APP} sh -c 'cp -a /from/. /to && cat /to/rows' | show`;
/** As the refusal on a manager says. */
const ITS_ENGINE =
  "$(on_hosts sh -c '! docker volume inspect $0 >/dev/null || echo $DOCKER_HOST' $PROJECT\\_db)";
const AUTHENTIK = history(
  "guide-authentik",
  authentik({}),
  `${moveTag(1)} && compose pull && ${UP} && ${INSERT}`,
  UPGRADE,
  `compose exec db ${DUMP} >dump && compose down`,
  `copy() { ${SAFETY_COPY}; }
    DOCKER_HOST=$API copy || DOCKER_HOST=${ITS_ENGINE} copy`,
  `advised 'volume rm' ${DOCKER} volume rm -f \${PROJECT}_db`,
  authentik({ image: "twin/db:2", network_mode: "none" }),
  `compose pull && compose up --force-recreate -d db && cat dump | ${EXEC} db ${LOAD}`,
  authentik({ image: "twin/db:2" }),
  "compose up --force-recreate -d",
);

const SUPABASE = history(
  "guide-supabase",
  project({
    web: { ...WEB, volumes: ["./volumes/storage:/m/storage:z"] },
    worker: { ...RESTARTED, ...after("db"), volumes: ["./volumes/functions:/m/functions:Z"] },
    db: {
      ...inDirectory("./volumes/db/data"),
      volumes: ["./volumes/db/data:/m/db:Z", "./volumes/db/roles:/m/roles:Z"],
    },
  }),
  { ".gitignore": "volumes/db/data\nvolumes/storage", "dev.yaml": composeFile({ tool: {} }) },
  { "volumes/db/roles": "1", "volumes/functions/hello": "1" },
  `${moveTag(1)} && compose pull && ${UP} && ${INSERT} && compose ps`,
  { "volumes/functions/hello": "2" },
  "compose restart worker --no-deps",
  `${UP} worker`,
  `${moveTag(2)} && compose pull && compose down && ${UP}`,
  `advised 'volume rm(?= .*(data|storage))' compose -f compose.yaml -f dev.yaml down -v --remove-orphans &&
    rm -rf volumes/db/data volumes/storage`,
  UP,
);

const WITH_BACKUP = "-v data:/data -v $(pwd):/backup web";
const ZULIP = history(
  "guide-zulip",
  project(
    { web: { ...WEB, ...HEALTHY, ...DATA, secrets: ["key"] }, db: DATABASE },
    { ...VOLUMES, secrets: { key: { file: "key" } } },
  ),
  { key: "1", certificate: "1" },
  `${moveTag(1)} && compose pull && compose run --rm web mkdir /m/data/backups`,
  "compose up web --wait",
  "compose cp certificate web:/m/data/ && compose restart web",
  `compose exec web sh -c 'echo row >/m/data/backups/dump' &&
    compose run --rm ${WITH_BACKUP} tar czf /backup/all.tar.gz -C /data .`,
  "compose cp web:/m/data/backups/ ./backups/ && show <backups/dump",
  UPGRADE,
  `compose down -v && compose run --rm --no-deps ${WITH_BACKUP} tar xzf /backup/all.tar.gz -C /data`,
  "compose run --rm web cp /m/data/backups/dump /m/data/restored && compose up -d --wait",
);

export const GUIDES = [
  ...[NEXTCLOUD, IMMICH, PAPERLESS, SENTRY, PLAUSIBLE],
  ...[GHOST, N8N, AUTHENTIK, SUPABASE, ZULIP],
];
