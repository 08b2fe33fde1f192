import { type Contents, STORES, type Visit } from "../../chaos/project/core/history.ts";
import type { Container } from "./engine.ts";
import type { Machine } from "./machine.ts";
import type { Scene } from "./scene.ts";
import { volumeOf } from "./shop.ts";

type Target = Visit["target"];

const TARGETS = ["page", ...STORES] as const;
const TASKS = {
  page: /^shop_web\./,
  postgres: /^shop_(db|database)\./,
  sqlite: /^shop_notes\./,
  uploads: /^shop_notes\./,
};
const EVERY_MS = 500;

/** The machine that runs the task, if `from` reaches it. */
function machineOf({ machines }: Scene, from: Machine, taskId = ""): Machine | undefined {
  return machines.find(one => one.engine.running.has(taskId) && from.reaches(one));
}

/** Where this machine sends new connections: for each backend its container, if that accepts them. */
function serversOf(
  scene: Scene,
  from: Machine,
  target: Target,
): readonly (Container | undefined)[] {
  const servers = from.routes.backendsOf(TASKS[target]).map(({ taskId }) => {
    const container = machineOf(scene, from, taskId)?.engine.running.get(taskId);
    const listens =
      container && !container.isKilled && container.listensAtMs <= scene.clock.nowMs();
    return listens ? container : undefined;
  });
  return servers.length === 0 ? [undefined] : servers;
}

/** The container that accepts a new connection to this machine, if any does. */
export function serverOf(scene: Scene, from: Machine, target: Target): Container | undefined {
  return scene.chance.pick(serversOf(scene, from, target).map(server => ({ server }))).server;
}

/** They come to each machine in turn. Those who write keep their connection for as long as it works. */
export class Visitors {
  readonly #scene: Scene;
  readonly #visits: Visit[] = [];
  readonly #connections = new Map<string, Container | undefined>();
  #records = 0;

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  get visits(): readonly Visit[] {
    return this.#visits.toSorted((a, b) => a.startMs - b.startMs);
  }

  complaints(): readonly string[] {
    return this.#scene.machines.flatMap(from =>
      TARGETS.filter(target => serversOf(this.#scene, from, target).includes(undefined)).map(
        target => `${target} fails at ${from.name}`,
      ),
    );
  }

  read(): Contents {
    const from = this.#scene.chance.pick(this.#scene.machines);
    return Object.fromEntries(
      STORES.map(store => [
        store,
        serverOf(this.#scene, from, store)?.mounts.get(volumeOf(store))?.records.slice(),
      ]),
    );
  }

  async run(): Promise<never> {
    for (;;) {
      for (const from of this.#scene.machines) {
        for (const target of TARGETS) this.#visit(from, target);
        await this.#scene.sleep(EVERY_MS);
      }
    }
  }

  #visit(from: Machine, target: Target): void {
    const scene = this.#scene;
    const [record, startMs, visitor] = [++this.#records, scene.clock.nowMs(), from.name + target];
    const kept = this.#connections.get(visitor);
    const server =
      kept?.endMs === null && machineOf(scene, from, kept.id)
        ? kept
        : serverOf(scene, from, target);
    if (target !== "page") this.#connections.set(visitor, server);
    const serve = (): string => {
      const volumes = machineOf(scene, from, server?.id)?.volumes;
      if (server?.endMs !== null || volumes === undefined) return `no answer at ${from.name}`;
      if (target === "page") return "";
      const folder = server.mounts.get(volumeOf(target));
      if (folder === undefined || volumes.isFull) return `${server.host} cannot write`;
      volumes.append(folder, record);
      return "";
    };
    const answer = (): void => {
      this.#visits.push({
        target,
        record,
        startMs,
        endMs: scene.clock.nowMs(),
        error: serve(),
        server: server?.id ?? "",
      });
    };
    if (server?.waiting) server.waiting.push(answer);
    else answer();
  }
}
