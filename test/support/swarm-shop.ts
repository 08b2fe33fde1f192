import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { BareHost, BareHosts } from "../lab/bare/hosts.ts";
import { writeImages } from "../lab/images.ts";
import { importCommands, prepareProgram } from "../lab/programs.ts";
import { type DockerSwarm, upload } from "./docker-swarm.ts";
import { eventually } from "./eventually.ts";

/** What a team runs on its swarm, with all that makes a takeover hard. */

const WAIT = { timeoutMs: 300_000, everyMs: 500 };
/** The password `secret`, hashed with bcrypt. */
const HTPASSWD = "shop:$2b$04$XwbD3VVJb6trN5OT.nhG8uvp9d7Su.X5WMfFy1VlTxChqQHVbflqi";

/** Writes to its volume when it starts and when it has stopped, which takes a while. */
const SLOW_WRITER =
  "echo start >>/data/log; trap 'sleep 3; echo stop >>/data/log; exit' TERM; while :; do sleep 1 & wait; done";

/** On a kernel without IPVS and ESP, swarm mode's routing mesh and encrypted networks pass no packet. */
function stackFile(registry: string, nodeId: string): string {
  return `version: "3.9"
services:
  db:
    image: shop/db:1
    environment: { POSTGRES_PASSWORD: example }
    volumes: ["db:/var/lib/postgresql/data"]
    secrets: [token]
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.labels.disk==ssd] } }
  web:
    image: ${registry}/web:1
    networks: [default, front]
    ports: [{ target: 80, published: 8080, mode: host }]
    configs: [{ source: page, target: /www/page }]
    deploy: { endpoint_mode: dnsrr, placement: { constraints: ["node.id==${nodeId}"] } }
  mesh:
    image: swarmd/web:1
    ports: ["8081:80", "80"]
    networks: [vault]
    deploy: { replicas: 2 }
  notes:
    image: busybox
    command: [sh, -c, "${SLOW_WRITER}"]
    volumes: ["notes:/data"]
    stop_grace_period: 1m
  shards:
    image: busybox
    command: [sh, -c, "echo $$SLOT >>/data/slots; exec app"]
    environment: { SLOT: "{{.Task.Slot}}" }
    volumes: ["shard:/data"]
    deploy: { replicas: 2 }
  once:
    image: busybox
    command: [sh, -c, "echo ran >>/srv/once"]
    volumes: ["/srv:/srv"]
    deploy: { restart_policy: { condition: none } }
networks:
  default: {}
  front: { external: true }
  vault: { external: true }
volumes:
  db: {}
  notes: {}
  shard: { name: "shard-{{.Task.Slot}}" }
secrets: { token: { file: token } }
configs: { page: { file: page } }
`;
}

export const DEPLOY = ["stack", "deploy", "--with-registry-auth", "-c", "/srv/stack.yaml", "shop"];
export const SHOP_REPLICAS = {
  shop_db: "1/1",
  shop_web: "1/1",
  shop_mesh: "2/2",
  shop_notes: "1/1",
  shop_shards: "2/2",
  migrate: "0/1 (1/1 completed)",
  agent: "2/2",
};

export const SECRETS = {
  token: Buffer.from("with a final newline\n"),
  binary: Buffer.from([0, 255, 10, 13, 0]),
  large: randomBytes(500 * 1024 - 1),
};

export function logIn(swarm: DockerSwarm): Promise<string> {
  return swarm.docker("login", "-u", "shop", "-p", "secret", swarm.registry);
}

