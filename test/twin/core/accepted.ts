import {
  addresses,
  type Evidence,
  isRefusal,
  type Played,
  projectSources,
  startsFewer,
  startsMore,
  stepsSinceEdit,
} from "./evidence.ts";

/**
 * The accepted differences from `docker compose`. `npm run docs` makes the manual's list from this table.
 * No row may accept lost data, lost write access, a service that stops, or old code or files that stay
 * in use without a word. Where a row promises a message, it covers a difference only with that message.
 */

export interface Accepted {
  readonly difference: string;
  readonly reason: string;
  /** The two sides are in different states afterwards, so later steps cannot be compared. */
  readonly endsHistory?: true;
  covers(evidence: Evidence): boolean;
}

const SAYS_FILES_DIFFER = /differ[\s\S]*compose.* up/;

const RELEASES: readonly Accepted[] = [
  {
    difference: "`up` always builds, as with `--build`. `--no-build` turns that off.",
    reason: "The image on your machine may be older than the one that a colleague has deployed.",
    endsHistory: true,
    covers: ({ definition, step, steps, swarmd, kind }) =>
      "build" in definition &&
      steps.length > 1 &&
      step.command.endsWith("up -d") &&
      "app/code" in step.files &&
      (kind === "started" || swarmd === step.files["app/code"]),
  },
  {
    difference: "`up` replaces a container only if its image, settings or files have changed.",
    reason: "`docker compose` sometimes replaces one after a build that has changed nothing.",
    covers: e => startsFewer(e) && "build" in e.definition && isPlainUp(e.step),
  },
  {
    difference:
      "A job that has completed runs again only if it has changed, after `down`, with `up --force-recreate`, or with `restart JOB`.",
    reason: "An `up` without a change must do nothing, so that it is always safe to repeat.",
    covers: e => startsFewer(e) && e.service === "job" && !e.step.command.endsWith("-recreate"),
  },
  {
    difference: "If a release fails, the project returns to the last release that worked.",
    reason: "The site stays up while you correct the mistake. `up --wait` still fails.",
    endsHistory: true,
    covers: e =>
      /is back at release/.test(e.step.output) &&
      e.step.compose["command exit code"] !== "0" &&
      (startsMore(e) || (e.kind === "running" && e.compose === undefined)),
  },
  {
    difference:
      "`scale` changes only the number of replicas of the named services. If their definition has changed, it tells you to run `up`.",
    reason: "Changes go through a release, which has a backup and can be rolled back.",
    endsHistory: true,
    covers: ({ step, service, kind, compose, swarmd }) =>
      step.command.includes("compose scale") &&
      (step.command.includes(`${service}=`)
        ? ["started", "variable"].includes(kind) && SAYS_FILES_DIFFER.test(step.output)
        : kind === "running" && Number(swarmd) > Number(compose)),
  },
  {
    difference: "A network keeps its settings, such as its subnet, until `down`. `up` says so.",
    reason: "To replace a network, all of its services would have to stop.",
    covers: e =>
      /exists with other settings/.test(e.step.output) && (startsFewer(e) || e.kind === "output"),
  },
];

const FILES: readonly Accepted[] = [
  {
    difference:
      "An edit of a mounted file or secret reaches a service with its next `up`. Until then, `restart` and `start` name the files that differ, and `exec` names the read-only ones.",
    reason: "The hosts do not have your directory.",
    covers: ({ kind, steps, source, service, step, subject, name }) => {
      const isReadOnly = !(`${subject} writable ${name}` in step.compose);
      const warners = ["restart", "start", ...(isReadOnly ? ["exec"] : [])];
      const since = stepsSinceEdit(steps, source);
      return (
        kind === "file" &&
        since.length > 0 &&
        !since.some(one => addresses(one, ["up"], service)) &&
        since.every(one => !addresses(one, warners, service) || SAYS_FILES_DIFFER.test(one.output))
      );
    },
  },
  {
    difference: "`up` restarts the services whose mounted files or secrets have changed.",
    reason: "The files belong to the release, so a rollback takes them back too.",
    covers: e => startsMore(e) && /\b(up|run)\b/.test(e.step.command) && getsEditedFiles(e),
  },
  {
    difference:
      "`up` does not replace a file that a container has changed, nor the files of an ignored directory that containers write to. It names the files that it leaves out.",
    reason: "A test file on your machine must not overwrite an upload in production.",
    covers: ({ kind, step, steps, subject, name, swarmd }) =>
      kind === "file" &&
      swarmd !== undefined &&
      swarmd === steps.at(-2)?.swarmd[`${subject} file ${name}`] &&
      new RegExp(`(not sent|keeps).*\\b${name.split("/").at(-1)}\\b`).test(step.output),
  },
  {
    difference:
      "If the files of another writable directory that git ignores have changed, `up` stops before any change, until you [list it as code or data](../compose-files.md#directories-that-git-ignores).",
    reason: "Either guess could be harmful: old code would stay, or data would be overwritten.",
    endsHistory: true,
    covers: e => isRefusal(e, /x-swarmd/) && /\bcode\b/.test(e.step.output),
  },
  {
    difference: "Mounted files belong to the user of the containers that write to them.",
    reason: "The users of your machine do not exist on the hosts.",
    covers: ({ source, kind, swarmd }) =>
      source.startsWith(".") && (kind === "owner" || (kind === "writable" && swarmd === "yes")),
  },
  {
    difference:
      "Secrets and configs are read-only, also if they come from a variable or from `content`.",
    reason:
      "The Compose specification defines them so, and those from files are read-only with both.",
    covers: ({ kind, source, name, definition }) =>
      kind === "writable" &&
      source === "" &&
      (name.startsWith("/run/secrets/") ||
        JSON.stringify(definition["configs"] ?? []).includes(`"${name}"`)),
  },
];

