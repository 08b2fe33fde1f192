import { SwarmError } from "../../base/errors.ts";

/** The driver and options of a volume, requested by a mount or reported by the Engine. */
export interface VolumeDriver {
  readonly name: string;
  readonly options: Readonly<Record<string, string>>;
}

/**
 * Explains how an existing volume differs from the mount's options. Null if it does not. Options
 * apply to new volumes only, and the Engine uses an existing one silently. So the task may see
 * other data than the user expects.
 */
export function volumeNote(
  volume: string,
  asked: VolumeDriver,
  found: VolumeDriver,
): string | null {
  const isOtherDriver = asked.name !== "" && asked.name !== found.name;
  const hasOptions = Object.keys(asked.options).length > 0;
  const names = new Set([...Object.keys(asked.options), ...Object.keys(found.options)]);
  const differing = [...names].filter(name => asked.options[name] !== found.options[name]).sort();
  const others = [
    ...(isOtherDriver ? [`driver ${found.name}`] : []),
    // List only the option names, because the values can contain a password.
    ...(hasOptions && differing.length > 0 ? [`other values of ${differing.join(", ")}`] : []),
  ];
  if (others.length === 0) return null;
  return (
    `volume ${volume} was made before with other options and keeps them (${others.join("; ")}): ` +
    "give the volume another name, or remove it from this node first"
  );
}

/** The note for a replica whose volume was removed by somebody. */
export function goneNote(volume: string): string {
  return `volume ${volume} was removed from this node: the replica starts with a new, empty one`;
}

/** The error for a task that must not start without the data of a volume that is not on its node. */
export function volumeMissing(volume: string): SwarmError {
  return new SwarmError(
    "failed_precondition",
    `kept volume ${volume} is missing on this node: bring it back, or start without its data by ` +
      "swarmd service release",
  );
}
