import { stat } from "node:fs/promises";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import { RUNTIME_REQUIREMENT } from "../../model/service/options/container-options.ts";

/** The Engine's errors for a missing GPU, or another device that only the Engine's drivers can detect. */
const MISSING_DEVICE_ERRORS: readonly RegExp[] = [
  /could not select device driver/,
  /unresolvable CDI devices/,
  /nvidia-container-cli: (?:device|initialization) error/,
];
/** Limit of remembered requirements, because each description of the node contains all of them. */
const MISSING_MAX = 256;
/** A runtime with such a name is a path or a containerd shim, which the Engine does not list. */
const UNLISTED_RUNTIME = /[./]/;

/**
 * Remembers which requirements of tasks this host does not meet, until it meets them. A *requirement* is a
 * string from `hostRequirements` that names a device, a runtime or a GPU. The node's description lists the
 * missing ones, so managers send such tasks to other nodes.
 */
export class HostRequirements {
  readonly #missing = new Set<string>();
  readonly #onMissing: () => Promise<void>;
  /** Null until the Engine has listed them. */
  #runtimes: readonly string[] | null = null;

  /** @param onMissing - describes this node to the managers. */
  constructor(onMissing: () => Promise<void>) {
    this.#onMissing = onMissing;
  }

  /** Sets the runtimes that the Engine lists. */
  setRuntimes(names: readonly string[]): void {
    this.#runtimes = names;
  }

  /**
   * Forgets missing GPUs and similar devices, which only a failed start reveals. The restarted Engine may
   * have their driver now, so tasks get another try.
   */
  engineStarted(): void {
    for (const requirement of this.#missing) {
      if (!isCheckable(requirement)) this.#missing.delete(requirement);
    }
  }

  /** Checks the remembered requirements again, forgets those that are met now, and returns the rest. */
  async missing(): Promise<readonly string[]> {
    for (const requirement of this.#missing) {
      if (isCheckable(requirement) && (await this.#has(requirement))) {
        this.#missing.delete(requirement);
      }
    }
    return [...this.#missing].sort();
  }

  /** Checks device paths and runtimes, and returns the missing ones after reporting them to the managers. */
  async findMissing(requirements: readonly string[]): Promise<readonly string[]> {
    const missing: string[] = [];
    for (const requirement of requirements.filter(isCheckable)) {
      if (!(await this.#has(requirement))) missing.push(requirement);
    }
    if (missing.length > 0) await this.#add(missing);
    return missing;
  }

  /** Throws not_found if the host lacks one of them. */
  async check(requirements: readonly string[]): Promise<void> {
    const missing = await this.findMissing(requirements);
    if (missing.length === 0) return;
    throw new SwarmError("not_found", `${missing.join(", ")} not found on this node`);
  }

  /** Learns from an error of the Engine which of the container's requirements the host lacks. */
  async learn(requirements: readonly string[], error: unknown): Promise<void> {
    const text = errorMessage(error);
    const uncheckable = requirements.filter(requirement => !isCheckable(requirement));
    if (uncheckable.length === 0 || !MISSING_DEVICE_ERRORS.some(pattern => pattern.test(text)))
      return;
    // Blame the devices that the error names, or all of them if it names none.
    const named = uncheckable.filter(requirement =>
      text.includes(requirement.replace(/^GPU /, "")),
    );
    await this.#add(named.length > 0 ? named : uncheckable);
  }

  /** Remembers the requirements as the newest, and drops the oldest beyond the limit. */
  async #add(requirements: readonly string[]): Promise<void> {
    for (const requirement of requirements) {
      this.#missing.delete(requirement);
      this.#missing.add(requirement);
    }
    for (const oldest of this.#missing) {
      if (this.#missing.size <= MISSING_MAX) break;
      this.#missing.delete(oldest);
    }
    await this.#onMissing();
  }

  /** Whether the host has a device path or a runtime. A runtime that cannot be checked counts as present. */
  async #has(requirement: string): Promise<boolean> {
    if (!requirement.startsWith("/")) {
      const name = requirement.slice(RUNTIME_REQUIREMENT.length);
      return UNLISTED_RUNTIME.test(name) || (this.#runtimes?.includes(name) ?? true);
    }
    try {
      await stat(requirement);
      return true;
    } catch {
      return false;
    }
  }
}

/** Whether swarmd can check the requirement without starting a container: a device path or a runtime. */
function isCheckable(requirement: string): boolean {
  return requirement.startsWith("/") || requirement.startsWith(RUNTIME_REQUIREMENT);
}
