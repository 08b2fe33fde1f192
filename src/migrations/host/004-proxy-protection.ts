import { protectFromOomKiller } from "../../system/files/oom-score.ts";
import type { HostStep } from "./step.ts";

/** A proxy inherits the daemon's OOM score, which was not lowered until 0.5. A reload keeps the score. */
export const proxyProtection: HostStep = {
  what: "protect the running reverse proxy from the OOM killer",
  async run(host) {
    for (const pid of await host.proxyPids()) protectFromOomKiller(pid);
  },
};
