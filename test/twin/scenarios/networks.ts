import { history, project, UP, VERSIONED } from "../core/history.ts";

/** Networks, names and published ports. Scenarios run side by side, so each has its own ports. */

const visit = (port: number): string =>
  `curl -s --retry 5 --retry-all-errors --max-time 10 http://$HOST:${port}/ | show`;
const knock = (port: number): string =>
  `{ curl -s --max-time 3 http://$HOST:${port}/ || echo closed; } | show`;
const BINDING = "com.docker.network.bridge.host_binding_ipv4";
const SIDECAR = project({
  web: VERSIONED,
  tool: { network_mode: "service:web", command: ["serve", "tool", "8001"] },
});
const withSubnet = (subnet: string, web = {}) =>
  project({ web }, { networks: { default: { ipam: { config: [{ subnet }] } } } });
/** A server that listens only on the address of its host name, as Next.js does. */
const bound = (name: string, port: number) => ({
  command: ["sh", "-c", `exec serve ${name} $$(hostname -i):8000`],
  ports: [`${port}:8000`],
});
const address = (pattern: string): string =>
  `compose exec -T web ip address | grep -o 'inet ${pattern}' | show`;

export const NETWORKS = [
  history(
    "separate-networks",
    project(
      { web: {}, worker: { networks: ["default", "back"] }, db: { networks: ["back"] } },
      { networks: { back: { internal: true } } },
    ),
    UP,
  ),
  history(
    "aliases-and-links",
    project({
      web: { links: ["db:linked"] },
      db: { networks: { default: { aliases: ["alias"] } } },
    }),
    UP,
    // Only `web` is asked: in a cluster, the whole network knows the name of a link.
    "compose exec -T web wget -qO- linked:8000 | show",
  ),
  history(
    "container-name",
    project({ web: { container_name: "alias" } }),
    UP,
    "compose scale web=2",
  ),
  history(
    "container-name-twice",
    project({ web: { container_name: "cache" }, db: { container_name: "cache" } }),
    UP,
  ),
  history(
    "replica-name",
    project({ web: { environment: { DB: "$PROJECT-db-1" } }, db: {} }),
    UP,
    "compose exec -T web wget -qO- $PROJECT-db-1:8000 | show",
  ),
  history("no-network", project({ web: {}, db: { network_mode: "none" } }), UP),
  history("extra-hosts", project({ web: { extra_hosts: ["alias:127.0.0.1"] } }), UP),
  history(
    "shared-namespace",
    SIDECAR,
    UP,
    `VERSION=2 ${UP}`,
    "compose exec -T web wget -qO- localhost:8001 | show",
    "VERSION=2 compose run --rm -T tool wget -qO- localhost:8000 | show",
    "compose stop && VERSION=2 compose run --rm --no-deps tool true",
  ),
  history("shared-namespace-missing", SIDECAR, `${UP} --no-deps tool`),
  history(
    "fixed-address",
    withSubnet("10.201.0.0/24", { networks: { default: { ipv4_address: "10.201.0.77" } } }),
    UP,
    address("10.201[.0-9]*"),
  ),
  history(
    "subnet-changes",
    withSubnet("10.202.0.0/24"),
    UP,
    withSubnet("10.203.0.0/24"),
    `${UP} && ${address("10.20.")}`,
  ),
  history(
    "external-network-missing",
    project(
      { web: {}, db: { networks: ["shared"] } },
      { networks: { shared: { external: true } } },
    ),
    `${UP} web`,
    UP,
  ),
  history(
    "published-port",
    project({ web: { ports: ["$PORT:8000"], expose: ["9000-9002"] } }),
    `PORT=8102 ${UP} && ${visit(8102)}`,
    `PORT=8103 ${UP} && ${visit(8103)}`,
  ),
  history(
    "bound-to-host-name",
    project({ web: bound("web", 8104), worker: { ...bound("worker", 8105), hostname: "own" } }),
    `${UP} && ${visit(8104)}`,
    `compose restart && ${visit(8104)}`,
    visit(8105),
  ),
  history(
    "closed-networks",
    project(
      {
        web: { ports: ["8120:8000", "0.0.0.0:8121:8000"], networks: ["back", "local"] },
        worker: { ports: ["0.0.0.0:8122:8000"], networks: ["back"] },
      },
      {
        networks: { back: { internal: true }, local: { driver_opts: { [BINDING]: "127.0.0.1" } } },
      },
    ),
    `${UP} && ${visit(8121)}`,
    knock(8120),
    knock(8122),
  ),
  history(
    "database-port",
    project({
      db: {
        command: ["sh", "-c", "serve db 5432 & exec serve db 8000"],
        ports: ["8123:5432", "0.0.0.0:8124:5432"],
      },
    }),
    `${UP} && ${visit(8124)}`,
    knock(8123),
  ),
  history(
    "published-range",
    project({ web: { ports: ["8110-8111:8000"], scale: 2 } }),
    UP,
    visit(8110),
  ),
];
