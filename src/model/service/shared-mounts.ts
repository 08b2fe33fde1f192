import type { Mount, ServiceSpec } from "../api/service-spec.ts";
import { cleanPath } from "../text/clean-path.ts";
import { hostPathOf, mayHaveData, overlap } from "./host-paths.ts";
import { readService } from "./read-service.ts";

/** Whether containers of one spec can write files that those of the other have mounted too. */
export function sharesWrittenMount(a: ServiceSpec, b: ServiceSpec): boolean {
  const others = readService(b).mounts;
  return readService(a).mounts.some(mount =>
    others.some(other => !(mount.ReadOnly && other.ReadOnly) && haveSameFiles(mount, other)),
  );
}

function haveSameFiles(a: Mount, b: Mount): boolean {
  const paths = [a, b].flatMap(mount => hostPathOf(mount) ?? []).map(cleanPath);
  const [first, second] = paths;
  if (first !== undefined && second !== undefined)
    return paths.every(mayHaveData) && overlap(first, second);
  return volumeOf(a) !== "" && volumeOf(a) === volumeOf(b);
}

/** Of a volume for each replica, that of the first. Empty for other mounts. */
function volumeOf({ Type = "volume", Source = "" }: Mount): string {
  return Type === "volume" ? Source.replace("{{.Task.Slot}}", "1") : "";
}
