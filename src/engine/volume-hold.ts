import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { ContainerInfo } from "dockerode";
import { pack } from "tar-stream";
import { errorMessage, orNull, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { Turns } from "../base/turns.ts";
import type { Labels } from "../model/api/service-spec.ts";
import { createContainer } from "./create-container.ts";
import type { DockerEngine } from "./docker-engine.ts";
import { idleProgram } from "./idle-program.ts";
import { listVolumes, whyNotPlainFolder } from "./volumes.ts";

const LABEL = "swarmd.keeps-volumes";
/** The name of the image, and the start of the container's name. */
const NAME = "swarmd-keeps-volumes";
const PROGRAM = "sleep";
const HASH_CHARS = 12;

/** The Engine lists the hold as a user of the volumes, although it cannot reach their data. */
export function isVolumeHold({ Labels }: { readonly Labels?: Labels | null }): boolean {
  return Labels?.[LABEL] !== undefined;
}

interface VolumeHoldDeps {
  readonly engine: Pick<DockerEngine, "docker" | "messages" | "architecture">;
  /** Called when `fault` has changed. */
  readonly onChange?: () => void;
  readonly logger: Logger;
}

/**
 * Manages the *hold* of a node's volumes: a container that refers to them, so that no prune deletes them
 * (docs/design/volumes.md#prunes). It must run, because `docker system prune` first removes all others.
 */
export class VolumeHold {
  readonly #deps: VolumeHoldDeps;
  /** Nothing may hold a volume during its removal: a new container would create it again, empty. */
  readonly #turns = new Turns();
  /** Null until the leader has named the volumes. */
  #wanted: readonly string[] | null = null;
  #fault: string | null = null;

  constructor(deps: VolumeHoldDeps) {
    this.#deps = deps;
  }

  /** Why some volumes lack their protection. Null if the last attempt has succeeded. */
  get fault(): string | null {
    return this.#fault;
  }

  /** Protects these volumes, and no others. */
  keepOnly(names: readonly string[], signal: AbortSignal): Promise<void> {
    this.#wanted = names;
    return this.#turns.take(NAME, () => this.#protect(names, signal));
  }

  /** Also protects the volumes that were named before they existed, such as one for replaced data. */
  async renew(signal: AbortSignal): Promise<void> {
    await this.#turns.take(
      NAME,
      async () => this.#wanted && this.#tryReplace(this.#wanted, signal),
    );
  }

  /** Runs `remove` while the volume is not held. If the volume still exists afterwards, it is held again. */
  without<T>(name: string, remove: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return this.#turns.take(NAME, async () => {
      const holds = await this.#list(signal);
      const held = holds.flatMap(({ Mounts }) => Mounts.flatMap(({ Name }) => Name ?? []));
      if (!held.includes(name)) return remove();
      const others = held.filter(other => other !== name);
      try {
        // A full disk has no room for another container, and this removal may be the way to get some.
        if (!(await this.#tryReplace(others, signal))) await this.#replace([], signal);
        return await remove();
      } finally {
        // The protection must also return if the caller has gone.
        await this.#tryReplace(held, new AbortController().signal);
      }
    });
  }

  async #tryReplace(names: readonly string[], signal: AbortSignal): Promise<boolean> {
    try {
      await this.#protect(names, signal);
      return true;
    } catch (error) {
      const fields = { error: errorMessage(error) };
      if (!signal.aborted) this.#deps.logger.warn("cannot protect volumes from prunes", fields);
      return false;
    }
  }

  async #protect(names: readonly string[], signal: AbortSignal): Promise<void> {
    try {
      await this.#replace(names, signal);
      this.#report(null);
    } catch (error) {
      // The first reason stays. Later ones differ in the container's id, and would each change the state.
      const fault = names.length === 0 ? null : (this.#fault ?? errorMessage(error));
      if (!signal.aborted) this.#report(fault);
      throw error;
    }
  }

  #report(fault: string | null): void {
    if (fault === this.#fault) return;
    this.#fault = fault;
    this.#deps.onChange?.();
  }

  /** The mounts of a container cannot change, so a new one starts before the old one goes. */
  async #replace(wanted: readonly string[], signal: AbortSignal): Promise<void> {
    const { engine } = this.#deps;
    const holds = await this.#list(signal);
    // Prunes leave alone the volumes of other drivers, and those with options.
    const names = (wanted.length === 0 ? [] : await listVolumes(engine, wanted, signal))
      .filter(volume => whyNotPlainFolder(volume) === null)
      .map(({ Name }) => Name)
      .sort();
    const key = createHash("sha256").update(names.join()).digest("hex").slice(0, HASH_CHARS);
    const running = holds.filter(({ State }) => State === "running");
    const fitting = running.find(({ Labels }) => Labels[LABEL] === key);
    const isNeeded = names.length > 0;
    // A hold that does not run may have a damaged image, as after a power cut.
    if (holds.length > 0 && (!isNeeded || running.length === 0)) {
      await this.#remove(holds, signal);
      await orNull(engine.docker(signal).getImage(NAME).remove());
    }
    if (!isNeeded) return;
    await this.#remove(
      holds.filter(hold => !running.includes(hold)),
      signal,
    );
    if (fitting === undefined) await this.#start(key, names, signal);
    await this.#remove(
      running.filter(hold => hold !== fitting),
      signal,
    );
  }

  async #start(key: string, names: readonly string[], signal: AbortSignal): Promise<void> {
    const docker = this.#deps.engine.docker(signal);
    if ((await orNull(docker.getImage(NAME).inspect())) === null) await this.#importImage(signal);
    const id = await createContainer(docker, `${NAME}-${key}`, holdContainer(key, names));
    await docker.getContainer(id).start();
  }

  async #importImage(signal: AbortSignal): Promise<void> {
    const { engine } = this.#deps;
    const archive = pack();
    const program = idleProgram((await engine.architecture(signal)) ?? "");
    archive.entry({ name: PROGRAM, mode: 0o555 }, program);
    archive.finalize();
    const body = Readable.from(await buffer(archive));
    const messages = await engine.messages(
      docker => docker.importImage(body, { repo: NAME }),
      signal,
    );
    for await (const { error } of messages as AsyncIterable<{ readonly error?: string }>)
      if (error) throw new SwarmError("failed_precondition", error);
  }

  /** Checks the names too, because users can put any label on their own containers. */
  #list(signal: AbortSignal): Promise<readonly ContainerInfo[]> {
    const filters = { label: [LABEL], name: [`^/${NAME}-`] };
    return this.#deps.engine.docker(signal).listContainers({ all: true, filters });
  }

  async #remove(holds: readonly ContainerInfo[], signal: AbortSignal): Promise<void> {
    const docker = this.#deps.engine.docker(signal);
    for (const { Id } of holds) await orNull(docker.getContainer(Id).remove({ force: true }));
  }
}

/** The body for `POST /containers/create`. */
function holdContainer(key: string, names: readonly string[]): object {
  const Mounts = names.map((Source, index) => ({
    Type: "volume",
    Source,
    Target: `/volumes/${index}`,
    ReadOnly: true,
    VolumeOptions: { NoCopy: true },
  }));
  return {
    Image: NAME,
    Entrypoint: [`/${PROGRAM}`],
    User: "65534:65534",
    // The program has no handler for SIGTERM, and would delay the Engine's shutdown.
    StopSignal: "SIGKILL",
    Labels: { [LABEL]: key },
    HostConfig: {
      Mounts,
      // The Engine does not mount a volume at the path of a tmpfs, but still counts it as used. So the
      // hold keeps no folder busy, and starts although a pool is not mounted.
      Tmpfs: Object.fromEntries(Mounts.map(({ Target }) => [Target, "ro"])),
      // After a boot, the protection must not wait for swarmd.
      RestartPolicy: { Name: "always" },
      NetworkMode: "none",
      CapDrop: ["ALL"],
      LogConfig: { Type: "none" },
    },
  };
}
