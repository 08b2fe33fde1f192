import { orNull } from "../../base/errors.ts";
import { createContainer } from "../../engine/create-container.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import type { ContainerCreateBody } from "../core/container-config.ts";
import { hasSizeLimit, JSON_FILE, lacksLogLimit, withLogLimit } from "../core/log-limit.ts";

const PROBE_NAME = "swarmd-log-probe";
const PROBE_TIMEOUT_MS = 60_000;

/** Gives new containers a limit for their logs, unless their service or the Engine has one. */
export class LogLimits {
  readonly #engine: DockerEngine;
  #driver = "";
  #hasOwnLimit: Promise<boolean> | null = null;

  constructor(engine: DockerEngine) {
    this.#engine = engine;
  }

  /** The Engine's settings for logs change only when it starts. */
  engineStarted(defaultDriver: string): void {
    this.#driver = defaultDriver;
    this.#hasOwnLimit = null;
  }

  /** With a limit of 0, nothing changes. */
  async apply(body: ContainerCreateBody, limitBytes: number): Promise<ContainerCreateBody> {
    if (limitBytes === 0 || !lacksLogLimit(body, this.#driver)) return body;
    // The Engine's options only apply to its default driver.
    const isLimited = this.#driver === JSON_FILE && (await this.#engineHasLimit(body.Image));
    return isLimited ? body : withLogLimit(body, limitBytes);
  }

  /** If the image does not work, the task's own container will say why. It gets the limit. */
  async #engineHasLimit(image: string): Promise<boolean> {
    this.#hasOwnLimit ??= this.#probe(image).catch(() => {
      this.#hasOwnLimit = null;
      return false;
    });
    return this.#hasOwnLimit;
  }

  /** The API shows the Engine's options for logs only in a container. This one never starts. */
  async #probe(Image: string): Promise<boolean> {
    // Other tasks wait for the same answer, so none of them may abort it.
    const docker = this.#engine.docker(new AbortController().signal, PROBE_TIMEOUT_MS);
    const probe = docker.getContainer(PROBE_NAME);
    // A crash may have left one.
    await orNull(probe.remove({ v: true }));
    const HostConfig = { NetworkMode: "none" };
    await createContainer(docker, PROBE_NAME, { Image, Entrypoint: ["true"], HostConfig });
    const answer = await probe.inspect().finally(() => probe.remove({ v: true }));
    return hasSizeLimit(answer.HostConfig.LogConfig);
  }
}
