import type { Command } from "commander";
import { isNamed, takesNext } from "../argv.ts";
import { pathOf } from "./help.ts";

const DEPLOY = "`swarmd compose up`, or `swarmd stack deploy -c FILE NAME`";
const CREATE = "`swarmd service create IMAGE`";
const PLAN_STACK =
  "`swarmd compose up --dry-run`, or `swarmd stack config -c FILE` to check a stack file. " +
  "`swarmd plan` takes one service: `swarmd plan update --replicas 3 NAME`";
const STOP = "`swarmd scale NAME=0`, or `swarmd service rm NAME`";
const RESTART = "`swarmd service update --force NAME`";
const EXIT_CODE = "`swarmd compose run SERVICE`, which returns its exit code";
const FRESH = "`swarmd compose rm -fsv SERVICE`, and then `up`";
const RUN_PORTS = "`swarmd compose run -d SERVICE`, and then `swarmd forward JOB PORT:PORT`";
const SCHEDULE = "`swarmd service create --label swarmd.cron='0 3 * * *' IMAGE`";

/**
 * What people type who know docker, docker compose or kubectl, and what does it here. The words
 * that are most like them often do something else.
 */
export const OTHER_WORDS: ReadonlyMap<string, string> = new Map([
  ["create", CREATE],
  ["compose build --push", "`swarmd compose up --no-start`"],
  ["compose pull --policy", "`pull_policy` in the file"],
  ["compose ps --filter", "`--status running` or `--status exited`"],
  ["compose stats -a", "`swarmd compose ps -a` for tasks that have ended"],
  [
    "compose attach",
    "`docker attach` at a manager, with the id from `swarmd compose ps -q SERVICE`",
  ],
  [
    "compose export",
    "`docker export` at a manager, with the id from `swarmd compose ps -q SERVICE`",
  ],
  ["compose commit", "`docker commit` on the host that `swarmd compose ps SERVICE` shows"],
  ["compose publish", "`docker compose publish`, which needs no cluster"],
  ["compose watch", "`swarmd compose up` after each edit"],
  ["compose events", "`swarmd events`"],
  ["compose pause", "`docker pause` on the host that `swarmd compose ps SERVICE` shows"],
  ["compose unpause", "`docker unpause` on the host that `swarmd compose ps SERVICE` shows"],
  ["compose restore --list", "`swarmd compose backup --list`"],
  ["volume restore --list", "`swarmd volume backup --list VOLUME`"],
  ["compose up -V", FRESH],
  ["compose up --renew-anon-volumes", FRESH],
  ["compose up --abort-on-container-exit", EXIT_CODE],
  ["compose up --exit-code-from", EXIT_CODE],
  ["compose run --service-ports", RUN_PORTS],
  ["compose run -P", RUN_PORTS],
  ["compose run --publish", RUN_PORTS],
  ["compose push", "`swarmd compose up --no-start`"],
  ["deploy", DEPLOY],
  ["apply", DEPLOY],
  ["up -d", `${DEPLOY}. \`swarmd up\` creates a cluster of servers`],
  ["ls", "`swarmd service ls`, or `swarmd ps` for tasks"],
  ["get", "`swarmd service ls`, or `swarmd ps` for tasks"],
  ["container", "`swarmd ps`"],
  ["ps -a", "`swarmd ps`, which also lists tasks that have exited"],
  ["inspect", "`swarmd service inspect --pretty NAME`"],
  ["describe", "`swarmd service inspect --pretty NAME`"],
  ["rm", "`swarmd service rm NAME`, or `swarmd stack rm NAME`"],
  ["delete", "`swarmd service rm NAME`, or `swarmd stack rm NAME`"],
  ["stop", STOP],
  ["kill", STOP],
  ["start", "`swarmd scale NAME=1`"],
  ["restart", RESTART],
  [
    "rollback",
    "`swarmd compose rollback`, `swarmd stack rollback NAME`, or `swarmd service rollback NAME`",
  ],
  ["history", "`swarmd compose history`, or `swarmd stack history NAME`"],
  ["takeover", "`swarmd up --from-swarm HOST…`, and later add `--finish` or `--back`"],
  ["attach", "`swarmd exec -it NAME.1 sh`"],
  ["drain", "`swarmd node drain NAME`"],
  ["images", "`swarmd image ls`, or `docker images` for those of this host"],
  ["pull", `${CREATE}: nodes pull the images that they need`],
  ["build", "`docker build -t NAME:TAG .` on a manager, and then `swarmd service create NAME:TAG`"],
  ["push", "`swarmd image push IMAGE`"],
  ["login", "`docker login`, and then `--with-registry-auth`"],
  ["plan stack", PLAN_STACK],
  ["plan deploy", PLAN_STACK],
  ["plan -c", PLAN_STACK],
  ["plan --compose-file", PLAN_STACK],
  ["service stop", STOP],
  ["service start", "`swarmd scale NAME=1`"],
  ["service restart", RESTART],
  ["service exec", "`swarmd exec NAME.1 COMMAND`"],
  [
    "volume create",
    "`swarmd service create --mount source=VOLUME,target=PATH IMAGE`, which creates the volume",
  ],
  ["cron create", SCHEDULE],
  ["cron add", SCHEDULE],
  ["host ls", "`swarmd node ls`"],
  ["node activate", "`swarmd node update --availability active NODE`"],
  ["node undrain", "`swarmd node update --availability active NODE`"],
  ["node uncordon", "`swarmd node update --availability active NODE`"],
  ["node add", "`swarmd join-token worker`, and run what it prints on the new host"],
  ["node join", "`swarmd join-token worker`, and run what it prints on the new host"],
]);

