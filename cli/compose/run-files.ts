import { mkdirSync, statSync } from "node:fs";
import { dirname, posix } from "node:path";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import type { Mount, ServiceSpec } from "../../src/model/api/service-spec.ts";
import { accessText, SEED_LABELS, traitLabels } from "../../src/model/project-files/file-traits.ts";
import { type FileTree, namedPaths, SINGLE_FILE } from "../../src/model/project-files/fill-plan.ts";
import { withLabel, withMounts } from "../../src/model/service/edit-spec.ts";
import { DATA_LABEL } from "../../src/model/service/options/data.ts";
import { FILES_LABEL } from "../../src/model/service/options/project-files.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { STACK_LABEL } from "../../src/model/state/stack-names.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { filesName } from "./core/path-memory.ts";
import { below } from "./core/project-paths.ts";
import { takeOutput } from "./output-files.ts";
import { inspectPath } from "./path-content.ts";
import { keyLines, prepareSources } from "./prepare-sources.ts";
import type { LocalMount } from "./run-volumes.ts";

const STREAMS =
  "Mount less of it, or stream the data: swarmd compose run -T SERVICE COMMAND < INPUT > OUTPUT";
/** The volume is the job's alone, and its entrypoint may change to a user that nobody knows before. */
const OPEN = { access: accessText({ mode: 0o777 }) };

/** Before anything is deployed. */
export function checkLocalMounts(local: readonly LocalMount[], isDetached: boolean): void {
  for (const { path, shown, isReadOnly } of local) {
    if (isDetached && !isReadOnly)
      throw new CliError(
        `with -d, nothing fetches what the command writes to ${shown}: add :ro, or leave out -d`,
      );
    const found = statSync(path, { throwIfNoEntry: false });
    if (found && !found.isFile() && !found.isDirectory())
      throw new CliError(
        `${shown} is a socket or a device: to mount that of the host, list it in the file`,
      );
    const facts = inspectPath(path, dirname(path));
    if (facts.is === "local data")
      throw new CliError(`${shown} cannot be sent to the cluster: ${facts.why}. ${STREAMS}`);
  }
}

interface Writable extends LocalMount {
  readonly volume: string;
  readonly isFile: boolean;
  readonly sent: FileTree;
}

/**
 * The paths of this machine in a one-off job. They travel like those of the project. A writable one gets a
 * volume of its own, which outlives the job until its output is safe on this machine.
 */
export class RunFiles {
  readonly #context: CliContext;
  readonly #writable: Writable[] = [];
  /** The volumes that may have the only copy of some output. */
  readonly #unfetched = new Set<string>();
  #targets: readonly string[] = [];
  /** Of secrets and configs, which must not end up on this machine. */
  #objectTargets: readonly string[] = [];

  constructor(context: CliContext) {
    this.#context = context;
  }

