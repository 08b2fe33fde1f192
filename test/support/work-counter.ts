/**
 * Counts work without a clock: the entries that built-in functions of arrays, maps, sets and objects
 * visit, and the characters of JSON. Iterating over a collection counts all its entries. A loop over
 * indexes that calls none of these functions is not counted.
 */

type Method = (this: unknown, ...args: unknown[]) => unknown;
type Cost = (self: unknown, args: readonly unknown[], result: unknown) => number;

/** Reading or writing this many characters takes about as long as visiting an entry. */
const CHARACTERS_PER_STEP = 16;

let steps = 0;

function sizeOf(value: unknown): number {
  if (Array.isArray(value)) return value.length;
  if (value instanceof Map || value instanceof Set) return value.size;
  return typeof value === "string" ? value.length / CHARACTERS_PER_STEP : 0;
}

const one: Cost = () => 1;
const ofSelf: Cost = self => 1 + sizeOf(self);
const ofResult: Cost = (_self, _args, result) => 1 + sizeOf(result);
const ofArgument: Cost = (_self, args) => 1 + sizeOf(args[0]);

function costing(cost: Cost): (method: Method) => Method {
  return method =>
    function (...args) {
      const result = method.apply(this, args);
      steps += cost(this, args, result);
      return result;
    };
}

/** For searches, which end at the first match. */
function countingTests(method: Method): Method {
  return function (test) {
    return method.call(this, (item: unknown, i: number, all: unknown) => {
      steps += 1;
      return (test as Method)(item, i, all);
    });
  };
}

const ITERATORS = [Symbol.iterator, "keys", "values", "entries", "forEach"];
const WHOLE_ARRAY = ["includes", "indexOf", "map", "filter", "reduce", "join", "sort", "toSorted"];

const COUNTED: readonly (readonly [object, readonly PropertyKey[], (method: Method) => Method])[] =
  [
    [Array.prototype, [...ITERATORS, ...WHOLE_ARRAY, "flatMap"], costing(ofSelf)],
    [Array.prototype, ["slice", "concat", "flat"], costing(ofResult)],
    [Array.prototype, ["some", "every", "find", "findIndex", "findLast"], countingTests],
    [Map.prototype, ITERATORS, costing(ofSelf)],
    [Set.prototype, ITERATORS, costing(ofSelf)],
    [Map.prototype, ["get", "has", "getOrInsertComputed"], costing(one)],
    [Set.prototype, ["has"], costing(one)],
    [Object, ["keys", "values", "entries"], costing(ofResult)],
    [String.prototype, ["split"], costing(ofResult)],
    [JSON, ["stringify"], costing(ofResult)],
    [JSON, ["parse"], costing(ofArgument)],
  ];

/** The steps that have been counted. */
export function stepsSoFar(): number {
  return steps;
}

/** Counts from now on, until the returned function is called. The process stays slower afterwards. */
export function countSteps(): () => void {
  const originals = COUNTED.flatMap(([owner, keys, wrap]) =>
    keys.map(key => ({ owner, key, wrap, method: Reflect.get(owner, key) as Method })),
  );
  for (const { owner, key, wrap, method } of originals) Reflect.set(owner, key, wrap(method));
  return () => {
    for (const { owner, key, method } of originals) Reflect.set(owner, key, method);
  };
}