/** Flags of `docker run` that have another name for services. */
export const RUN_FLAGS: ReadonlyMap<string, string> = new Map([
  ["--restart", "`--restart-condition any` (the default), `on-failure` or `none`"],
  ["--rm", "`--restart-condition none`"],
  ["--memory", "`--limit-memory`"],
  ["-m", "`--limit-memory`"],
  ["--cpus", "`--limit-cpu`"],
  ["--net", "`--network`"],
  ["--add-host", "`--host NAME:IP`"],
  ["--volume", "`--mount source=VOLUME,target=PATH`"],
  ["-v", "`--mount source=VOLUME,target=PATH`"],
  ["-it", "`swarmd exec -it NAME.1 sh` for a terminal in a running task"],
  ["-i", "`swarmd exec -it NAME.1 sh` for a terminal in a running task"],
]);

/** Short flags of `service create`. `service update` has only long ones, such as `--env-add`. */
const SHORT_LISTS: ReadonlyMap<string, string> = new Map([
  ["-e", "--env"],
  ["-l", "--label"],
  ["-p", "--publish"],
]);

function hintFor(command: Command, word: string): string | undefined {
  const [flag = ""] = word.split("=", 1);
  if (command.options.some(({ long, short }) => [long, short].includes(flag))) return undefined;
  const toAdd = `${SHORT_LISTS.get(flag) ?? flag}-add`;
  if (command.options.some(({ long }) => long === toAdd)) return `\`${toAdd}\``;
  const isOfServices = command.options.some(({ long }) => long === "--restart-condition");
  const hint = OTHER_WORDS.get(`${pathOf(command)} ${flag}`.trim());
  return hint ?? (isOfServices ? RUN_FLAGS.get(flag) : undefined);
}

/** The flags of docker compose that swarmd lacks, and whose value is not a service. */
const WITH_VALUE: readonly string[] = ["--publish"];

/** Replaces the placeholder for what the command is about with the first name that the user has typed. */
function withTypedName(hint: string, command: Command, words: readonly string[]): string {
  const isValue = (before = ""): boolean =>
    takesNext(command, before) || WITH_VALUE.includes(before);
  const name = words.find((word, i) => /^[\w.][\w./-]*$/.test(word) && !isValue(words[i - 1]));
  return name === undefined ? hint : hint.replaceAll(placeholderOf(command), () => name);
}

function placeholderOf(command: Command): RegExp {
  const [group] = pathOf(command).split(" ");
  if (group === "compose") return /\bSERVICE\b/g;
  return group === "volume"
    ? /(?<=--list )VOLUME/g
    : /(?<=(?:scale|service rm|--force|--pretty) )NAME\b/g;
}

/** Returns what to use instead of a command or flag that only other programs have. */
export function otherWord(program: Command, argv: readonly string[]): string | null {
  let command = program;
  for (let i = 0; i < argv.length; i += 1) {
    const word = argv[i] ?? "";
    const next = command.commands.find(child => isNamed(child, word));
    if (next !== undefined) {
      command = next;
      continue;
    }
    const hint = hintFor(command, word);
    const typed = `${pathOf(command)} ${word}`.trim();
    if (hint !== undefined) {
      const operands = argv.slice(word.startsWith("-") ? i : i + 1);
      return `swarmd has no \`${typed}\`. Use ${withTypedName(hint, command, operands)}`;
    }
    if (!word.startsWith("-")) return null;
    if (takesNext(command, word)) i += 1;
  }
  return null;
}
