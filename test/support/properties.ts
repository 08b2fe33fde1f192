import * as fc from "fast-check";

/**
 * Property tests get the same inputs in every run, so that one commit gives one result. The search
 * before a release sets another first seed, and a number of seeds (docs/testing.md).
 */
const FIRST_SEED = positiveInteger("SWARMD_SEED");
const SEED_COUNT = positiveInteger("SWARMD_SEEDS");

export type ValueOf<A> = A extends fc.Arbitrary<infer T> ? T : never;

type Options<T> = Omit<fc.Parameters<T>, "seed">;

/** Like `fc.assert`. The error names the seed and the smallest input that fails. */
export async function assertProperty<T>(
  property: fc.Property<T>,
  options: Options<T> = {},
): Promise<void> {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEED_COUNT; seed += 1) {
    // The test runner ends a file that is silent for minutes.
    if (SEED_COUNT > 1) process.stderr.write(`# seed ${seed}\n`);
    await fc.assert(property, { ...options, seed });
  }
}

function positiveInteger(variable: string): number {
  const text = process.env[variable] ?? "1";
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new Error(`${variable} must be a positive integer of at most 9 digits, not "${text}"`);
}
