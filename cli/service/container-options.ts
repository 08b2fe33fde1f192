import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import {
  containerOption,
  optionLabel,
  optionTexts,
} from "../../src/model/service/options/container-options.ts";
import type { CliContext } from "../context.ts";
import type { Draft } from "./fields.ts";
import { usage } from "./parse.ts";

/**
 * Flags of `docker run` that the API of services has no field for. The service stores them as
 * labels (src/model/service/options/container-options.ts).
 */

/** Sets the option, or removes it if the value is empty. */
export function setOption(draft: Draft, value: string, name: string): void {
  const { [optionLabel(name)]: _old, ...labels } = draft.Labels ?? {};
  if (value !== "") {
    const option = containerOption(name);
    if (option?.read(value) === null) throw usage(name, value, `it must be ${option.allowed}`);
    draft.Labels = { ...labels, [optionLabel(name)]: value };
  } else if (draft.Labels !== undefined) draft.Labels = labels;
}

/** Flags with one value: name, placeholder, help, and the function that stores the value. */
export const OPTION_FLAGS = [
  ["gpus", "request", "GPUs for each container: all, a number, or device=ID", setOption],
  ["shm-size", "bytes", "size of /dev/shm (default 64m)", setOption],
  ["ipc", "mode", "IPC mode: none, private, shareable or host", setOption],
  ["pid", "mode", "PID namespace: host", setOption],
  ["cgroup-parent", "cgroup", "parent cgroup of the containers", setOption],
  ["runtime", "name", "runtime that runs the containers", setOption],
] as const;

/** Repeatable flags, each with the separator of its values in the label. */
const SEPARATORS = { device: ",", tmpfs: ";", "security-opt": ";" } as const;
export type OptionList = keyof typeof SEPARATORS;
export const OPTION_LISTS = Object.keys(SEPARATORS) as readonly OptionList[];

/**
 * Returns the path of a device or mount, and any other value unchanged. A new value replaces the
 * old one with the same key.
 */
function keyOf(value: string): string {
  return value.startsWith("/") ? (value.split(":")[0] ?? value) : value;
}

/** Removes values and adds others. An added value replaces those with its key. */
export function changeOptionList(
  draft: Draft,
  name: OptionList,
  added: readonly string[],
  removed: readonly string[],
): void {
  if (added.length + removed.length === 0) return;
  const separator = SEPARATORS[name];
  const gone = new Set([...removed, ...added].map(keyOf));
  const present = draft.Labels?.[optionLabel(name)]?.split(separator) ?? [];
  const kept = present.filter(value => !gone.has(keyOf(value)));
  setOption(draft, [...kept, ...added].join(separator), name);
}

/** Prints which of these options the containers of a service have, if any. */
export function tellContainerOptions(context: CliContext, { Name, Labels }: ServiceSpec): void {
  const options = optionTexts(Labels);
  if (options.length > 0) context.warn(`${Name ?? "containers"}: ${options.join(", ")}`);
}
