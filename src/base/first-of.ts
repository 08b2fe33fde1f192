interface Race {
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

/** The undecided races in which a pending promise takes part. */
const RACES = new WeakMap<Promise<unknown>, Set<Race>>();

/**
 * Like `Promise.race`, but without its leak. `Promise.race` leaves 300 bytes and the result in each
 * losing promise until that settles, because a reaction cannot be removed. Here a promise gets only one
 * reaction, however often it loses.
 */
export function firstOf<const T extends readonly Promise<unknown>[]>(
  promises: T,
): Promise<Awaited<T[number]>> {
  return new Promise((resolve, reject) => {
    const entered = promises.map(racesOf);
    const leave = (): void => {
      for (const races of entered) races.delete(race);
    };
    const race: Race = {
      resolve: (value: Awaited<T[number]>) => {
        leave();
        resolve(value);
      },
      reject: error => {
        leave();
        reject(error);
      },
    };
    for (const races of entered) races.add(race);
  });
}

/** The races in which the promise takes part. The first call adds the one reaction that settles them all. */
function racesOf(promise: Promise<unknown>): Set<Race> {
  return RACES.getOrInsertComputed(promise, () => {
    const races = new Set<Race>();
    const decide = (how: keyof Race) => (outcome: unknown) => {
      RACES.delete(promise);
      for (const race of races) race[how](outcome);
    };
    promise.then(decide("resolve"), decide("reject"));
    return races;
  });
}