const DATA: readonly Accepted[] = [
  {
    difference:
      "Before Docker Engine 26, `up` refuses a new mount of a directory whose data is already in the volume of a directory around it.",
    reason: "Older Engines cannot mount a part of a volume, and a new volume would hide the data.",
    endsHistory: true,
    covers: e => isRefusal(e, /needs Docker Engine 26/),
  },
  {
    difference:
      "A mounted directory that is missing or empty starts with what the image has at that place.",
    reason: "It becomes a volume, and Docker fills new volumes in this way.",
    covers: ({ kind, source, compose }) =>
      kind === "file" && compose === undefined && /^\..*\/initial$/.test(source),
  },
  {
    difference:
      "A replica keeps its anonymous volumes after `down` or a scale-down, and `run` shares those of the first. `down` names them, and `down -v` removes them.",
    reason: "A database without a named volume would otherwise start empty.",
    covers: ({ kind, source, compose, name, steps }) =>
      kind === "file" &&
      source.startsWith("anonymous") &&
      (compose === undefined || name.endsWith("/initial")) &&
      steps.some(({ command, output }) =>
        / down\b/.test(command)
          ? /anonymous/.test(output)
          : /compose run|--scale|--remove-orphans/.test(command),
      ),
  },
  {
    difference:
      "`restart` and `stop` discard the files that a container has outside its volumes, as an update does with both.",
    reason: "The next container may run on another host.",
    covers: ({ kind, source, name, swarmd, step }) =>
      kind === "file" &&
      source === "" &&
      name === "/m/scratch" &&
      swarmd === undefined &&
      /restart|stop/.test(step.command),
  },
];

const COMMANDS: readonly Accepted[] = [
  {
    difference:
      "There are no commands `kill`, `rm`, `pause` and `events`, and no flags such as `-t`, `-V`, `--no-recreate` and `--service-ports`. The error names what to use instead.",
    reason: "They manage single containers, which a cluster replaces by itself.",
    endsHistory: true,
    covers: e => isRefusal(e, /swarmd has no `compose .*Use /),
  },
  {
    difference: "`down -v SERVICE` is refused. Use `down SERVICE`, and then `swarmd volume rm`.",
    reason: "Other services may need the data, so you name each volume that is to go.",
    endsHistory: true,
    covers: e => isRefusal(e, /--volumes is for the whole project/),
  },
  {
    difference:
      "`up --no-deps` is refused while a dependency is stopped or has never been deployed.",
    reason: "The cluster obeys `depends_on` at every start, so the service would wait for ever.",
    endsHistory: true,
    covers: e => isRefusal(e, /would wait for .*--no-deps/),
  },
  {
    difference: "`run` is refused for a service with `network_mode: service:NAME`. Use `exec`.",
    reason: "Such a service starts and stops only together with the other one.",
    covers: e => isRefusal(e, /runs only in the network of/),
  },
  {
    difference:
      "`ps`, `logs` and `start` fail if the project is not deployed. `up --no-start` only sends images and files, so follow it with `up`.",
    reason: "An empty list would hide that you talk to the wrong cluster.",
    covers: e => /compose (ps|logs|start)$/.test(e.step.command) && isRefusal(e, /is not deployed/),
  },
  {
    difference:
      "`ps` lists services instead of containers, also stopped ones. `--status running` leaves these out.",
    reason: "A service that should run and has no container must be visible.",
    covers: ({ kind, step, compose = "", swarmd = "" }) =>
      kind === "output" &&
      step.command.includes("ps --services |") &&
      compose.split(" ").every(name => swarmd.includes(name)),
  },
  {
    difference:
      "`container_name` is a name in the project's networks. It does not limit a service to one replica, and need not be unique.",
    reason: "An update may run the old and the new container at the same time.",
    endsHistory: true,
    covers: ({ step, steps }) =>
      JSON.stringify(steps[0]?.files).includes("container_name") &&
      step.compose["command exit code"] !== "0" &&
      step.swarmd["command exit code"] === "0",
  },
  {
    difference:
      "`post_start`, `pre_stop` and [a few other keys](../compose-files.md#ignored-keys) have no effect. `up` says so.",
    reason: "Docker's services have no such options. Use the entrypoint or a job.",
    covers: ({ name, step }) => name === "/m/hook" && /post_start/.test(step.output),
  },
];

export const ACCEPTED_BY_TOPIC = {
  Releases: RELEASES,
  "Mounted files": FILES,
  Data: DATA,
  "Commands and keys": COMMANDS,
};

export const ACCEPTED = Object.values(ACCEPTED_BY_TOPIC).flat();

function isPlainUp({ command }: Played): boolean {
  return command.includes("--build") && !command.includes("--force-recreate");
}

/** Whether this is the first step that deploys an edit to the service. */
function getsEditedFiles(evidence: Evidence): boolean {
  return projectSources(evidence).some(source => {
    const since = stepsSinceEdit(evidence.steps, source);
    const wasSent = since.slice(0, -1).some(one => addresses(one, ["up"], evidence.service));
    return since.length > 0 && !wasSent;
  });
}
