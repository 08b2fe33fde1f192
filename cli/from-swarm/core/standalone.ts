import { isDockerSocket, SWARMD_SOCKET } from "../../../src/model/service/docker-socket.ts";
import { qualifiedName } from "../../../src/model/state/overlay.ts";
import {
  type ApiNetwork,
  type ContainerMount,
  ENGINE_SOCKET,
  type ListedContainer,
  swarmServiceOf,
} from "./swarm.ts";

/**
 * Standalone containers on overlay networks. An Engine cannot change a container's first network or its name
 * server, so each is replaced by a copy.
 */

/** Older Engines add the short id to the aliases. */
const SHORT_ID_CHARS = 12;

export type Side = "swarm" | "swarmd";

interface Endpoint {
  readonly Aliases?: readonly string[] | null;
  readonly IPAMConfig?: unknown;
  readonly Links?: unknown;
  readonly DriverOpts?: unknown;
}

/** `GET /containers/ID/json`. Other fields are passed on unread. */
export interface InspectedContainer {
  readonly Id: string;
  readonly Config: object;
  readonly HostConfig: {
    readonly AutoRemove?: boolean;
    readonly Dns?: readonly string[] | null;
    readonly Binds?: readonly string[] | null;
    readonly Mounts?: readonly {
      readonly Type: string;
      readonly Source?: string;
      readonly Target: string;
    }[];
  };
  readonly Mounts: readonly ContainerMount[];
  readonly NetworkSettings: { readonly Networks: Readonly<Record<string, Endpoint>> };
}

/** The names by which an Engine knows a network of one side. */
function namesOn(side: Side, { Name, Id }: ApiNetwork): readonly string[] {
  return side === "swarm" ? [Name, Id] : [qualifiedName(Name, Id)];
}

export function isStandaloneOn(
  side: Side,
  container: ListedContainer,
  networks: readonly ApiNetwork[],
): boolean {
  const own = Object.keys(container.NetworkSettings?.Networks ?? {});
  const isOn = (network: ApiNetwork): boolean =>
    namesOn(side, network).some(name => own.includes(name));
  return swarmServiceOf(container) === "" && networks.some(isOn);
}

export interface ContainerCopy {
  /** For `POST /containers/create`, without the image. */
  readonly body: object;
  /** Older Engines create a container on one network only. */
  readonly further: readonly (readonly [network: string, endpoint: Endpoint])[];
}

/** `socket` is the side whose socket it gets in place of the other's. Null: it keeps its own. */
export function containerCopy(
  container: InspectedContainer,
  networks: readonly ApiNetwork[],
  socket: Side | null,
): ContainerCopy {
  const { Id, Config, HostConfig, NetworkSettings } = container;
  const endpoints = Object.entries(NetworkSettings.Networks).map(([key, endpoint]) => {
    const overlay = networks.find(network =>
      [...namesOn("swarm", network), ...namesOn("swarmd", network)].includes(key),
    );
    const { Aliases, IPAMConfig, Links, DriverOpts } = endpoint;
    const own = Aliases?.filter(alias => alias !== Id.slice(0, SHORT_ID_CHARS)) ?? [];
    const settings = { Aliases: own, IPAMConfig, Links, DriverOpts };
    return { overlay, entry: [overlay?.Name ?? key, settings] as const };
  });
  // swarmd gives a container its name server if its first network is an overlay network.
  const [first, ...further] = endpoints
    .sort((a, b) => Number(a.overlay === undefined) - Number(b.overlay === undefined))
    .map(({ entry }) => entry);
  const gateways = networks.flatMap(({ IPAM }) => IPAM?.Config ?? []).map(({ Gateway }) => Gateway);
  const Dns = HostConfig.Dns?.filter(server => !gateways.includes(server));
  return {
    body: {
      ...Config,
      MacAddress: undefined,
      HostConfig: { ...HostConfig, ...mountsOf(container, socket), Dns, NetworkMode: first?.[0] },
      NetworkingConfig: { EndpointsConfig: Object.fromEntries(first ? [first] : []) },
    },
    further,
  };
}

/** Anonymous volumes are mounted by their names, or the copy would get new ones. */
function mountsOf(
  { HostConfig, Mounts: present }: InspectedContainer,
  socket: Side | null,
): object {
  const source = (path: string): string => {
    if (socket === "swarmd" && isDockerSocket(path)) return SWARMD_SOCKET;
    return socket === "swarm" && path === SWARMD_SOCKET ? ENGINE_SOCKET : path;
  };
  const binds = (HostConfig.Binds ?? [])
    .map(bind => bind.split(":"))
    .filter(({ length }) => length > 1);
  const mounts = (HostConfig.Mounts ?? []).filter(
    ({ Type, Source }) => Type !== "volume" || Source,
  );
  const targets = [
    ...binds.map(([, target = ""]) => target),
    ...mounts.map(({ Target }) => Target),
  ];
  const named = new Set(targets.map(target => target.replace(/(.)\/+$/, "$1")));
  const anonymous = present
    .filter(({ Type, Destination }) => Type === "volume" && !named.has(Destination))
    .map(({ Name, Destination, RW }) => `${Name}:${Destination}${RW ? "" : ":ro"}`);
  return {
    Binds: [
      ...binds.map(([path = "", ...rest]) => [source(path), ...rest].join(":")),
      ...anonymous,
    ],
    Mounts: mounts.map(mount =>
      mount.Source ? { ...mount, Source: source(mount.Source) } : mount,
    ),
  };
}
