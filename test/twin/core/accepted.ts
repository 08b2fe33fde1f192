import { isDeepStrictEqual } from "node:util";
import {
  addresses,
  deploys,
  deploysFiles,
  type Evidence,
  followsRestart,
  getsEditedFiles,
  hasWriter,
  isListed,
  isRefusal,
  isSecretOrConfig,
  isWrittenToUnnamedVolume,
  keepsEverything,
  lastDeployed,
  type Played,
  sharedPaths,
  sourcesOf,
  startsFewer,
  startsMore,
  stepsSinceEdit,
} from "./evidence.ts";
import type { Service } from "./history.ts";

/**
 * The accepted differences from `docker compose`. `npm run docs` makes the manual's list from this table.
 * No row may accept lost data, a service that stops, or old code or files that stay in use without a word.
 * Only a service that would take write access from another one may lack it. Where a row promises a message,
 * it covers a difference only with that message.
 */

export interface Accepted {
  readonly difference: string;
  readonly reason: string;
  /** The two sides are in different states afterwards, so later steps cannot be compared. */
  readonly endsHistory?: true;
  covers(evidence: Evidence): boolean;
}

const SAYS_FILES_DIFFER = /differ[\s\S]*compose.* up/;

function withholdsEdit({ compose, swarmd, output }: Played): boolean {
  const differs = (key: string): boolean => key.includes(" file ") && compose[key] !== swarmd[key];
  return SAYS_FILES_DIFFER.test(output) && Object.keys({ ...compose, ...swarmd }).some(differs);
}

const RELEASES: readonly Accepted[] = [
  {
    difference:
      "`up` and `run` [refuse](compose-file.md#refused-changes) other compose files or env files than those of the current release, unless the command names them.",
    reason: "An override file or a `.env` for development would reconfigure production.",
    endsHistory: true,
    covers: e => isRefusal(e, /was deployed with[\s\S]*To change them/),
  },
  {
    difference: "`up` always builds, as with `--build`. `--no-build` turns that off.",
    reason: "Otherwise a forgotten flag would leave the old code running.",
    endsHistory: true,
    covers: e =>
      e.step.command.endsWith("up -d") &&
      "build" in e.definition &&
      "app/code" in e.step.files &&
      (startsMore(e) || (e.name === "/m/code" && e.swarmd === e.step.files["app/code"])),
  },
  {
    difference: "A build that gives the same image replaces no container.",
    reason:
      "Nothing has changed. `docker compose` sometimes restarts one of two services that have the same build.",
    // A missed change shows in the container's other facts.
    covers: e =>
      startsFewer(e) &&
      "build" in e.definition &&
      /--build(?!.*--force-recreate)/.test(e.step.command),
  },
  {
    difference:
      "A change of only `expose` or `restart`, or an edit of `volumes` that gives the same mounts, need not replace a container. A new restart policy applies at once.",
    reason: "The new container would be the same.",
    covers: e => {
      // Another source shows in the container's files.
      const places = ({ volumes, image }: Service): readonly string[] =>
        [volumes ?? [], String(image).startsWith("twin/db") ? "/m/db" : []]
          .flat()
          .map(mount => String(mount).replace(/^[^/][^:]*:/, ""));
      const essence = (service: Service): unknown => {
        const { expose: _e, restart: _r, volumes: _v, scale: _s, ...rest } = service;
        return [rest, new Set(places(service))];
      };
      const earlier = lastDeployed(e);
      const isIdleEdit =
        !isDeepStrictEqual(earlier, e.definition) &&
        isDeepStrictEqual(essence(earlier), essence(e.definition));
      return (
        startsFewer(e) &&
        deploys(e.step, e) &&
        !e.step.command.includes("--force-recreate") &&
        (isIdleEdit || (e.kind === "started" && followsRestart(e, "compose")))
      );
    },
  },
  {
    difference:
      "A job that has completed runs again only if it has changed, after `down`, with `up --force-recreate`, or with `restart JOB`. `up` names the jobs that it leaves alone.",
    reason: "An `up` without a change does nothing, so it is always safe to repeat.",
    // A missed change shows in the version that the job stores.
    covers: e =>
      startsFewer(e) &&
      e.service === "job" &&
      !/restart job|down.* up/.test(e.step.command) &&
      (!(/ up\b/.test(e.step.command) && deploys(e.step, e)) ||
        /not run again/.test(e.step.output)),
  },
  {
    difference:
      "If a service of a release fails, even an optional dependency, the project returns to the last release that worked. Changes of the database are not undone. `up -d` exits with 1 if that happens before it returns, and `up` without `-d` waits for the result.",
    reason: "The site works again while you correct the mistake.",
    endsHistory: true,
    covers: e => {
      const [, failed] = /^(\w+) has failed/m.exec(e.step.output) ?? [];
      const hasExited =
        `${failed} started containers` in e.step.compose &&
        !(`${failed} running containers` in e.step.compose);
      return (
        hasExited &&
        (failed !== "job" || e.step.compose["command exit code"] !== "0") &&
        keepsEverything(e) &&
        (e.kind === "exit" ? e.swarmd === "1" : e.subject === failed)
      );
    },
  },
  {
    difference: "If a `post_start` hook fails in a release, its container is stopped.",
    reason: "A version that is only partly set up must not get the visitors.",
    endsHistory: true,
    covers: ({ definition, step, steps }) =>
      "post_start" in definition &&
      steps.length === 1 &&
      step.compose["command exit code"] === "1" &&
      step.swarmd["command exit code"] === "1" &&
      step.output.includes("post_start hook failed"),
  },
  {
    difference:
      "`scale` changes the number of replicas of the named services, and nothing else. If their definition has changed, it also tells you to run `up`.",
    reason: "Other changes go through a release, which can be rolled back.",
    endsHistory: true,
    covers: e =>
      e.step.command.includes("compose scale") &&
      (e.step.command.includes(`${e.service}=`)
        ? SAYS_FILES_DIFFER.test(e.step.output) &&
          (startsFewer(e) || (e.kind === "variable" && e.swarmd === e.previous))
        : e.kind === "running" && e.swarmd === e.previous),
  },
  {
    difference: "A network keeps its settings, such as its subnet, until `down`. `up` says so.",
    reason: "To replace a network, all of its services would have to stop.",
    covers: e =>
      /exists with other settings/.test(e.step.output) &&
      !e.step.command.includes("--force-recreate") &&
      keepsEverything(e) &&
      // `docker compose` connects the containers to the new network without their names.
      (startsFewer(e) ||
        e.swarmd?.startsWith("inet ") === true ||
        (e.kind === "name" && e.compose === undefined)),
  },
];

