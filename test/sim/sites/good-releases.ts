import { type Rng, randomFloat, randomInt } from "../../../src/base/rng.ts";
import { NO_ANSWER } from "../../../src/model/state/site-check.ts";
import type { ServiceForm } from "../../support/project-cluster.ts";
import { HOSTS, type Program, SiteWorld } from "./world.ts";

export const RELEASES_OF_SEED = 10;
/** After its end, a release is watched for blame this long. */
const AFTERMATH_S = 90;

/** Programs that work after a while, as those with a proxy in front or a cache to fill do. */
function slowStart(rng: Rng): Program {
  const [status, mostS] = pickOne<readonly [number, number]>(rng, [
    [200, 1],
    [NO_ANSWER, 90],
    [502, 90],
    [503, 90],
    [500, 30],
  ] as const);
  const readyMs = randomInt(rng, mostS) * 1_000;
  return ({ ageMs }) => (ageMs < readyMs ? status : 200);
}

function pickOne<T>(rng: Rng, items: readonly [T, ...T[]]): T {
  return items[randomInt(rng, items.length)] ?? items[0];
}

/** What happens in each second of one release. Returns it with its description. */
function troubles(
  world: SiteWorld,
  visitsPerS: number,
): { readonly text: string; readonly each: () => void } {
  const { rng } = world;
  const maybeAt = (): number => (randomInt(rng, 3) === 0 ? randomInt(rng, 60) : Infinity);
  const at = { scan: maybeAt(), client: maybeAt(), loss: maybeAt(), election: maybeAt() };
  const [host, awayS] = [pickOne(rng, HOSTS), 5 + randomInt(rng, 90)];
  const scanner = `scanner ${rng.uint32()}`;
  let second = 0;
  const each = (): void => {
    for (let left = visitsPerS; left > randomFloat(rng); left -= 1)
      world.visit(`visitor ${randomInt(rng, 50)}`, "/");
    if (second >= at.scan && second < at.scan + 40)
      for (const status of [404, 404, 404, 500])
        world.visit(scanner, `/${rng.uint32()}.php`, status);
    if (second >= at.client) world.visit("broken client", "/hook", 500);
    if (second === at.loss) world.lose(host);
    if (second === at.loss + awayS) world.regain(host);
    if (second === at.election) world.elect();
    second += 1;
  };
  return { text: JSON.stringify({ ...at, host, awayS, visitsPerS }), each };
}

/**
 * Makes releases that work, amid troubles that are not theirs. Returns those that fail, are blamed,
 * or leave an old task behind.
 */
export async function wrongVerdicts(seed: number): Promise<readonly string[]> {
  const world = await SiteWorld.start(seed);
  const { rng } = world;
  const visitsPerS = pickOne(rng, [0, 0.3, 3]);
  const protocol = pickOne(rng, [null, "http", "fastcgi"] as const);
  const replicas = pickOne(rng, [1, 3]);
  if (protocol) world.protocol = protocol;
  const backend = (n: number) => (protocol ? { image: `api:${n}`, replicas } : undefined);
  await world.deploy({ image: "app:0" }, "db:1", backend(0));
  await world.run(30);
  const wrong: string[] = [];
  for (let n = 1; n <= RELEASES_OF_SEED; n += 1) {
    const { text, each } = troubles(world, visitsPerS);
    world.visitors = each;
    world.programs.set(`app:${n}`, slowStart(rng));
    const form = pickOne<ServiceForm>(rng, [
      {},
      { startsFirst: true },
      { startsFirst: true, labels: { "swarmd.update.canary": "60s" } },
    ]);
    // The tasks of a backend warm up together, as with a shared cache or a migration that is yet to run.
    const [warmUp, beganAtMs] = [slowStart(rng), world.clock.nowMs()];
    world.programs.set(`api:${n}`, request =>
      warmUp({ ...request, ageMs: world.clock.nowMs() - beganAtMs }),
    );
    // In every other release, a site with a backend stays as it is.
    const image = `app:${protocol ? n - (n % 2) : n}`;
    await world.deploy({ ...form, image }, `db:${Math.floor(n / 4)}`, backend(n));
    await world.finish();
    let verdict = (world.release?.failure ?? world.release?.sites?.blame)?.reason;
    for (let s = 0; s < AFTERMATH_S; s += 10) {
      await world.run(10);
      verdict ??= (await world.problems()).find(({ command }) =>
        command.includes("rollback"),
      )?.text;
    }
    const strays = [
      ...world.imagesOf("web").running.filter(other => other !== image),
      ...world.imagesOf("api").running.filter(other => other !== `api:${n}`),
    ];
    if (strays.length > 0) verdict ??= `${strays.join()} still runs`;
    if (verdict)
      wrong.push(`seed ${seed}, release ${n + 1}: ${verdict} ${text} ${JSON.stringify(form)}`);
    for (const host of HOSTS) world.regain(host);
  }
  return wrong;
}
