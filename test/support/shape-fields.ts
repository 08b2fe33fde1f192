import type { Shape } from "../../src/model/api/shape.ts";
import { fieldsOf } from "../../src/model/api/untrusted.ts";

export type Json = Readonly<Record<string, unknown>>;

/** A field without fields of its own. In its path, lists of objects end with []. */
export interface Leaf {
  readonly path: string;
  readonly shape: Shape;
}

export function leavesOf(shape: Shape, path = ""): readonly Leaf[] {
  if (shape.kind === "list" && shape.item.kind === "struct")
    return leavesOf(shape.item, `${path}[]`);
  if (shape.kind !== "struct" || shape.fields.size === 0) return [{ path, shape }];
  return [...shape.fields.values()].flatMap(field =>
    leavesOf(field.shape, path === "" ? field.name : `${path}.${field.name}`),
  );
}

/** Values of this type that are not empty: each word of an enumeration, else one. */
export function samplesOf(shape: Shape): readonly unknown[] {
  switch (shape.kind) {
    case "string":
      return shape.values ?? ["sample"];
    case "bool":
      return [true];
    case "float":
      return [0.25];
    case "integer":
      return [/Duration|int64/.test(shape.go) ? 7_000_000 : 7];
    case "bytes":
      return ["e30="];
    case "map":
      return [{ sample: "value", empty: "" }];
    case "list":
      return [samplesOf(shape.item)];
    case "struct":
      return [{}];
  }
}

/**
 * An object with only this field, and with what each object on the way needs. `needs` has those fields
 * by the object's path, and by the path of a field that needs others beside it.
 */
export function objectWith(path: string, value: unknown, needs: (path: string) => Json): Json {
  const names = path.split(".");
  const build = (depth: number): Json => {
    const name = names[depth] ?? "";
    const inner = depth === names.length - 1 ? value : build(depth + 1);
    const own = name.endsWith("[]") ? { [name.slice(0, -2)]: [inner] } : { [name]: inner };
    const [parent, child] = [depth, depth + 1].map(end => names.slice(0, end).join("."));
    return { ...needs(parent ?? ""), ...needs(`beside ${child}`), ...own };
  };
  return build(0);
}

/** In lists of objects, the first one counts. */
export function valueAt(object: unknown, path: string): unknown {
  return path.split(".").reduce((outer, name) => {
    const inner = fieldsOf(outer)[name.replace("[]", "")];
    return name.endsWith("[]") && Array.isArray(inner) ? inner[0] : inner;
  }, object);
}
