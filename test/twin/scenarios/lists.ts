import { HEALTHY, history, project, UP } from "../core/history.ts";

const SHOP = project(
  {
    web: {
      ...HEALTHY,
      ports: ["18431:8000", "127.0.0.1:18432:53/udp"],
      volumes: ["uploads:/m/uploads"],
    },
    db: { volumes: ["data:/m/data"] },
  },
  { volumes: { uploads: {}, data: {} } },
);
const withoutProject = (command: string): string => `${command} | sed "s/$PROJECT//" | sort | show`;

export const LISTS = [
  history(
    "lists",
    SHOP,
    "compose ps -q | show",
    "compose up --wait",
    withoutProject('compose ls --filter "name=^$PROJECT$" | cut -d " " -f 1'),
    withoutProject("compose images | tail -n +2 | awk '{print $1, $2, $3}'"),
    "compose images -q web | wc -c | show",
    withoutProject("compose volumes -q"),
    withoutProject("compose volumes -q db"),
    "compose port web 8000 | show",
    "compose port --protocol udp web 53 | show",
    "compose port db 8000",
    "compose ps --format '{{.Service}} {{.State}} {{.Health}} {{.ExitCode}}' | sort | show",
    `compose ps web --format json | grep -o '"Health":"[a-z]*"' | show`,
    "until docker -H $API inspect -f '{{.State.Health.Status}}' $(compose ps -q web) | grep -x healthy; do sleep 0.2; done",
    `compose stop && compose ps -q | show`,
    "compose ps -aq | awk '{print length}' | show",
    withoutProject('compose ls -q --filter "name=^$PROJECT$"'),
    withoutProject('compose ls -aq --filter "name=^$PROJECT$"'),
    withoutProject("compose down && compose volumes -q"),
    UP,
  ),
];
