import { Semaphore } from "../base/semaphore.ts";
import type { StepKind } from "./core/task-machine.ts";

/** Limits of steps that run at the same time, by kind. */
export type StepSlots = Readonly<Record<StepKind, Semaphore>>;

/** More starts at the same time would only slow each other down on a small machine. */
export const START_SLOTS = 8;
const INSPECT_SLOTS = 16;
/** Most pulls only find that the image is current. The Engine itself limits downloads. */
const PULL_SLOTS = 64;
/** A stop mostly waits for the process. */
const STOP_SLOTS = 128;
const REMOVE_SLOTS = 8;

/**
 * The slots for companions. They are separate, because a main task keeps its slot while it waits
 * for the end of its companions.
 */
export function slotsOfCompanions(slots: StepSlots): StepSlots {
  const stopping = new Semaphore({ slots: STOP_SLOTS });
  return { ...slots, stop: stopping, kill: stopping };
}

export function newStepSlots(startSlots: number): StepSlots {
  const starting = new Semaphore({ slots: startSlots });
  const stopping = new Semaphore({ slots: STOP_SLOTS });
  return {
    inspect: new Semaphore({ slots: INSPECT_SLOTS }),
    pull: new Semaphore({ slots: PULL_SLOTS }),
    create: starting,
    start: starting,
    restart: starting,
    stop: stopping,
    kill: stopping,
    remove: new Semaphore({ slots: REMOVE_SLOTS }),
  };
}
