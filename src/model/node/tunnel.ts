import type { StreamJob } from "./volume-work.ts";

/** Asks a node to open a tunnel between `target` and a manager. The leader sends this request. */
export interface ConnectQuestion {
  readonly kind: "connect";
  /** A token by which the manager recognizes the node's connection. */
  readonly ticket: string;
  readonly manager: { readonly nodeId: string; readonly addr: string };
  readonly target: TunnelTarget;
}

/** The destination of a tunnel. */
export type TunnelTarget =
  /** The node's Engine, for one request about the container of a task. */
  | { readonly kind: "engine" }
  /** A port inside the container of a task, published or not. */
  | { readonly kind: "port"; readonly containerId: string; readonly port: number }
  /** The archive of an image without a registry, which the managers have lost. */
  | { readonly kind: "image"; readonly image: string }
  /** A program that reads or writes the data of a volume. */
  | { readonly kind: "volume"; readonly job: StreamJob };
