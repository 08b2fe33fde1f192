import { decodeRequestPage, type RequestsQuestion } from "../access/audit-log.ts";
import * as json from "../api/decoders.ts";
import { decodeSiteAnswers, type SiteCheck } from "../state/site-check.ts";
import type { VolumeMark } from "../state/volume-rows.ts";
import { type Cue, decodeJointReport, type JointStage } from "./backup-work.ts";
import {
  COMPOSE_MOUNTS_MAX,
  type DirectoryCopy,
  decodeComposeContainer,
  decodeComposeMount,
  PATH_CHARS_MAX,
} from "./compose-mounts.ts";
import {
  decodeHeardReport,
  decodeLinkReport,
  decodeNetworkReport,
  decodeProbeReport,
  decodeRefusedNames,
  type LinkProbe,
  PROBE_PHASE_MS,
  type ProbePlan,
} from "./data-path.ts";
import { DIRECTORY_EDITS_MAX, decodeDirectoryEdit } from "./directory-edits.ts";
import { decodeEdgeRequests, type EdgeRequestsQuestion, olderRequests } from "./edge-requests.ts";
import { decodeSiteReport, TRAFFIC_SITES_MAX, type TrafficQuestion } from "./edge-traffic.ts";
import { decodeFigures, type FiguresQuestion, type Period } from "./figures.ts";
import { decodeImageStatus } from "./image-status.ts";
import { decodeIncidents, type Incident } from "./incidents.ts";
import { decodeKeptLog, KEPT_LOGS_MAX, KEPT_PAGE_BYTES } from "./kept-logs.ts";
import { decodePathVolume, type PathVolumeQuestion } from "./path-volumes.ts";
import type { Permitted } from "./permitted.ts";
import {
  decodeDigestReport,
  decodeGateReport,
  decodePoolReport,
  type GateOrder,
} from "./standby-work.ts";
import type { ConnectQuestion } from "./tunnel.ts";
import { decodeNodeUsage, decodeTaskMetric, type MetricSource } from "./usage.ts";
import {
  decodeFoundVolume,
  decodeJobReport,
  decodeVolumeReport,
  type JobOnNode,
  type LocalJob,
} from "./volume-work.ts";

/**
 * The requests ("questions") that the leader sends to nodes, as JSON over their sessions. `ask.ts`
 * sends them, and `src/daemon/node/node-answers.ts` lists their handlers.
 *
 * Terms in the requests about volumes:
 * - A *stage* is a hidden volume that receives new data before it replaces the real volume.
 * - A *standby* is a copy of volumes on another node. Each *round* sends it one snapshot, and nodes keep
 *   these snapshots in their *pool*, a btrfs file system (standby-work.ts).
 * - The *gate* is a firewall rule that cuts off the volumes' containers before their standby may take over.
 */

export interface QuestionKind<Fields, Answer> {
  readonly timeoutMs: number;
  /** Decodes the answer of a node, which may be compromised. Null if it is not a valid answer. */
  readonly decode: (value: unknown, question: Fields) => Answer | null;
  /** For answers that may exceed the 512 KB of a message. */
  readonly pages?: {
    /** The question for the page after `last`; null if there is none. `all` includes `last`. */
    next(first: Fields, last: Answer, all: Answer): Fields | null;
    join(all: Answer, page: Answer): NoInfer<Answer>;
  };
}

/**
 * Gives an entry of `KINDS` the type of its question. The second call infers the type of the answer from
 * `decode`, because TypeScript infers either all type arguments of a call or none.
 */
function kind<Fields>() {
  return <Answer>(entry: QuestionKind<Fields, Answer>): QuestionKind<Fields, Answer> => entry;
}

type Nothing = Readonly<Record<never, never>>;
const nothing = (): Nothing => ({});

/** Names in one answer about images. */
export const IMAGES_PAGE = 1_000;
/** The most image names that are read from a node, which is more than an Engine ever has. */
const IMAGES_MAX = 10_000;

const CONTAINER_NAMES_MAX = 16;
/** A container's name must have no dots, or a node could make other hosts resolve `example.com` to it. */
const SINGLE_LABEL = /^[\w-]{1,63}$/;