/** The third manager is drained, and the last host is a worker with the database. */
export async function openShop(lab: BareHosts, swarm: DockerSwarm): Promise<void> {
  const [first, , drained, worker] = swarm.hosts;
  if (!first || !drained || !worker) throw new Error("the shop needs four hosts");
  await loadImages(lab, swarm, worker);
  await swarm.docker("node", "update", "--availability", "drain", drained.name);
  await swarm.docker("node", "update", "--label-add", "disk=ssd", worker.name);
  await swarm.docker("network", "create", "-d", "overlay", "--attachable", "front");
  await swarm.docker("network", "create", "-d", "overlay", "--opt", "encrypted", "vault");
  for (const [name, value] of Object.entries({ ...SECRETS, page: "a config\n" })) {
    await writeFile(join(lab.dir, name), value);
    await upload(first, join(lab.dir, name), name);
  }
  for (const name of ["binary", "large"])
    await swarm.docker("secret", "create", name, `/srv/${name}`);
  const nodeId = (await swarm.docker("node", "inspect", "-f", "{{.ID}}", worker.name)).trim();
  await writeFile(join(lab.dir, "stack.yaml"), stackFile(swarm.registry, nodeId));
  await upload(first, join(lab.dir, "stack.yaml"), "stack.yaml");
  await swarm.docker(...DEPLOY);
  const create = ["service", "create", "-d", "--no-resolve-image"];
  const srv = ["--mount", "type=bind,source=/srv,target=/srv"];
  const job = ["--name", "migrate", "--mode", "replicated-job", ...srv];
  await swarm.docker(...create, ...job, "busybox", "sh", "-c", "echo ran >>/srv/migrate");
  const socket = ["--mount", "type=bind,source=/var/run/docker.sock,target=/var/run/docker.sock"];
  // Swarm mode does not start it again after a drain. Neither would it survive a reboot of the first host.
  const agent = ["--name", "agent", "--mode", "global", "--restart-condition", "none"];
  const place = ["--constraint", `node.hostname!=${first.name}`, "--network", "host"];
  await swarm.docker(...create, ...agent, ...place, ...socket, "swarmd/app:1");
  await swarm.untilReplicas(SHOP_REPLICAS);
  await swarm.docker("logout", swarm.registry);
  const standalone = [
    "--name",
    "tool",
    "--network",
    "front",
    "--network-alias",
    "helper",
    "-v",
    "/kept",
  ];
  await swarm.docker("run", "-d", "--restart", "always", ...standalone, "swarmd/web:1");
  await swarm.docker("exec", "tool", "sh", "-c", "echo layer >/own; echo volume >/kept/own");
}

/** The worker gets the private image only by its digest. */
async function loadImages(
  lab: BareHosts,
  swarm: DockerSwarm,
  withDatabase: BareHost,
): Promise<void> {
  const [first] = swarm.managers;
  await writeImages(join(lab.dir, "images.tar"));
  for (const host of swarm.hosts) {
    await host.exec([
      "docker",
      "load",
      "-q",
      "-i",
      await upload(host, join(lab.dir, "images.tar"), "images.tar"),
    ]);
  }
  const programs = [
    [withDatabase, "postgres", "shop/db:1"],
    [first, "registry", "registry"],
  ] as const;
  for (const [host, program, name] of programs) {
    const archive = await upload(host, await prepareProgram(program), "program.tar");
    for (const args of importCommands(program, archive, name))
      await host.exec(["docker", ...args], WAIT);
  }
  await first.sh(`echo '${HTPASSWD}' >/srv/htpasswd`);
  const auth = ["REGISTRY_AUTH_HTPASSWD_REALM=shop", "REGISTRY_AUTH_HTPASSWD_PATH=/srv/htpasswd"];
  const settings = [...auth.flatMap(one => ["-e", one]), "-v", "/srv:/srv", "--network", "host"];
  await swarm.docker(
    "run",
    "-d",
    "--name",
    "registry",
    "--restart",
    "always",
    ...settings,
    "registry",
  );
  await eventually(() => logIn(swarm), { what: "the registry answers", ...WAIT });
  await swarm.docker("tag", "swarmd/web:2", `${swarm.registry}/web:1`);
  await swarm.docker("push", `${swarm.registry}/web:1`);
}
