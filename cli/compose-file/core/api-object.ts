/** An object of the Docker API, as the docker command line writes it. */
export type ApiObject = Readonly<Record<string, unknown>>;

function isOmitted(value: unknown): boolean {
  return (
    value === undefined ||
    value === "" ||
    value === 0 ||
    value === false ||
    (Array.isArray(value) && value.length === 0)
  );
}

/**
 * Leaves out the fields that Go's `omitempty` leaves out. An empty object stays. Undefined stands
 * for an absent value.
 */
export function omitEmpty(object: ApiObject): ApiObject {
  return Object.fromEntries(Object.entries(object).filter(([, value]) => !isOmitted(value)));
}

/** A field that stays even if its value is zero. */
export function told(name: string, value: unknown): ApiObject {
  return value === undefined ? {} : { [name]: value };
}

/** A field with a mapping. An empty mapping is left out. */
export function mapping<T>(
  map: Readonly<Record<string, T>> | undefined,
): Readonly<Record<string, T>> | undefined {
  return map === undefined || Object.keys(map).length === 0 ? undefined : map;
}
