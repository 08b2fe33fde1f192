import type { Page } from "playwright-core";
import { INCIDENTS_PER_SERVICE, writePastWeek } from "../past-week.ts";
import { idle, named, START, type Subject, UP } from "../subject.ts";
import { untilCount, untilShown } from "../viewer.ts";

/** Many services, problems, secrets and records. */

const RUNNING = "$ENGINE ps -q --filter name=^$NAME";
const ALL_RUN = `same $(${RUNNING} | wc -l) $N`;
const ALL_LISTED = "same $(grep -cE 's[0-9]+\\b' out) $N";
/** The exit code is 1 if there is a problem. */
const STATUS = "swarmd status || test $? = 1";

const SERVICES: Subject = {
  name: "services",
  sizes: [6, 60],
  unit: "services",
  project: scene => ({
    services: named("s", scene.size, name => idle(scene, { environment: { ROLE: name } })),
  }),
  rows: [
    { work: "`compose up -d`", beside: "docker compose", run: START, check: `${ALL_RUN}; ${UP}` },
    {
      work: "`up` without a change",
      beside: "docker compose",
      before: `${RUNNING} >before`,
      run: UP,
      check: `${RUNNING} | cmp - before`,
    },
    { work: "`compose ps`", beside: "docker compose", run: "$COMPOSE ps", check: ALL_LISTED },
    {
      work: "`compose logs`",
      beside: "docker compose",
      run: "$COMPOSE logs",
      check: "same $(grep -c starts out) $N",
    },
    {
      work: "API: `docker service ls`",
      beside: "`docker ps`",
      run: { own: "$DOCKER service ls", plain: "$DOCKER ps --filter name=^$NAME" },
      check: ALL_LISTED,
    },
    {
      work: "web UI: the project",
      beside: "docker compose",
      visit: async (open, scene) =>
        untilCount(await open(`#/stacks/${scene.nameOf("own")}`), "main td a.task", scene.size),
      run: "$COMPOSE ps",
      check: ALL_LISTED,
    },
    {
      work: "`compose down`",
      beside: "docker compose",
      run: "$COMPOSE down",
      check: `same $(${RUNNING} | wc -l) 0`,
    },
  ],
};

const STATUS_SUBJECT: Subject = {
  name: "status",
  sizes: [30, 300],
  unit: "services without a host",
  project: scene => {
    const deploy = { placement: { constraints: ["node.labels.zone==none"] } };
    return { services: named("s", scene.size, () => idle(scene, { deploy })) };
  },
  prepare: scene =>
    scene.run({
      own: `swarmd stack deploy -d -c compose.yaml $NAME
        until (($(swarmd status | grep -c "^[^ ].*$NAME") >= N)); do sleep 0.5; done`,
    }),
  cleanUp: { own: "swarmd stack rm --detach=false $NAME" },
  rows: [
    {
      work: "`status`",
      run: STATUS,
      check: 'same $(grep -oE "$NAME"_s[0-9]+ out | sort -u | wc -l) $N',
    },
    { work: "`service ls`", run: "swarmd service ls", check: ALL_LISTED },
    { work: "API: `docker stack ps`", run: "$DOCKER stack ps $NAME", check: ALL_LISTED },
    {
      work: "web UI: the overview",
      visit: async (open, { size }) => untilCount(await open("#/"), ".problems p", size),
    },
  ],
};

const HAS_SECRETS = `same "$($ENGINE exec $APP sh -c 'cat /run/secrets/*' | md5sum)" "$(cat secrets/* | md5sum)"`;

const SECRETS: Subject = {
  name: "secrets",
  sizes: [20, 200],
  unit: "secrets",
  project: scene => {
    const secrets = named("s", scene.size, name => ({ file: `secrets/${name}` }));
    return { services: { app: idle(scene, { secrets: Object.keys(secrets) }) }, secrets };
  },
  prepare: scene =>
    scene.run(
      "mkdir secrets; for i in $(seq $N); do seq $i $((i * 7 % 900 + i)) >secrets/s$i; done",
    ),
  rows: [
    {
      work: "`compose up -d`",
      beside: "docker compose",
      run: START,
      check: `${HAS_SECRETS}; ${UP}`,
    },
    { work: "`secret ls`", run: "swarmd secret ls", check: "same $(grep -c $NAME out) $N" },
    {
      work: "API: `docker secret ls`",
      run: "$DOCKER secret ls",
      check: "same $(grep -c $NAME out) $N",
    },
    {
      work: "web UI: the storage",
      visit: async (open, { size }) => untilCount(await open("#/storage"), ".names li", size),
    },
    {
      work: "a release that changes one, with its monitor period",
      beside: "docker compose",
      before: "echo new >secrets/s7",
      run: { own: UP, plain: `${UP} --force-recreate` },
      check: HAS_SECRETS,
    },
  ],
};

const HISTORY_DIR = "$M1/data/worker/history";

/** The overview has the charts of four sites, and a button for the others. */
async function charts(page: Page, size: number, step: string): Promise<void> {
  await untilShown(page, `.history figure[aria-label='Requests in ${step}']`);
  await untilShown(page, `.history button >> text="${size - 4} more"`);
}

const HISTORY: Subject = {
  name: "history",
  sizes: [6, 60],
  unit: "sites",
  project: scene => ({ services: { app: idle(scene) } }),
  prepare: async scene => {
    await writePastWeek(scene);
    await scene.run({ own: `cp -a $DIR/week/* ${HISTORY_DIR}` });
  },
  cleanUp: { own: `cd $DIR/week; for file in */*; do rm -f ${HISTORY_DIR}/$file; done` },
  rows: [
    {
      work: `\`status --since 8d\`, with ${INCIDENTS_PER_SERVICE} incidents of each`,
      run: "swarmd status --since 8d",
      check: `same $(grep -o 'Sample [0-9-]*' out | sort -u | wc -l) $((${INCIDENTS_PER_SERVICE} * N))`,
    },
    {
      work: "API: all figures of a week",
      run: "curl -sSf --unix-socket $M1/swarmd.sock http://localhost/swarmd/v1/history/figures",
      check: `same $(grep -o '"owner":"project' out | wc -l) $((2 * N)); grep -q '"silent":\\[\\]' out`,
    },
    {
      work: "web UI: the charts of a day",
      visit: async (open, { size }) => charts(await open("#/"), size, "5 min"),
    },
    {
      work: "web UI: the charts of a week",
      visit: async (open, { size }) => {
        const page = await open("#/");
        await page.click(".history button >> text=Week");
        await charts(page, size, "30 min");
      },
    },
  ],
};

export const CLUSTER_SUBJECTS: readonly Subject[] = [SERVICES, STATUS_SUBJECT, SECRETS, HISTORY];
