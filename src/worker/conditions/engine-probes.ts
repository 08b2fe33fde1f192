import type { DockerEngine } from "../../engine/docker-engine.ts";
import type { EngineInfo } from "../docker/engine-info.ts";
import type { Probe } from "./monitor.ts";

/** dockerd lists containers from its memory, without containerd. */
export function engineProbe(engine: DockerEngine): Probe {
  return {
    run: async signal => void (await engine.docker(signal).listContainers({ limit: 1 })),
    hanging: () => "it does not list its containers",
  };
}

/** dockerd asks containerd for its version when it describes itself, which the node needs anyway. */
export function containerdProbe(info: EngineInfo): Probe {
  return {
    run: async () => {
      const { ContainerdCommit } = await info.renew();
      if (ContainerdCommit?.ID === "N/A") throw new Error("Docker Engine cannot reach it");
    },
  };
}