const FILES: readonly Accepted[] = [
  {
    difference:
      "An edit of a mounted file or secret reaches a service with its next `up`. Until then, `restart` and `kill -s HUP` take effect with the old files, and exit with 1. `start` and `exec` warn that the files differ, and so does `run` for the writable mounts of its dependencies.",
    reason: "The hosts do not have your directory.",
    covers: e => {
      if (e.kind === "exit")
        return (
          /\brestart\b|kill -s HUP/.test(e.step.command) &&
          e.swarmd === "1" &&
          withholdsEdit(e.step)
        );
      const since = stepsSinceEdit(e.steps, e.source);
      const uses = since.filter(one => addresses(one, ["restart", "start", "exec"], e.service));
      return (
        (e.kind === "file" || e.kind === "owner") &&
        e.swarmd === e.previous &&
        since.length > 0 &&
        !since.some(one => deploysFiles(one, e)) &&
        uses.every(one => SAYS_FILES_DIFFER.test(one.output))
      );
    },
  },
  {
    difference:
      "`up` recreates the containers whose mounted files or secrets have changed. That includes a database whose init script you have edited, and the services that depend on it with `restart: true`.",
    reason: "The files belong to the release, so a rollback takes them back too.",
    covers: e => startsMore(e) && (getsEditedFiles(e) || followsRestart(e, "swarmd")),
  },
  {
    difference:
      "Services that share a writable path get its new files together, and restart, also if `up` names only one of them. The plan lists them.",
    reason: "They see the same directory, as on one machine.",
    covers: e =>
      startsMore(e) &&
      [...sourcesOf(e), ...sharedPaths(e)].some(
        path =>
          stepsSinceEdit(e.steps, path).find(one => isListed(one, e.service, "files")) === e.step,
      ),
  },
  {
    difference:
      "A service restarts once if another service of the file begins or ceases to write to its read-only path, or to mount a part of its directory. That happens even if `up SERVICE` or `run` does not name it. The plan lists it.",
    reason: "While both use it, the path is a volume, so that they see the same files.",
    covers: e => {
      const last = e.steps.slice(0, -1).findLastIndex(one => deploys(one, e));
      const wasShared = e.steps
        .slice(Math.max(0, last))
        .some(step => sharedPaths({ ...e, step }).length > 0);
      return startsMore(e) && isListed(e.step, e.service, "volumes") && wasShared;
    },
  },
  {
    difference:
      "`up` does not replace a file that a container has written, and adds none to a directory that git ignores and containers write to. It names the files that it leaves out.",
    reason: "A test file on your machine must not overwrite an upload in production.",
    covers: ({ kind, source, name, swarmd, previous, step, steps }) =>
      kind === "file" &&
      swarmd === previous &&
      (source.startsWith("./uploads/") ||
        steps.some(({ command }) => command.includes(`>${name}`))) &&
      new RegExp(`(not sent|keeps).*\\b${name.split("/").at(-1)}\\b`).test(step.output),
  },
  {
    difference:
      "If you edit such a file after a deployment has sent it, `up` refuses until you choose a version.",
    reason: "With `docker compose`, the later write silently wins.",
    endsHistory: true,
    covers: e => isRefusal(e, /changed in the project[\s\S]*To deploy your version/),
  },
  {
    difference:
      "If you delete a file that git does not track, it stays in a writable mount unless your checkout has sent it, and `up` names it. A mount with `:ro` is always an exact copy.",
    reason: "A colleague's checkout, or that of CI, may simply never have had the file.",
    covers: ({ kind, compose, source, subject, name, step }) =>
      kind === "file" &&
      `${subject} writable ${name}` in step.swarmd &&
      compose === undefined &&
      source.startsWith("./dist/") &&
      new RegExp(`keeps .*${source.slice("./dist/".length)}.* git did not track`).test(step.output),
  },
  {
    difference:
      "In a writable mount, `up` and `run` refuse a new file that git ignores, and changes in a directory that git ignores, until you [list it as code or data](compose-file.md#x-swarmd). Usual build output such as `dist` counts as code without that. Another directory counts as data once a container has written to it.",
    reason: "Either guess could be harmful: old code would stay, or data would be overwritten.",
    endsHistory: true,
    covers: e => isRefusal(e, /x-swarmd: \{code: \["\.\/src\/core"/),
  },
  {
    difference:
      "`up` refuses to replace the deployed files of a read-only mount if its path is missing on your machine. If the directory exists and is empty, `up` deploys it.",
    reason: "A fresh clone lacks what git ignores, such as `./dist`.",
    endsHistory: true,
    covers: e => e.step.command.includes("rm -r dist") && isRefusal(e, /dist does not exist here/),
  },
  {
    difference:
      "The files of a mounted path have [one owner](compose-file.md#owners-and-modes), which swarmd chooses from the users of the services that write to it. If their users differ, the plan says how to let all of them write.",
    reason: "The users of your machine do not exist on the hosts.",
    // Lost access shows in the facts "file" and "writable". Root lacks it only on a read-only mount.
    covers: ({ source, kind, compose, swarmd, step, subject }) =>
      source.startsWith(".") &&
      ((kind === "owner" && compose?.split(" ")[1] === swarmd?.split(" ")[1]) ||
        (kind === "writable" &&
          swarmd === "yes" &&
          !step.compose[`${subject} process user`]?.startsWith("0:"))),
  },
  {
    difference:
      "A service keeps its writable path, also through `down`, when a service with another `user` joins it. That holds even if that user owns the path on your machine. The second service cannot write there, and the plan says how to allow it.",
    reason: "A new backup service must not take the files away from a running database.",
    endsHistory: true,
    covers: ({ kind, swarmd, source, service, step, steps }) => {
      const note = new RegExp(`(\\S+) has one owner, and (\\w+) .* comes before ${service} `, "g");
      const wroteBefore = (owner: string, path: string): boolean => {
        // `down` and `stop` may have come between, and leave the owner's data as it is.
        const before = steps
          .slice(0, -1)
          .findLast(({ swarmd: facts }) => `${owner}.1 process user` in facts);
        return Object.entries(before?.compose ?? {}).some(([key, mounted]) => {
          const writable = key.replace(" source ", " writable ");
          const isPath = key.startsWith(`${owner}.1 source `) && mounted === path;
          return isPath && before?.swarmd[writable] === "yes" && step.swarmd[writable] === "yes";
        });
      };
      return (
        kind === "writable" &&
        swarmd === undefined &&
        [...step.output.matchAll(note)].some(
          ([, path = "", owner = ""]) =>
            `${source}/`.startsWith(`${path}/`) && wroteBefore(owner, path),
        )
      );
    },
  },
  {
    difference:
      "If a container edits a secret that comes from a variable, its next start undoes that. The same holds for an inline config inside another mount.",
    reason: "A secret is kept only in memory, and a copy of the config could overwrite data.",
    endsHistory: true,
    covers: e =>
      e.kind === "file" &&
      e.source === "" &&
      isSecretOrConfig(e) &&
      e.step.command === "compose restart" &&
      e.swarmd === e.steps[0]?.swarmd[`${e.subject} file ${e.name}`],
  },
  {
    difference:
      "A secret or config from a file belongs to root, and all users in the container can read it, unless you set `uid`, `gid` or `mode`. Set them for a program that insists on a private key file, such as ssh or PostgreSQL.",
    reason: "That is the default of swarm mode, and the file's owner does not exist on the hosts.",
    covers: e =>
      e.kind === "owner" && /^0:0 (444|555)$/.test(e.swarmd ?? "") && isSecretOrConfig(e),
  },
];

const DATA: readonly Accepted[] = [
  {
    difference:
      "`up` and `run` refuse to move a service from a volume with data to an empty one, until it has the label `swarmd.data.leave`.",
    reason: "A renamed directory takes its files along on your machine, but not on the hosts.",
    endsHistory: true,
    covers: e => isRefusal(e, /would no longer see its data[\s\S]*swarmd\.data\.leave=/),
  },
  {
    difference:
      "If `./data` is deployed and has data in `sub`, a new mount of `./data/sub` needs Docker Engine 26. With an older Engine, `up` refuses it: mount `./data` instead.",
    reason: "Older Engines cannot mount a part of a volume, and a new volume would hide the data.",
    endsHistory: true,
    covers: e => isRefusal(e, /needs Docker Engine 26/),
  },
  {
    difference:
      "An empty directory can appear at another time. For example, `web` mounts `./data`, `worker` mounts `./data/sub`, and your project has no `sub`. Then `web` may see an empty `sub` even before `worker` has started. If all mounts of `sub` are read-only, `web` may never see it.",
    reason:
      "`docker compose` creates the missing directory in your project when `worker` starts. swarmd does not write to your project.",
    covers: ({ kind, compose, swarmd, source, name, subject, step, steps }) =>
      kind === "file" &&
      source.startsWith(".") &&
      (compose ?? swarmd) === "directory" &&
      !(`${subject} source ${name}` in step.compose) &&
      !Object.keys(step.compose).some(key => key.startsWith(`${subject} file ${name}/`)) &&
      (compose === undefined || (swarmd === undefined && !hasWriter(step.compose, source))) &&
      steps.some(({ files }) => JSON.stringify(files).includes(`"${source}:`)),
  },
  {
    difference:
      "A replica keeps its anonymous volumes after `down`, a scale-down or a prune of its container. So a volume such as `/app/node_modules` keeps the files of an earlier image, and `up` says so when the image changes. `down` prints the command that removes these volumes. `run` uses the anonymous volumes of the first replica, and says so. If you have shortened `db:/data` to `/data` and the replica has kept the volume `db`, `run` uses that volume too.",
    reason: "A database without a named volume would otherwise start empty.",
    covers: e => {
      const { kind, source, compose, swarmd, name, service, steps } = e;
      if (kind === "file" && compose === undefined && isWrittenToUnnamedVolume(e)) return true;
      const since = steps.slice(steps.findLastIndex(({ command }) => /down -v/.test(command)) + 1);
      const isTold = since.some(({ output }) =>
        output.includes(`${service} has the files of its anonymous`),
      );
      const isOfOlderImage =
        isTold && name.endsWith("/initial") && Number(swarmd) < Number(compose);
      return (
        kind === "file" &&
        source.startsWith("anonymous") &&
        (compose === undefined || isOfOlderImage) &&
        since.some(({ command, output }) =>
          / down\b/.test(command)
            ? /anonymous/.test(output)
            : /compose run|--scale|--remove-orphans|(container|system) prune/.test(command),
        )
      );
    },
  },
  {
    difference:
      "If you remove a read-only mount at a `VOLUME` of the image, or only its source, the service gets an anonymous volume there at once. The plan lists the change. `docker compose` keeps the removed mount until `down`.",
    reason:
      "The service has written nothing there, and the data stays where it is. A volume that it has written to stays mounted.",
    endsHistory: true,
    covers: e => {
      const mountsOf = ({ volumes }: Service): string => String(volumes);
      return (
        e.name.startsWith("/m/db") &&
        (e.kind !== "writable" || e.swarmd === "yes") &&
        mountsOf(lastDeployed(e)).includes(":/m/db:ro") &&
        !mountsOf(e.definition).includes(":/m/db") &&
        isListed(e.step, e.service, "volumes")
      );
    },
  },
];

const COMMANDS: readonly Accepted[] = [
  {
    difference:
      "A new port without an address is [published only at 127.0.0.1](../cluster/networks.md#private-ports) if it is a database's, or the one behind `swarmd.host`. The plan says so. `0.0.0.0:5432:5432` opens it.",
    reason:
      "Files publish these ports for development, and a cluster would open them on every server.",
    covers: e =>
      e.step.command.includes("echo closed") &&
      e.swarmd?.trim() === "closed" &&
      e.steps.some(({ output }) => output.includes("is published only at 127.0.0.1")),
  },
  {
    difference:
      "These commands are missing: `attach`, `commit`, `events`, `export`, `pause`, `publish`, `push`, `unpause` and `watch`. So are some flags, such as `up -V`, `--exit-code-from` and `run --service-ports`. They fail before any change, and the error of each of these names what to use instead.",
    reason: "They assume one machine, or swarmd has another command for the purpose.",
    endsHistory: true,
    covers: e => /--service-ports/.test(e.step.command) && isRefusal(e, /swarmd has no `compose /),
  },
  {
    difference: "`wait` returns the exit code of a container that has already exited.",
    reason: "`docker compose` does that too since version 5.6.",
    covers: ({ kind, step, swarmd }) =>
      kind === "exit" &&
      /^compose wait \w+$/.test(step.command) &&
      step.output.includes(`exited with status code ${swarmd}`),
  },
  {
    difference: "`start` fails for a named service that is not deployed.",
    reason: "The service does not run afterwards, so the command has not succeeded.",
    covers: e => {
      const [, name] = /compose start (\w+)$/.exec(e.step.command) ?? [];
      return (
        !(`${name} running containers` in e.step.compose) &&
        isRefusal(e, new RegExp(`${name} is not deployed`))
      );
    },
  },
  {
    difference:
      "`up --no-start` sends images and files, but creates and changes no service. A later `start` fails, or starts the old version, so follow it with `up`. `create` does what this flag does in `docker compose`.",
    reason: "It prepares a release while the old one keeps running.",
    covers: e =>
      e.steps.at(-2)?.command === "compose up --no-start" &&
      e.step.command === "compose start" &&
      isRefusal(e, /is not deployed/),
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
      "`container_name` does not limit a service to one replica, and a name that is already in use does not cause an error. On each host, only one container gets the name. On a host that the service has left, its stopped container keeps the name.",
    reason:
      "An update or a staging copy runs two containers of the same definition at the same time.",
    endsHistory: true,
    covers: e =>
      e.steps.some(({ files }) => JSON.stringify(files).includes("container_name")) &&
      /scale|container_name.*container_name/.test(e.step.command + JSON.stringify(e.step.files)) &&
      e.step.compose["command exit code"] !== "0" &&
      e.step.swarmd["command exit code"] === "0" &&
      (e.kind === "exit" || (e.name === "containers" && Number(e.swarmd) > Number(e.compose ?? 0))),
  },
];

export const ACCEPTED_BY_TOPIC = {
  Releases: RELEASES,
  "Mounted files": FILES,
  Data: DATA,
  "Commands and keys": COMMANDS,
};

export const ACCEPTED = Object.values(ACCEPTED_BY_TOPIC).flat();
