import type { PortConfig } from "../api/service-spec.ts";

/** A port of a service with all its fields. `PublishedPort` is 0 until the cluster has chosen it. */
export type ServicePort = PortConfig & Required<Omit<PortConfig, "Name">>;

export function completePort(port: PortConfig): ServicePort {
  return {
    ...port,
    Protocol: port.Protocol || "tcp",
    TargetPort: port.TargetPort ?? 0,
    PublishedPort: port.PublishedPort ?? 0,
    PublishMode: port.PublishMode || "ingress",
  };
}

/** Whether the port is published on the nodes of the tasks only, and not by the routing mesh. */
export function isHostPort(port: PortConfig): boolean {
  return port.PublishMode === "host";
}

/**
 * Number and protocol of a published port, which must be unique. Null if the cluster has not chosen
 * the number yet.
 */
export function publishedKey(port: PortConfig): string | null {
  const { PublishedPort: number, Protocol: protocol } = completePort(port);
  return number === 0 ? null : `${number}/${protocol}`;
}

/** Number and protocol of the port in the containers. */
export function targetKey(port: PortConfig): string {
  const { TargetPort: number, Protocol: protocol } = completePort(port);
  return `${number}/${protocol}`;
}
