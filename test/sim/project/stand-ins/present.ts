import type { Machine } from "../machine.ts";
import type { Scene } from "../scene.ts";

/** Stand-ins are modules, so they find the running simulation here. */
let current: Scene | null = null;

export function enter(scene: Scene): void {
  current = scene;
}

export function present(): Scene {
  if (current === null) throw new Error("no simulation runs");
  return current;
}

/** Each path begins with the name of its machine. */
export function machineOf(path: string): Machine {
  const machine = present().machines.find(({ name }) => path.startsWith(`/${name}/`));
  if (machine === undefined) throw new Error(`no machine has ${path}`);
  return machine;
}
