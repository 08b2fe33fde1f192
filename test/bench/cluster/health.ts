import type { Lab } from "../../lab/lab.ts";

const HTTP_ADDR = "127.0.0.1:9323";
/** The daemons need these flags for `healthOf`. */
export const METRICS_ARGS = ["--http-addr", HTTP_ADDR];

export interface Health {
  readonly term: number;
  readonly stalls: number;
}

/** The highest term, and the long delays of all managers' event loops since their start. */
export async function healthOf(lab: Lab): Promise<Health> {
  const managers = lab.hosts().filter(({ role }) => role === "manager");
  const texts = await Promise.all(
    managers.map(host => host.exec(["curl", "-sS", `http://${HTTP_ADDR}/metrics`])),
  );
  const valuesOf = (name: string): readonly number[] =>
    texts.map(text => Number(new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1]));
  return {
    term: Math.max(...valuesOf("swarmd_raft_term")),
    stalls: valuesOf("swarmd_event_loop_stalls_total").reduce((sum, count) => sum + count, 0),
  };
}