const decodeContainerNames = json.object({
  addr: json.text(),
  names: json.list(
    CONTAINER_NAMES_MAX,
    json.where(json.text(), name => SINGLE_LABEL.test(name)),
  ),
});
const decodeNamedContainer = json.object({ name: json.text(), project: json.text() });

export interface ReachReport extends json.Decoded<typeof decodeReachReport> {}
const decodeReachReport = json.object({
  reached: json.required(json.strictBoolean),
  /**
   * Whether the manager at that address served this node until a moment ago, so that it could be reached
   * then.
   */
  wasServed: json.boolean,
});

const KINDS = {
  /**
   * Whether the host at `addr` (host:port) responds. `timeoutMs` must be shorter than this request's
   * timeout.
   */
  reach: kind<{ readonly addr: string; readonly timeoutMs: number }>()({
    timeoutMs: 5_000,
    decode: decodeReachReport,
  }),
  /**
   * The node opens a tunnel: it connects to a manager, and joins that to its Engine or a container's port.
   */
  connect: kind<Omit<ConnectQuestion, "kind">>()({ timeoutMs: 10_000, decode: nothing }),
  /** Which of these volumes the node's Engine has. */
  "find-volumes": kind<{ readonly names: readonly string[] }>()({
    timeoutMs: 10_000,
    decode: (value, { names }) =>
      json.object({ volumes: json.list(names.length, decodeFoundVolume) })(value),
  }),
  /** The node protects these volumes from Docker's prunes, and no others. */
  "protect-volumes": kind<{ readonly names: readonly string[] }>()({
    timeoutMs: 30_000,
    decode: nothing,
  }),
  /** The node writes a mark beside each volume's data, which says whether that copy is the current one. */
  "mark-volumes": kind<{
    readonly marks: readonly { readonly name: string; readonly mark: VolumeMark }[];
  }>()({ timeoutMs: 10_000, decode: nothing }),
  /**
   * Detects a disk that was reset to a snapshot. The *stamp* is a time in a file beside the volumes, and
   * the leader expects the last one that it has stored. If the stamp is older than `expectedMs`, the disk
   * was reset, and the node leaves it as it is. Otherwise it writes `nextMs`. It answers with its stamp, or
   * 0.
   */
  "stamp-disk": kind<{ readonly expectedMs: number; readonly nextMs: number }>()({
    timeoutMs: 10_000,
    decode: json.object({ stampMs: json.count() }),
  }),
  /** Describes volumes. Sizes that take longer than `waitMs` are left out; with 0, none is measured. */
  "measure-volumes": kind<{
    readonly names: readonly string[];
    readonly waitMs: number;
    /** Asks also for volumes with the labels of this fork, as many as fit into the answer. */
    readonly ofFork?: string;
  }>()({
    timeoutMs: 15_000,
    decode: decodeVolumeReport,
  }),
  /**
   * The node reports the progress of a job, and answers within a second. With `start`, it first starts the
   * job unless it knows the id.
   */
  "volume-job": kind<{ readonly id: string; readonly start?: LocalJob }>()({
    timeoutMs: 10_000,
    decode: decodeJobReport,
  }),
  /** The node removes the stages of all moves except these, which are in progress. */
  "keep-stages": kind<{ readonly ids: readonly string[] }>()({
    timeoutMs: 15_000,
    decode: nothing,
  }),
  /** A manager starts a sending job and a receiving job on two nodes, and passes the data between them. */
  "relay-volume": kind<{ readonly from: JobOnNode; readonly to: JobOnNode }>()({
    timeoutMs: 20_000,
    decode: nothing,
  }),
  /** The state of these volumes' gate, after the node has carried out `order`, if any. */
  gate: kind<{
    readonly names: readonly string[];
    readonly order?: GateOrder;
    /**
     * Whether a host that shuts down should wait until the leader has sent its last writes to the
     * standby.
     */
    readonly wantsLast: boolean;
  }>()({
    timeoutMs: 5_000,
    decode: decodeGateReport,
  }),
  /** What the node's pool has of a standby, and of these volumes. */
  pool: kind<{
    readonly standbyId: string;
    readonly names: readonly string[];
    /** Set for the node that sends the volumes. It also reports what a snapshot would leave out. */
    readonly isSource?: true;
    /** A round with which the node compares the volumes. */
    readonly since?: string;
  }>()({ timeoutMs: 15_000, decode: decodePoolReport }),
  /** The node computes a digest of all files of the round. It reports its progress within a second. */
  "round-digest": kind<{ readonly standbyId: string; readonly round: string }>()({
    timeoutMs: 15_000,
    decode: decodeDigestReport,
  }),
  /** The node removes the volume, and any containers of ended tasks that still use it. */
  "remove-volume": kind<{ readonly name: Permitted }>()({
    timeoutMs: 15_000,
    decode: nothing,
  }),
  /**
   * Checks that the node has the programs for backups and reaches `address`. The error says how to fix
   * that.
   */
  "can-back-up": kind<{ readonly address?: string }>()({
    timeoutMs: 15_000,
    decode: nothing,
  }),
  /**
   * Tells one job of a project's backup to pause or resume its containers (the `cue`). Here `stage` is how
   * far the job was at its last report. The node answers when the job has got further, or after a second.
   */
  "joint-backup": kind<{ readonly id: string; readonly stage: JointStage; readonly cue?: Cue }>()({
    timeoutMs: 10_000,
    decode: decodeJointReport,
  }),
  /**
   * Which of these paths the host has (`present`), and which of those are not empty directories (`filled`).
   * With `creates`, the node first creates the missing ones as directories.
   */
  "host-paths": kind<{ readonly paths: readonly string[]; readonly creates: boolean }>()({
    timeoutMs: 5_000,
    decode: (value, { paths }) => {
      const names = json.names(paths.length);
      return json.object({ present: json.required(names), filled: names })(value);
    },
  }),
  /**
   * The mounts with data of this docker compose project, and of other standalone containers on these
   * paths.
   */
  "compose-mounts": kind<{
    readonly project: string;
    readonly paths: readonly string[];
    /** STORED(0.6): the ids of tasks whose anonymous volumes count too (`mayHaveUnkeptVolumes`). */
    readonly tasks: readonly string[];
  }>()({
    timeoutMs: 10_000,
    decode: json.object({ mounts: json.list(COMPOSE_MOUNTS_MAX, decodeComposeMount) }),
  }),
  /** The containers of the services of this docker compose project. */
  "compose-containers": kind<{ readonly project: string }>()({
    timeoutMs: 10_000,
    decode: json.object({ containers: json.list(COMPOSE_MOUNTS_MAX, decodeComposeContainer) }),
  }),
  /** The node takes the restart policy and the name from these containers of docker compose. */
  "retire-containers": kind<{ readonly ids: readonly string[] }>()({
    timeoutMs: 20_000,
    decode: nothing,
  }),
  /** Starts the copy unless the node knows its id, and reports its progress within a second. */
  "copy-directory": kind<DirectoryCopy>()({ timeoutMs: 10_000, decode: decodeJobReport }),
  /** What has been edited in the directory from which the node has copied this volume. */
  "directory-edits": kind<{ readonly volume: string }>()({
    timeoutMs: 20_000,
    decode: json.object({ edits: json.list(DIRECTORY_EDITS_MAX, decodeDirectoryEdit) }),
  }),
  /**
   * Whether deployments update the volume that holds a project's path such as `./conf`, and what is in it.
   */
  "path-volume": kind<PathVolumeQuestion>()({
    timeoutMs: 45_000,
    decode: decodePathVolume,
    pages: {
      next: (first, { total }, { content }) =>
        content.length < total ? { ...first, offset: content.length } : null,
      join: (all, page) => ({ ...page, content: [...all.content, ...page.content] }),
    },
  }),
  /** One path below `subpath` that contains all files written within `withinMs`. The list may be empty. */
  "recent-writes": kind<{
    readonly name: string;
    readonly subpath: string;
    readonly withinMs: number;
    /** Whether deployments leave the volume's files alone. */
    readonly isData: boolean;
  }>()({
    timeoutMs: 500,
    decode: json.object({ paths: json.required(json.list(1, json.text(PATH_CHARS_MAX))) }),
  }),
  /** Which of these devices and runtimes (`hostRequirements`) the host lacks. */
  requirements: kind<{ readonly names: readonly string[] }>()({
    timeoutMs: 1_000,
    decode: (value, { names }) => json.object({ missing: json.names(names.length) })(value),
  }),
  /**
   * The node's images that no registry has, sorted, starting after `after`. With `keep`, the node
   * removes all other images and returns the removed ones. `last` is set if more follow.
   */
  images: kind<{ readonly keep?: readonly string[]; readonly after?: string }>()<{
    readonly images: readonly string[];
    readonly last?: string;
  }>({
    timeoutMs: 10_000,
    decode: json.object({ images: json.names(IMAGES_MAX), last: json.text() }),
    pages: {
      next: (first, { last }, { images }) =>
        last && images.length < IMAGES_MAX ? { ...first, after: last } : null,
      join: (all, page) => ({ images: [...all.images, ...page.images] }),
    },
  }),
  /** The images that swarmd has pulled from registries, as services named them. */
  "pulled-images": kind<Nothing>()({
    timeoutMs: 10_000,
    decode: json.object({ images: json.names(IMAGES_PAGE) }),
  }),
  /**
   * The node pulls the image unless it has it. `lack` says why it is still missing, and is empty on
   * success.
   */
  "get-image": kind<{
    readonly image: string;
    readonly registryAuth: string;
    /** Set if the image is only a spare copy. */
    readonly isSpare?: true;
    /** For `pull_policy: never`: the node only checks whether it has the image. */
    readonly skipsRegistry?: true;
  }>()({
    timeoutMs: 11_000,
    decode: decodeImageStatus,
  }),
  /** The VOLUME paths of an image of the node's Engine; null if it has none of that name. */
  "image-volumes": kind<{ readonly image: string }>()({
    timeoutMs: 10_000,
    decode: json.object({
      volumes: json.nullable(
        json.list(COMPOSE_MOUNTS_MAX, json.text(PATH_CHARS_MAX)),
        Array.isArray,
      ),
    }),
  }),
  /** Which of these images of services the node has. With `reserves`, it keeps them for some minutes. */
  "find-images": kind<{ readonly images: readonly string[]; readonly reserves?: boolean }>()({
    timeoutMs: 5_000,
    decode: (value, { images }) =>
      json.object({ images: json.required(json.names(images.length)) })(value),
  }),
  /**
   * The node removes these images in order, until its disk has enough space. If that is not enough, a
   * second request has `spare`.
   */
  "remove-images": kind<{
    readonly unneeded: readonly string[];
    readonly old: readonly string[];
    readonly spare?: readonly string[];
  }>()({
    timeoutMs: 120_000,
    decode: json.object({ needsMore: json.boolean }),
  }),
  /** The names of the standalone containers with these addresses. */
  "container-names": kind<{ readonly addrs: readonly string[] }>()({
    timeoutMs: 3_000,
    decode: (value, { addrs }) =>
      json.object({ containers: json.list(addrs.length, decodeContainerNames) })(value),
  }),
  /** The standalone containers with these names, each with its project of docker compose. */
  "named-containers": kind<{ readonly names: readonly string[] }>()({
    timeoutMs: 3_000,
    decode: (value, { names }) =>
      json.object({ containers: json.list(names.length, decodeNamedContainer) })(value),
  }),
  /** The logs of the removed tasks of a service, by its name. */
  "kept-logs": kind<{ readonly service: string }>()({
    timeoutMs: 5_000,
    decode: json.object({ logs: json.list(KEPT_LOGS_MAX, decodeKeptLog) }),
  }),
  /** A page of such a log in base64; empty after its end. */
  "kept-log": kind<{
    readonly service: string;
    readonly taskId: string;
    readonly offset: number;
  }>()({
    timeoutMs: 10_000,
    decode: json.object({ data: json.text(2 * KEPT_PAGE_BYTES) }),
  }),
  "edge-requests": kind<Omit<EdgeRequestsQuestion, "kind">>()({
    timeoutMs: 3_000,
    decode: decodeEdgeRequests,
    pages: {
      next: (first, last, all) => olderRequests(first, last.requests, all.requests),
      join: (all, page) => ({ requests: [...page.requests, ...all.requests] }),
    },
  }),
  /** The HTTP status that a task gives for each check. None if the task has no process. */
  "site-answers": kind<{
    readonly taskId: string;
    readonly checks: readonly SiteCheck[];
    readonly limitMs: number;
  }>()({
    timeoutMs: 8_000,
    decode: decodeSiteAnswers,
  }),
  figures: kind<FiguresQuestion>()({
    timeoutMs: 5_000,
    decode: decodeFigures,
    pages: {
      next: (first, { nextMs }) => (nextMs === 0 ? null : { ...first, sinceMs: nextMs }),
      join: (all, page) => ({ ...page, subjects: [...all.subjects, ...page.subjects] }),
    },
  }),
  incidents: kind<Period & { readonly skip: number }>()({
    timeoutMs: 5_000,
    decode: decodeIncidents,
    pages: {
      next: (first, { hasMore }, all) =>
        hasMore ? { ...first, skip: all.incidents.length } : null,
      join: (all, page) => ({ ...page, incidents: [...all.incidents, ...page.incidents] }),
    },
  }),
  /** A manager stores the incidents that the leader has recorded. */
  "keep-incidents": kind<{ readonly incidents: readonly Incident[] }>()({
    timeoutMs: 2_000,
    decode: nothing,
  }),
  /** The recent requests to each site. */
  "edge-traffic": kind<TrafficQuestion>()({
    timeoutMs: 1_000,
    decode: json.object({ sites: json.list(TRAFFIC_SITES_MAX, decodeSiteReport) }),
  }),
  /**
   * The load of the host and its tasks. The first answer takes half a second, because it needs two
   * readings. With `onlyMemory` it takes one, and all `cpus` are 0. Nodes of 0.8 ignore that field.
   */
  usage: kind<{ readonly onlyMemory?: true }>()({ timeoutMs: 3_000, decode: decodeNodeUsage }),
  /** The load metrics that tasks serve. Metrics that could not be read are left out. */
  "task-metrics": kind<{
    readonly tasks: readonly { readonly taskId: string; readonly source: MetricSource }[];
  }>()({
    timeoutMs: 3_000,
    decode: (value, { tasks }) =>
      json.object({ values: json.list(tasks.length, decodeTaskMetric) })(value),
  }),
  /** The requests that a manager's API has answered. Clients ask for further pages. */
  requests: kind<Omit<RequestsQuestion, "kind">>()({
    timeoutMs: 5_000,
    decode: decodeRequestPage,
  }),
  network: kind<{ readonly networkId: string }>()({
    timeoutMs: 3_000,
    decode: decodeNetworkReport,
  }),
  /** The names outside that tasks on these networks of a fork were not allowed to look up. */
  "refused-lookups": kind<{ readonly networkIds: readonly string[] }>()({
    timeoutMs: 3_000,
    decode: decodeRefusedNames,
  }),
  /** Opens ports for the probes of other nodes. They close by themselves if no "probe-close" follows. */
  "probe-open": kind<{ readonly plan: ProbePlan }>()({
    timeoutMs: PROBE_PHASE_MS,
    decode: nothing,
  }),
  "probe-run": kind<Nothing>()({ timeoutMs: PROBE_PHASE_MS, decode: decodeProbeReport }),
  /** Sends packets to a few hosts. The ports stay open for the next round. */
  "probe-links": kind<LinkProbe>()({ timeoutMs: 15_000, decode: decodeLinkReport }),
  "probe-close": kind<Nothing>()({
    timeoutMs: PROBE_PHASE_MS,
    decode: decodeHeardReport,
  }),
};

export type QuestionName = keyof typeof KINDS;
export type QuestionFields<K extends QuestionName> = Parameters<(typeof KINDS)[K]["decode"]>[1];
export type AnswerTo<K extends QuestionName> = NonNullable<ReturnType<(typeof KINDS)[K]["decode"]>>;
export type Question<K extends QuestionName> = { readonly kind: K } & QuestionFields<K>;
export type NodeQuestion = { [K in QuestionName]: Question<K> }[QuestionName];

export const QUESTIONS = KINDS as {
  readonly [K in QuestionName]: QuestionKind<QuestionFields<K>, AnswerTo<K>>;
};

/** How a node answers each of these questions. */
export type Answerers<Names extends QuestionName = QuestionName> = {
  readonly [K in Names]: (question: Question<K>, signal: AbortSignal) => Promise<AnswerTo<K>>;
};
