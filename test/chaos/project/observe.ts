import type { ApiNode, ApiService } from "../../../cli/types.ts";
import { isOpen } from "../../../cli/volume/moves.ts";
import { needsAttention, type Problem } from "../../../src/model/answers/problem.ts";
import type { MoveView, VolumeView } from "../../../src/model/answers/slot-views.ts";
import type { StackStatus } from "../../../src/model/answers/stack-views.ts";
import { clusterFault, type NodeView } from "../../lab/cluster.ts";
import { eventually } from "../../support/eventually.ts";
import { DATABASES, MOUNTS } from "./checkout.ts";
import type { Facts } from "./core/history.ts";
import { askSite } from "./site.ts";
import { storeOf, type World } from "./world.ts";

export const ABSENT = "absent";

async function serviceFacts(world: World): Promise<Facts> {
  const services = await world.get<ApiService[]>("/services");
  const spec = (name: string) => services.find(({ Spec }) => Spec.Name === `shop_${name}`)?.Spec;
  const notes = JSON.stringify(spec("notes") ?? {});
  return {
    version: spec("web")?.Labels?.["version"] ?? ABSENT,
    replicas: String(spec("web")?.Mode?.Replicated?.Replicas ?? ABSENT),
    database: DATABASES.filter(spec).join(" and ") || ABSENT,
    cache:
      spec("notes")?.TaskTemplate?.ContainerSpec?.Mounts?.find(({ Target }) => Target === "/cache")
        ?.Type ?? ABSENT,
    mount: MOUNTS.find(mount => notes.includes(`"${mount.split(":")[1]}`)) ?? ABSENT,
  };
}

async function pageFacts(world: World): Promise<Facts> {
  const [served = "", token = ""] = await askSite(world.sound[0], "page");
  return { served, token };
}

async function fileFacts(world: World): Promise<Facts> {
  return { settings: (await askSite(world.sound[0], "sqlite", "settings")).join(" ") };
}

async function nodeFacts(world: World): Promise<Facts> {
  const nodes = await world.get<ApiNode[]>("/nodes");
  return Object.fromEntries(
    nodes.map(node => [node.Description?.Hostname, node.Spec.Availability]),
  );
}

export async function homeFacts(world: World): Promise<Facts> {
  const volumes = await world.get<VolumeView[]>("/swarmd/v1/volumes");
  const homes = volumes.filter(({ name, state }) => state === "in use" && storeOf(name));
  return Object.fromEntries(
    homes.map(({ name, hostname }) => [`home of ${storeOf(name)}`, hostname]),
  );
}

/** During a fault, some questions have no answer. The rules conclude nothing from that. */
export async function factsOf(world: World, ...more: readonly Promise<Facts>[]): Promise<Facts> {
  const questions = [serviceFacts, pageFacts, fileFacts, nodeFacts, homeFacts].map(ask =>
    ask(world),
  );
  const answers = await Promise.allSettled([...questions, ...more]);
  return Object.assign({}, ...answers.map(one => (one.status === "fulfilled" ? one.value : {})));
}

/** Two versions serve while an update is paused, so the answer of one task is not a fact. */
export async function factsAtRest(world: World): Promise<Facts> {
  const services = await eventually(() => world.get<ApiService[]>("/services"), {
    what: "the services",
  });
  const web = services.find(({ Spec }) => Spec.Name === "shop_web");
  const facts = await factsOf(world);
  if (!web?.UpdateStatus?.State?.endsWith("paused")) return facts;
  const { served: _served, token: _token, ...others } = facts;
  return others;
}

export async function problemsOf(world: World): Promise<readonly Problem[]> {
  return (await world.get<Problem[]>("/swarmd/v1/problems")).filter(needsAttention);
}

export function blamedIn(problems: readonly Problem[]): readonly string[] {
  const ofHosts = problems.filter(({ link }) => link.startsWith("#/hosts/"));
  return ofHosts.flatMap(({ text }) => /\b[mw]\d\b/.exec(text)?.[0] ?? []);
}

/** Throws what is still under way. */
export async function checkAtRest(world: World): Promise<true> {
  const hosts = clusterFault(await world.get<NodeView[]>("/nodes"), world.hosts);
  if (hosts !== null) throw new Error(hosts);
  const move = (await world.get<MoveView[]>("/swarmd/v1/moves")).find(isOpen);
  if (move !== undefined) throw new Error(`a move is ${move.phase}: ${move.message}`);
  const { release } = await world.get<StackStatus>("/swarmd/v1/stacks/shop");
  if (release?.state === "deploying") throw new Error(`release ${release.number} is deploying`);
  for (const { Spec, UpdateStatus } of await world.get<ApiService[]>("/services")) {
    if (/^(updating|rollback_started)$/.test(UpdateStatus?.State ?? ""))
      throw new Error(`${Spec.Name} is updating`);
  }
  return true;
}
