import { mkdir, open, readdir, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Writable } from "node:stream";
import type { Clock } from "../../../base/clock.ts";
import { orMissing, orNull } from "../../../base/errors.ts";
import { isVolumeHold } from "../../../engine/volume-hold.ts";
import {
  gateEscape,
  gateScript,
  kernelTimeOf,
  NO_GATE,
} from "../../../model/volumes/gate-script.ts";
import { syncDir } from "../../../system/files/durable.ts";
import { CLUSTER_LABEL } from "../../../worker/core/container-config.ts";
import { hasEnded } from "../../../worker/docker/processes.ts";
import type { Engine } from "../../volumes/host/folders.ts";
import { failureOf, outputOf, runProgram, WITH_DAEMON } from "../../volumes/host/programs.ts";
import type { GateRules, Writer } from "./gates.ts";

/**
 * Sets gates in the kernel, for `Gates`. A gate is an nftables table in a container's network namespace,
 * which drops the container's output after a certain time, even if the daemon has died.
 */
export class KernelGateRules implements GateRules {
  /**
   * A directory with an empty file for each volume whose gate is *limited*, which means that it closes at a
   * set time. Opening a gate only removes a file, and so works on a full disk too.
   */
  readonly #dir: string;
  readonly #deps: { readonly engine: Engine; readonly clock: Clock };

  constructor(dir: string, deps: { readonly engine: Engine; readonly clock: Clock }) {
    this.#dir = dir;
    this.#deps = deps;
  }

  async writersOf(names: readonly string[], signal: AbortSignal): Promise<readonly Writer[]> {
    const docker = this.#deps.engine.docker(signal);
    const writers: Writer[] = [];
    for (const { Id } of await docker.listContainers({ filters: { volume: [...names] } })) {
      const found = await orNull(docker.getContainer(Id).inspect());
      if (!found?.State.Running || isVolumeHold(found.Config)) continue;
      const { NetworkMode, Privileged, CapAdd } = found.HostConfig;
      const why =
        found.Config.Labels[CLUSTER_LABEL] === undefined
          ? "is not a task, and uses the volume"
          : gateEscape({
              networks: [NetworkMode ?? ""],
              isPrivileged: Privileged === true,
              capabilities: CapAdd ?? [],
            });
      const blocker =
        why && `container ${found.Name.slice(1)} ${why}: stop it, or run it without the volume`;
      writers.push({ id: Id, pid: found.State.Pid, blocker });
    }
    return writers;
  }

  async set(
    writers: readonly Writer[],
    untilMs: number | null,
    signal: AbortSignal,
  ): Promise<void> {
    if (writers.length === 0) return;
    const script = untilMs === null ? NO_GATE : await this.#scriptUntil(untilMs, signal);
    for (const writer of writers) await applyIn(writer, script, signal);
  }

  async #scriptUntil(untilMs: number, signal: AbortSignal): Promise<string> {
    const { clock } = this.#deps;
    // The gate closes at the kernel's time of day plus the time that is left. Read the time of day first,
    // so that any delay from here on makes the gate close earlier, and never later.
    const kernelMs = kernelTimeOf(await outputOf(["date", "+%s"], signal), clock.nowMs());
    return gateScript(kernelMs, untilMs - clock.monoMs());
  }

  async load(): Promise<readonly string[]> {
    return (await orMissing(readdir(this.#dir))) ?? [];
  }

  async save(names: readonly string[], isLimited: boolean): Promise<void> {
    if (await mkdir(this.#dir, { recursive: true })) await syncDir(dirname(this.#dir));
    for (const path of names.map(name => join(this.#dir, name)))
      await (isLimited ? writeFile(path, "") : rm(path, { force: true }));
    await syncDir(this.#dir);
  }
}

/**
 * Runs the script in the network namespace of the *writer*, a container that mounts the volumes. Its pid
 * may have been reused, and a gate in the host's own namespace would cut the host off. So the namespace is
 * opened first, and the checks then apply to what was opened.
 */
async function applyIn({ id, pid }: Writer, script: string, signal: AbortSignal): Promise<void> {
  await using namespace = await orMissing(open(`/proc/${pid}/ns/net`), ["ENOENT", "ESRCH"]);
  if (namespace === null) return;
  const [theirs, own] = await Promise.all([namespace.stat(), stat("/proc/self/ns/net")]);
  if (theirs.ino === own.ino || (await hasEnded(pid, id))) return;
  const enter = ["nsenter", `--net=/proc/${process.pid}/fd/${namespace.fd}`];
  const write = async (input: Writable): Promise<void> => void input.write(script);
  const end = await runProgram([...WITH_DAEMON, ...enter, "nft", "-f", "-"], { signal, write });
  if (end.code !== 0) throw failureOf("nft", end);
}
