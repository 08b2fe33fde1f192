import { connect } from "node:net";
import type { AuditLog } from "../../api/audit/audit-log.ts";
import type { Clock } from "../../base/clock.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import type { VolumeHold } from "../../engine/volume-hold.ts";
import type { BucketWork } from "../../features/backups/host/bucket-work.ts";
import type { EdgeProxy } from "../../features/edge/host/proxy.ts";
import type { ProjectFiles } from "../../features/project-files/host/project-files.ts";
import type { NodeStandbys } from "../../features/standby/host/node-standbys.ts";
import type { NodeHistory } from "../../features/status/history/node-history.ts";
import { inspectHostPaths } from "../../features/volumes/host/host-paths.ts";
import type { HostVolumes } from "../../features/volumes/host/host-volumes.ts";
import type { NodeImages } from "../../images/node-images.ts";
import type { ImageRemover } from "../../images/remover.ts";
import type { Answerers, Question, ReachReport } from "../../model/node/questions.ts";
import type { DataPath } from "../../overlay/data-path.ts";
import type { TunnelDialer } from "../../rpc/tunnel/dialer.ts";
import type { Agent } from "../../worker/agent.ts";
import { containerNames } from "../../worker/docker/container-names.ts";
import type { DockerExecutor } from "../../worker/docker/executor.ts";
import { namedContainers } from "../../worker/docker/named-containers.ts";
import type { KeptLogs } from "../../worker/logs/kept-logs.ts";
import { type AnswerSource, answerBy } from "../../worker/session/answers.ts";
import type { SessionClient } from "../../worker/session/client.ts";
import { reaches } from "../../worker/session/reach.ts";
import type { UsageMeter } from "../../worker/usage-meter.ts";
import type { ComposeLeftovers } from "./compose-leftovers.ts";

/** The parts of a node that answer the managers' requests. */
export interface NodeAnswersDeps {
  readonly clock: Clock;
  readonly engine: DockerEngine;
  readonly executor: Pick<DockerExecutor, "findMissing">;
  readonly dataPath: Pick<DataPath, "answers">;
  readonly volumes: Pick<HostVolumes, "answers">;
  readonly volumeHold: Pick<VolumeHold, "keepOnly">;
  readonly standbys: Pick<NodeStandbys, "answers">;
  readonly bucket: Pick<BucketWork, "answers">;
  readonly remover: Pick<ImageRemover, "answers">;
  readonly keptLogs: Pick<KeptLogs, "answers">;
  readonly projectFiles: Pick<ProjectFiles, "answers">;
  readonly leftovers: Pick<ComposeLeftovers, "answers">;
  readonly history: Pick<NodeHistory, "answers">;
  readonly tunnels: Pick<TunnelDialer, "connect">;
  readonly images: Pick<NodeImages, "store" | "puller">;
  readonly edge: Pick<EdgeProxy, "requests" | "recentTraffic">;
  readonly agent: Pick<Agent, "siteAnswers">;
  readonly usage: Pick<UsageMeter, "read" | "readMemory">;
  readonly taskMetrics: Answerers["task-metrics"];
  readonly requests: Pick<AuditLog, "read">;
  readonly session: () => Pick<SessionClient, "wasServedBy">;
}

/** Routes each kind of request from a manager to the part of the node that answers it. */
export function nodeAnswers(deps: NodeAnswersDeps): AnswerSource {
  return answerBy({
    ...deps.dataPath.answers,
    ...deps.volumes.answers,
    ...deps.standbys.answers,
    ...deps.remover.answers,
    ...deps.keptLogs.answers,
    ...deps.bucket.answers,
    ...deps.projectFiles.answers,
    ...deps.history.answers,
    ...deps.leftovers.answers,
    connect: (question, signal) => deps.tunnels.connect(question, signal),
    "named-containers": (question, signal) => namedContainers(deps.engine, question, signal),
    "container-names": (question, signal) => containerNames(deps.engine, question, signal),
    "protect-volumes": async ({ names }, signal) => {
      await deps.volumeHold.keepOnly(names, signal);
      return {};
    },
    "host-paths": inspectHostPaths,
    requirements: question => deps.executor.findMissing(question),
    "image-volumes": (question, signal) => deps.images.store.volumesOf(question, signal),
    "get-image": (question, signal) => deps.images.puller.statusOf(question, signal),
    images: (question, signal) => deps.images.store.answer(question, signal),
    "edge-requests": question => deps.edge.requests(question),
    "edge-traffic": question => deps.edge.recentTraffic(question),
    "site-answers": (question, signal) => deps.agent.siteAnswers(question, signal),
    usage: ({ onlyMemory }, signal) =>
      onlyMemory ? deps.usage.readMemory(signal) : deps.usage.read(signal),
    "task-metrics": deps.taskMetrics,
    requests: (question, signal) => deps.requests.read(question, signal),
    reach: (question, signal) => reach(question, deps, signal),
  });
}

async function reach(
  question: Question<"reach">,
  { clock, session }: Pick<NodeAnswersDeps, "clock" | "session">,
  signal: AbortSignal,
): Promise<ReachReport> {
  const wasServed = session().wasServedBy(question.addr);
  return { ...(await reaches(question, { clock, connect }, signal)), wasServed };
}
