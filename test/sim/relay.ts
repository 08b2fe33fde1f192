import { SwarmError } from "../../src/base/errors.ts";
import type { QuestionCarrier } from "../../src/model/node/ask.ts";
import type { Question } from "../../src/model/node/questions.ts";
import type { JobReport } from "../../src/model/node/volume-work.ts";
import type { ManagerHost } from "./host.ts";
import type { Network } from "./network.ts";
import type { SimProcess } from "./process.ts";
import type { WorkerHost } from "./worker.ts";

const NO_JOB: JobReport = { state: "unknown", error: "", startedAtMs: 0, bytes: 0 };

export interface RelayDeps {
  readonly host: Pick<ManagerHost, "id" | "nodeId">;
  readonly process: SimProcess;
  readonly network: Network;
  readonly workers: readonly WorkerHost[];
}

/**
 * Simulated managers have no agent. With this carrier, a leader answers the questions to its own node,
 * and so relays the copies of volumes between workers.
 */
export function withRelay(sessions: QuestionCarrier, deps: RelayDeps): QuestionCarrier {
  return {
    ask: async (nodeId, question, timeoutMs, signal) => {
      if (nodeId !== deps.host.nodeId) return sessions.ask(nodeId, question, timeoutMs, signal);
      return question.kind === "relay-volume" ? relay(question, deps) : NO_JOB;
    },
  };
}

function relay({ from, to }: Question<"relay-volume">, deps: RelayDeps): object {
  const { host, process, network, workers } = deps;
  const [source, target] = [from, to].map(end => workers.find(one => one.nodeId === end.nodeId));
  const reaches = (worker: WorkerHost | undefined): boolean =>
    worker !== undefined &&
    !network.isCut(host.id, worker.id) &&
    !network.isCut(worker.id, host.id);
  const isRelayed = (): boolean => process.alive && reaches(source) && reaches(target);
  if (!source?.volumeJobs || !target?.volumeJobs || !isRelayed()) {
    throw new SwarmError("unavailable", "there is no tunnel to the node");
  }
  target.volumeJobs.receive(to.job, source.volumeJobs.send(from.job, isRelayed));
  return {};
}
