import { serviceOf } from "../../../support/e2e.ts";
import { SUM } from "../scene.ts";
import { idle, type Row, type Subject, UP, type Visit } from "../subject.ts";
import { untilShown } from "../viewer.ts";

/** Logs, `cp` and `exec`, with the container beside the command and on another host. */

const LINES = String.raw`BEGIN { for (i = 1; i <= n; i++)
  printf "192.0.2.%d GET /items/%d%" int(rand() * 120 + 1) "s request=%d;\n", i % 250, rand() * 1e6, "", i }`;
const hasLines = (from: string): string =>
  `grep -o 'request=[0-9]*' out | cut -d= -f2 | cmp - <(seq ${from} $N)`;
const [ALL, TAIL] = [hasLines("1"), hasLines("$((N - 198))")];

const lastLines = async (...[open, scene]: Parameters<Visit>) => {
  const { ID } = await serviceOf(scene.lab.host("m1"), `${scene.nameOf("own")}_app`);
  const page = await open(`#/services/${ID}`);
  await untilShown(page, `.lines >> text=request=${scene.size};`);
  return page;
};

const LOG_ROWS: readonly Row[] = [
  {
    work: "`compose logs`",
    beside: "`docker logs`",
    run: { own: "$COMPOSE logs", plain: "$DOCKER logs $APP" },
    check: ALL,
    goalS: plainS => plainS,
  },
  { work: "API: `docker logs`", beside: "the Engine", run: "$DOCKER logs $APP", check: ALL },
  {
    work: "API: `docker service logs`",
    beside: "`docker logs`",
    run: { own: "$DOCKER service logs $SERVICE", plain: "$DOCKER logs $APP" },
    check: ALL,
  },
  {
    work: "web UI: the last lines",
    beside: "`docker logs --tail`",
    visit: lastLines,
    run: "$DOCKER logs --tail 200 $APP",
    check: TAIL,
  },
  {
    work: "web UI: a search",
    beside: "`docker logs`, `grep`",
    visit: async (open, scene) => {
      const page = await lastLines(open, scene);
      await page.fill(".logs input", "request=77;");
      const lines = (scene.size + 1).toLocaleString("en");
      await untilShown(page, `.logs small >> text="1 result in ${lines} lines."`);
    },
    run: "$DOCKER logs $APP | grep 'request=77;'",
    check: "same $(wc -l <out) 1",
  },
];

const LOGS: Subject = {
  name: "logs",
  sizes: [20_000, 200_000],
  unit: "lines",
  project: scene => {
    const command = ["sh", "-c", `awk -v n=${scene.size} '${LINES}'; exec app`];
    // swarmd's default limit would drop the first lines.
    const logging = { driver: "json-file", options: { "max-size": "100m" } };
    return { services: { app: idle(scene, { command, logging }) } };
  },
  prepare: async scene => {
    await scene.run(UP);
    await scene.run("until [[ $($ENGINE logs --tail 1 $APP) = *starts ]]; do sleep 0.2; done");
  },
  rows: LOG_ROWS,
};

function copyRows(via: string, beside: string, cp: string, app: string, exec: string): Row[] {
  return [
    {
      work: `${via} cp\` into a container`,
      beside,
      before: "$ENGINE exec $APP rm -rf /files /files.tar; rm -rf files",
      run: `${cp} $FILES ${app}:/files`,
      check: `$ENGINE exec -w /files $APP sh -c '${SUM}' | cmp - $FILES.sum`,
    },
    {
      work: `${via} cp\` from a container`,
      beside,
      run: `${cp} ${app}:/files files`,
      check: "has_files files",
    },
    {
      work: `${via} exec\` with their archive as input`,
      beside,
      run: `${exec} ${app} sh -c 'cat >/files.tar' <$FILES.tar`,
      check: `same "$($ENGINE exec $APP sh -c 'md5sum </files.tar')" "$(md5sum <$FILES.tar)"`,
    },
    {
      work: `${via} exec\` with their archive as output`,
      beside,
      run: `${exec} ${app} cat /files.tar`,
      check: "cmp out $FILES.tar",
    },
  ];
}

const COMMAND_ROWS = copyRows(
  "`compose",
  "docker compose",
  "$COMPOSE cp",
  "app",
  "$COMPOSE exec -T",
);
const API_ROWS = copyRows("API: `docker", "the Engine", "$DOCKER cp", "$APP", "$DOCKER exec -i");

const COPIES: Subject = {
  name: "copies",
  sizes: [2_000, 20_000],
  unit: "files",
  hasFiles: true,
  project: scene => ({ services: { app: idle(scene) } }),
  prepare: scene => scene.run(UP),
  rows: [...COMMAND_ROWS, ...API_ROWS],
};

export const STREAM_SUBJECTS: readonly Subject[] = [
  LOGS,
  { ...LOGS, name: "far-logs", host: "m2", rows: LOG_ROWS.slice(0, 2) },
  COPIES,
  { ...COPIES, name: "far-copies", host: "m2", rows: COMMAND_ROWS },
];
