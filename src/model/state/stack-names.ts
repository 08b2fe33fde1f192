import type { Labels } from "../api/service-spec.ts";

/** `docker stack deploy` gives this label to all objects of a stack. Its value is the stack's name. */
export const STACK_LABEL = "com.docker.stack.namespace";

/** The name of the stack to which an object belongs. Empty if it belongs to none. */
export function stackOf(labels: Labels | undefined): string {
  return labels?.[STACK_LABEL] ?? "";
}

/** The name in the cluster for an object of a stack. `name` is its name in the stack's file. */
export function scoped(stack: string, name: string): string {
  return `${stack}_${name}`;
}

/** The name in the stack's file for an object of a stack. `name` is its name in the cluster. */
export function unscoped(stack: string, name: string): string {
  const prefix = scoped(stack, "");
  return name.startsWith(prefix) ? name.slice(prefix.length) : name;
}
