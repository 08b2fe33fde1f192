import { cp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Lab } from "../lab/lab.ts";
import { buildSwarmd } from "../support/build.ts";
import { EXAMPLE, prepareGuestbook, type Side, swarmdSide } from "../support/django.ts";

/** Makes docker compose publish the port of `front`, and gives these services fixed addresses. */
export async function writePeerOverride(
  { dir }: Side,
  front: string,
  fixed: readonly string[],
): Promise<void> {
  const addressed = fixed.map((name, i) => [
    name,
    { networks: { default: { ipv4_address: `172.30.0.${100 + i}` } } },
  ]);
  const services: Record<string, object> = Object.fromEntries(addressed);
  const override = {
    services: { ...services, [front]: { ...services[front], ports: ["80:80"] } },
    networks: { default: { ipam: { config: [{ subnet: "172.30.0.0/24" }] } } },
  };
  await writeFile(join(dir, "compose.override.yaml"), JSON.stringify(override));
}

export function sidesOf(lab: Lab): readonly [own: Side, peer: Side] {
  const laptop = lab.host("w1");
  return [
    swarmdSide(lab),
    {
      name: "docker compose",
      dir: join(lab.dir, "peer"),
      program: [process.env["DOCKER_COMPOSE"] ?? "docker-compose"],
      flags: ["-d", "--build", "--wait"],
      laptop,
      server: laptop,
    },
  ];
}

/** `memoryBytes` limits the server. */
export async function startLab(lab: Lab, managers: number, memoryBytes?: number): Promise<void> {
  await lab.down();
  await lab.up({ managers, workers: 1, swarmdBin: await buildSwarmd() });
  const [own, peer] = sidesOf(lab);
  if (memoryBytes !== undefined) await own.server.limitMemory(memoryBytes);
  await prepareGuestbook(lab);
  await cp(EXAMPLE, peer.dir, { recursive: true });
  // Without a fixed address, web often gets that of worker, and nginx keeps using the old one.
  await writePeerOverride(peer, "nginx", ["web"]);
}
