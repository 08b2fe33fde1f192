import type { Problem } from "../../../../model/answers/problem.ts";
import { ALARM_LABEL, type Alarm, type Phase, phaseOf } from "../../../../model/state/old-swarm.ts";
import type { StateView } from "../../../../model/state/view.ts";

/**
 * What `swarmd status` says while `swarmd up --from-swarm` takes over a Docker swarm. Labels of the
 * cluster hold the takeover's phase, and an *alarm* if the old swarm is used meanwhile
 * (docs/design/from-swarm.md).
 */

type PhaseTexts = Pick<Problem, "level" | "text" | "detail" | "command">;

const SWITCH = "swarmd up --from-swarm HOST…";
const FINISH = "swarmd up --from-swarm --finish HOST…";

const RETURN: PhaseTexts = {
  level: "urgent",
  text: "The return to the Docker swarm is not complete",
  detail: "services may be down",
  command: "swarmd up --from-swarm --back HOST…",
};

const PHASES: Readonly<Record<Phase, PhaseTexts>> = {
  prepared: {
    level: "note",
    text: "The services run in the Docker swarm",
    detail: `to switch to this cluster: ${SWITCH}`,
    command: SWITCH,
  },
  switching: {
    level: "urgent",
    text: "The switch from the Docker swarm is not complete",
    detail: "services may be down. Continue it, or add --back",
    command: SWITCH,
  },
  switched: {
    level: "note",
    text: "The old Docker swarm still waits, as the way back",
    detail: `to end it: ${FINISH}`,
    command: FINISH,
  },
  holding: RETURN,
  returning: RETURN,
  finishing: {
    level: "warning",
    text: "Some Engines have not left the old Docker swarm",
    detail: "",
    command: FINISH,
  },
};

const ALARMS: Readonly<Record<Exclude<Alarm, "">, PhaseTexts>> = {
  deployed: {
    level: "warning",
    text: "Somebody has deployed to the old Docker swarm",
    detail:
      "nothing runs there, so it had no effect. Deploy through unix:///run/swarmd/swarmd.sock, " +
      "also from CI. " +
      "The warning ends with the old swarm",
    command: FINISH,
  },
  active: {
    level: "urgent",
    text: "A node of the old Docker swarm is active",
    detail: "its tasks may write to the same volumes as those of this cluster",
    command: "docker -H unix:///var/run/docker.sock node update --availability drain NODE",
  },
};

/** The state of the takeover of a Docker swarm, until it is finished. */
export function oldSwarmProblems(view: StateView): readonly Problem[] {
  const [cluster] = view.table("cluster").all();
  const labels = cluster?.spec.Labels;
  const phase = phaseOf(labels);
  if (phase === null) return [];
  const alarms = Object.entries(ALARMS).filter(([alarm]) => alarm === labels?.[ALARM_LABEL]);
  return [[phase, PHASES[phase]] as const, ...alarms].map(([name, texts]) => ({
    key: `old-swarm/${name}`,
    kind: "old-swarm",
    ...texts,
    link: "#/hosts",
    owner: "",
  }));
}