  /** Returns the job with mounts of the paths. */
  async send(stack: string, job: ServiceSpec, local: readonly LocalMount[]): Promise<ServiceSpec> {
    if (local.length === 0) return job;
    const { name, mounts: own, data, container } = readService(job);
    const mounts = own.filter(({ Target }) => local.every(({ target }) => target !== Target));
    this.#targets = [
      ...mounts.map(({ Target = "" }) => Target),
      ...local.map(mount => mount.target),
    ];
    const { Secrets = [], Configs = [] } = container;
    this.#objectTargets = [
      ...Secrets.map(({ File }) => posix.resolve("/run/secrets", File?.Name ?? "")),
      ...Configs.map(({ File }) => posix.resolve("/", File?.Name ?? "")),
    ];
    for (const [i, mount] of local.entries())
      mounts.push(await this.#mountOf(stack, mount, `${name}-${i + 1}`));
    // The cluster would not record the volumes of such a job, so nobody could export or remove them.
    const isUnrecorded = data === "disposable" && this.#writable.length > 0;
    return withMounts(isUnrecorded ? withLabel(job, DATA_LABEL, undefined) : job, mounts);
  }

  async #mountOf(stack: string, local: LocalMount, volume: string): Promise<Mount> {
    const { path, shown, target: Target, isReadOnly } = local;
    const found = statSync(path, { throwIfNoEntry: false });
    // As Docker does. A place that cannot take the output fails before the command.
    if (found === undefined && !isReadOnly) mkdirSync(path, { recursive: true });
    const source = {
      name: filesName(stack, `run ${path}`),
      path,
      shown,
      covered: below(Target, this.#targets),
    };
    let sent: FileTree = new Map();
    const prepared = await prepareSources(
      this.#context,
      { images: [], files: [source] },
      {
        stack,
        directory: dirname(path),
        environment: process.env,
        held: new Map(),
        authOf: () => null,
        quiet: false,
        noBuild: true,
        onPacked: ({ tree, keys }) => {
          sent = tree();
          for (const line of keyLines(keys)) this.#context.warn(`${shown}: ${line}`);
        },
      },
    );
    const image = (await prepared.send()).get(source.name)?.image ?? "";
    if (isReadOnly) return { Type: "image", Source: image, Target, ReadOnly: true };
    const isFile = found?.isFile() === true;
    this.#writable.push({ ...local, volume, isFile, sent });
    const traits = isFile ? {} : traitLabels([OPEN, ...[...sent].map(() => ({}))]);
    const Labels = { [STACK_LABEL]: stack, [FILES_LABEL]: image, ...SEED_LABELS, ...traits };
    return { Type: "volume", Source: volume, Target, VolumeOptions: { NoCopy: true, Labels } };
  }

  /** Call it before the command can start. */
  expectOutput(): void {
    for (const { volume } of this.#writable) this.#unfetched.add(volume);
  }

  /** After the command. Returns whether all output is where the user expects it, and warns otherwise. */
  async fetch(nodeId: string): Promise<boolean> {
    let isInPlace = true;
    for (const writable of this.#writable) {
      try {
        if (!(await this.#fetchOne(nodeId, writable))) isInPlace = false;
        this.#unfetched.delete(writable.volume);
      } catch (error) {
        this.#context.warn(`cannot fetch ${writable.shown}: ${faultText(error)}`);
        isInPlace = false;
      }
    }
    return isInPlace;
  }

  /** The ended container cannot be read, because its secrets and some other mounts are gone. */
  async #fetchOne(node: string, writable: Writable): Promise<boolean> {
    const { warn, client, interrupt: signal } = this.#context;
    const { shown, target, isFile } = writable;
    const url = `/swarmd/v1/volumes/${node}/${writable.volume}/archive`;
    const open = () => client().open("GET", url, { signal });
    const { beside, deleted } = await takeOutput(open, {
      ...writable,
      covered: below(target, [...this.#targets, ...this.#objectTargets]),
    });
    for (const [path, other] of beside)
      warn(`${path} has changed on this machine meanwhile, so the command's version is ${other}`);
    if (deleted.length > 0 && !isFile)
      warn(`warning: ${shown} keeps ${namedPaths(deleted)}, which the command has deleted`);
    return beside.length === 0;
  }

  /** After the job is removed. */
  async close(): Promise<void> {
    const { warn, client } = this.#context;
    for (const { volume: name, shown, isFile } of this.#writable) {
      const inner = isFile ? `, as ${SINGLE_FILE}` : "";
      const keep = (place: string): void =>
        warn(
          `What the command has written to ${shown} is in volume ${name}${inner}. ` +
            `To get it: swarmd volume export ${place} > ~/${name}.tar && swarmd volume rm ${place}`,
        );
      const isKept = this.#unfetched.has(name);
      try {
        for (const { nodeId: node, hostname } of await this.#copiesOf(name)) {
          if (isKept) keep(`${hostname}/${name}`);
          else
            await client().own("DELETE /swarmd/v1/volumes/{node}/{name}", {
              params: { node, name },
            });
        }
      } catch (error) {
        if (isKept) keep(name);
        else
          warn(
            `warning: the copy of ${shown} stays: ${faultText(error)}\n` +
              `To remove it: swarmd volume rm ${name}`,
          );
      }
    }
  }

  async #copiesOf(name: string): Promise<readonly VolumeView[]> {
    const query = { all: true, name };
    const found = await this.#context.client().own("GET /swarmd/v1/volumes", { query });
    return found.filter(volume => volume.name === name);
  }
}
