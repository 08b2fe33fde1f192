import { statSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { overlap, type Span } from "./core/history.ts";
import type { World } from "./world.ts";

/** How long a backup of the project may hold its lock. */
const BACKUP_MS = 30_000;

/** While the project runs. */
const OF_WORK = `
docker volume ls -q | sed -n 's/^swarmd-stage-/volume &/p'
docker volume ls -q | sed -n 's/^shop-test_/volume &/p'
docker ps -a --filter name=shop-test_ --format 'container {{.Names}}'
docker ps --filter status=paused --format 'paused container {{.Names}}'
ps -C rsync,restic,tar -o args= | sed 's/^/process /'`;

/** After `compose down`. */
const OF_PROJECT = `
docker ps --filter name=shop_ --format 'container {{.Names}}'
docker network ls --filter name=shop_ --format 'network {{.Name}}'
ip -o link | awk -F '[:@] *' '$2 ~ /^veth/ { print "device " $2 }'`;

async function onHosts({ hosts }: World, script: string): Promise<readonly string[]> {
  const lists = hosts.map(async host => {
    const lines = (await host.exec(["sh", "-ec", script])).split("\n").filter(Boolean);
    return lines.map(line => `${line} on ${host.name}`);
  });
  return (await Promise.all(lists)).flat();
}

/**
 * A backup that dies cannot remove its lock. That lock stops no other backup, and restic accepts it as stale
 * only after 30 minutes. So those from around the `deaths` do not count.
 */
export async function leftoversOfWork(
  world: World,
  bucketDir: string,
  deaths: readonly Span[],
): Promise<readonly string[]> {
  const locks = (await readdir(bucketDir, { recursive: true })).filter(path => {
    const stat =
      path.includes("/locks/") && statSync(join(bucketDir, path), { throwIfNoEntry: false });
    return (
      stat &&
      !deaths.some(span =>
        overlap(span, { startMs: stat.mtimeMs, endMs: stat.mtimeMs + BACKUP_MS }),
      )
    );
  });
  return [...(await onHosts(world, OF_WORK)), ...locks.map(path => `lock ${path}`)];
}

export function leftoversOfProject(world: World): Promise<readonly string[]> {
  return onHosts(world, OF_PROJECT);
}
