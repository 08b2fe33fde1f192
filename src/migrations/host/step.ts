import type { Commands } from "../../base/commands.ts";
import type { Logger } from "../../base/logger.ts";

/** What a step may use of the host. */
export interface Host {
  readonly dataDir: string;
  /** Whether this daemon runs overlay networks. Otherwise it leaves the host's firewall alone. */
  readonly hasOverlay: boolean;
  /** Provides the tmpfs for the secrets of overlay networks. Null if the host cannot have one. */
  overlayMemoryDir(): Promise<string | null>;
  /** The processes of this daemon's reverse proxy. */
  proxyPids(): Promise<readonly number[]>;
  readonly commands: Commands;
  readonly logger: Logger;
}

/**
 * Converts what an earlier release has left on a host. It runs before the daemon opens its files, while
 * containers and proxies are running. It may be interrupted at any point, and is then repeated.
 */
export interface HostStep {
  /** For the log. */
  readonly what: string;
  run(host: Host): Promise<void>;
}
