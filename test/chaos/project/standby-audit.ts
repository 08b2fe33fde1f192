import { poolPathsOf } from "../../../src/engine/pool-links.ts";
import type { Problem } from "../../../src/model/answers/problem.ts";
import type { StandbyView, VolumeView } from "../../../src/model/answers/slot-views.ts";
import type { LabHost } from "../../lab/lab.ts";
import { eventually } from "../../support/eventually.ts";
import type { Audit } from "./core/history.ts";
import type { World } from "./world.ts";

/** Looks at both hosts of the database's standby, with other programs than swarmd's own comparison. */

/** Prints each round with the sum of its files. One that is removed meanwhile is left out. */
const SUMS = `for round in "$1"/rounds-*/*/; do
  [ -d "$round" ] && [ ! -w "$round" ] || continue
  sum=$(tar -C "$round" --sort=name --numeric-owner --mtime=@0 --hard-dereference -cf - $(ls "$round") | md5sum)
  [ -d "$round" ] && echo "$(basename "$round") $sum"
done 2>/dev/null; true`;

export async function standbyOf(
  world: World,
): Promise<{ readonly home: string; readonly standby: StandbyView } | undefined> {
  const volumes = await world.get<VolumeView[]>("/swarmd/v1/volumes");
  const { hostname: home = "", standby } = volumes.find(one => one.standby) ?? {};
  return standby && { home, standby };
}

export async function isPromised(world: World): Promise<boolean> {
  const problems = await world.get<Problem[]>("/swarmd/v1/problems");
  return problems.some(({ text }) => text.endsWith(" fails over by itself"));
}

async function sumsOn(host: LabHost): Promise<ReadonlyMap<string, string>> {
  const output = await host.exec(["sh", "-c", SUMS, "sh", poolPathsOf(host.paths.docker).mount]);
  return new Map([...output.matchAll(/^(\w+) (\w+)/gm)].map(([, id = "", sum = ""]) => [id, sum]));
}

/** Null unless swarmd says that the copy is verified. Call it at rest. */
export function audit(world: World): Promise<Audit | null> {
  const look = async (): Promise<{ readonly found: Audit | null } | undefined> => {
    const { home = "", standby } = (await standbyOf(world)) ?? {};
    if (standby?.verifiedAtMs === undefined) return { found: null };
    const keeper = world.lab.host(standby.hostname);
    const wasPromised = await isPromised(world);
    const [images, originals, copies] = await Promise.all([
      keeper.docker(["image", "ls", "--format", "{{.Repository}}"]),
      sumsOn(world.lab.host(home)),
      sumsOn(keeper),
    ]);
    const [round] = [...originals.keys()].filter(id => copies.has(id));
    if (round === undefined) return undefined;
    const sums = { original: originals.get(round) ?? "", copy: copies.get(round) ?? "" };
    const hasImage = images.includes("postgres");
    world.say(`audit of the standby: ${wasPromised ? "" : "not "}promised, sum ${sums.copy}`);
    return { found: { atMs: Date.now(), isPromised: wasPromised, hasImage, ...sums } };
  };
  const patience = { what: "both hosts keep one round", timeoutMs: 180_000, everyMs: 1_000 };
  return eventually(look, patience).then(({ found }) => found);
}
