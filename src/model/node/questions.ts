import { decodeRequestPage, type RequestPage, type RequestsQuestion } from "../access/audit-log.ts";
import { boundedText, countOf, fieldsOf, itemsOf } from "../api/untrusted.ts";
import {
  LOCATION_CHARS_MAX,
  SITE_CHECKS_MAX,
  type SiteAnswers,
  type SiteCheck,
} from "../state/site-check.ts";
import type { VolumeMark } from "../state/volume-rows.ts";
import { type Cue, decodeJointReport, type JointReport, type JointStage } from "./backup-work.ts";
import {
  COMPOSE_MOUNTS_MAX,
  type ComposeContainer,
  type ComposeMount,
  type DirectoryCopy,
  decodeComposeContainer,
  decodeComposeMount,
  PATH_CHARS_MAX,
} from "./compose-mounts.ts";
import {
  type HeardReport,
  type LinkProbe,
  type LinkReport,
  type NetworkReport,
  PROBE_PHASE_MS,
  type ProbePlan,
  type ProbeReport,
} from "./data-path.ts";
import {
  decodeHeardReport,
  decodeLinkReport,
  decodeNetworkReport,
  decodeProbeReport,
} from "./data-path-answers.ts";
import { DIRECTORY_EDITS_MAX, type DirectoryEdit, decodeDirectoryEdit } from "./directory-edits.ts";
import {
  decodeEdgeRequests,
  type EdgeRequest,
  type EdgeRequestsQuestion,
  olderRequests,
} from "./edge-requests.ts";
import { decodeTraffic, type SiteReport, type TrafficQuestion } from "./edge-traffic.ts";
import { decodeFigures, type FiguresPage, type FiguresQuestion, type Period } from "./figures.ts";
import { type ImageStatus, readImageStatus } from "./image-status.ts";
import { decodeIncidents, type Incident, type IncidentsPage } from "./incidents.ts";
import { decodeKeptLogs, KEPT_PAGE_BYTES, type KeptLog } from "./kept-logs.ts";
import {
  decodePathVolume,
  type PathVolumeAnswer,
  type PathVolumeQuestion,
} from "./path-volumes.ts";
import type { Permitted } from "./permitted.ts";
import {
  type DigestReport,
  decodeDigestReport,
  decodeGateReport,
  decodePoolReport,
  type GateOrder,
  type GateReport,
  type PoolReport,
} from "./standby-work.ts";
import type { ConnectQuestion } from "./tunnel.ts";
import {
  decodeNodeUsage,
  decodeTaskMetric,
  type MetricSource,
  type NodeUsage,
  type TaskMetric,
} from "./usage.ts";
import {
  decodeFoundVolume,
  decodeJobReport,
  decodeVolumeReport,
  type FoundVolume,
  type JobOnNode,
  type JobReport,
  type LocalJob,
  type VolumeReport,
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
    join(all: Answer, page: Answer): Answer;
  };
}

/** Returns its argument. It only gives an entry of `KINDS` the types of its question and its answer. */
function kind<Fields, Answer>(entry: QuestionKind<Fields, Answer>): QuestionKind<Fields, Answer> {
  return entry;
}

type Nothing = Readonly<Record<never, never>>;
const nothing = (): Nothing => ({});

/** Decodes a list of at most `max` names, without empty ones. */
function names(value: unknown, max: number): readonly string[] {
  return itemsOf(value, max, name => boundedText(name) || null);
}

/** Names in one answer about images. */
export const IMAGES_PAGE = 1_000;
/** The most image names that are read from a node, which is more than an Engine ever has. */
const IMAGES_MAX = 10_000;

const CONTAINER_NAMES_MAX = 16;
/** A container's name must have no dots, or a node could make other hosts resolve `example.com` to it. */
const SINGLE_LABEL = /^[\w-]{1,63}$/;

export interface ReachReport {
  readonly reached: boolean;
  /**
   * Whether the manager at that address served this node until a moment ago, so that it could be reached
   * then.
   */
  readonly wasServed: boolean;
}

const KINDS = {
  /**
   * Whether the host at `addr` (host:port) responds. `timeoutMs` must be shorter than this request's
   * timeout.
   */
  reach: kind<{ readonly addr: string; readonly timeoutMs: number }, ReachReport>({
    timeoutMs: 5_000,
    decode: value => {
      const { reached, wasServed } = fieldsOf(value);
      return typeof reached === "boolean" ? { reached, wasServed: wasServed === true } : null;
    },
  }),
  /**
   * The node opens a tunnel: it connects to a manager, and joins that to its Engine or a container's port.
   */
  connect: kind<Omit<ConnectQuestion, "kind">, Nothing>({ timeoutMs: 10_000, decode: nothing }),
  /** Which of these volumes the node's Engine has. */
  "find-volumes": kind<
    { readonly names: readonly string[] },
    { readonly volumes: readonly FoundVolume[] }
  >({
    timeoutMs: 10_000,
    decode: (value, question) => ({
      volumes: itemsOf(fieldsOf(value)["volumes"], question.names.length, decodeFoundVolume),
    }),
  }),
  /** The node protects these volumes from Docker's prunes, and no others. */
  "protect-volumes": kind<{ readonly names: readonly string[] }, Nothing>({
    timeoutMs: 30_000,
    decode: nothing,
  }),
  /** The node writes a mark beside each volume's data, which says whether that copy is the current one. */
  "mark-volumes": kind<
    { readonly marks: readonly { readonly name: string; readonly mark: VolumeMark }[] },
    Nothing
  >({ timeoutMs: 10_000, decode: nothing }),
  /**
   * Detects a disk that was reset to a snapshot. The *stamp* is a time in a file beside the volumes, and
   * the leader expects the last one that it has stored. If the stamp is older than `expectedMs`, the disk
   * was reset, and the node leaves it as it is. Otherwise it writes `nextMs`. It answers with its stamp, or
   * 0.
   */
  "stamp-disk": kind<
    { readonly expectedMs: number; readonly nextMs: number },
    { readonly stampMs: number }
  >({
    timeoutMs: 10_000,
    decode: value => ({ stampMs: countOf(fieldsOf(value)["stampMs"]) }),
  }),
  /** Describes volumes. Sizes that take longer than `waitMs` are left out; with 0, none is measured. */
  "measure-volumes": kind<
    { readonly names: readonly string[]; readonly waitMs: number },
    VolumeReport
  >({
    timeoutMs: 15_000,
    decode: decodeVolumeReport,
  }),
  /**
   * The node reports the progress of a job, and answers within a second. With `start`, it first starts the
   * job unless it knows the id.
   */
  "volume-job": kind<{ readonly id: string; readonly start?: LocalJob }, JobReport>({
    timeoutMs: 10_000,
    decode: decodeJobReport,
  }),
  /** The node removes the stages of all moves except these, which are in progress. */
  "keep-stages": kind<{ readonly ids: readonly string[] }, Nothing>({
    timeoutMs: 15_000,
    decode: nothing,
  }),
  /** A manager starts a sending job and a receiving job on two nodes, and passes the data between them. */
  "relay-volume": kind<{ readonly from: JobOnNode; readonly to: JobOnNode }, Nothing>({
    timeoutMs: 20_000,
    decode: nothing,
  }),
  /** The state of these volumes' gate, after the node has carried out `order`, if any. */
  gate: kind<
    {
      readonly names: readonly string[];
      readonly order?: GateOrder;
      /**
       * Whether a host that shuts down should wait until the leader has sent its last writes to the
       * standby.
       */
      readonly wantsLast?: boolean;
    },
    GateReport
  >({
    timeoutMs: 5_000,
    decode: decodeGateReport,
  }),
  /** What the node's pool has of a standby, and of these volumes. */
  pool: kind<
    {
      readonly standbyId: string;
      readonly names: readonly string[];
      /** Set for the node that sends the volumes. It also reports what a snapshot would leave out. */
      readonly isSource?: true;
      /** A round with which the node compares the volumes. */
      readonly since?: string;
    },
    PoolReport
  >({ timeoutMs: 15_000, decode: decodePoolReport }),
  /** The node computes a digest of all files of the round. It reports its progress within a second. */
  "round-digest": kind<{ readonly standbyId: string; readonly round: string }, DigestReport>({
    timeoutMs: 15_000,
    decode: decodeDigestReport,
  }),
  /** The node removes the volume, and any containers of ended tasks that still use it. */
  "remove-volume": kind<{ readonly name: Permitted }, Nothing>({
    timeoutMs: 15_000,
    decode: nothing,
  }),
  /**
   * Checks that the node has the programs for backups and reaches `address`. The error says how to fix
   * that.
   */
  "can-back-up": kind<{ readonly address?: string }, Nothing>({
    timeoutMs: 15_000,
    decode: nothing,
  }),
  /**
   * Tells one job of a project's backup to pause or resume its containers (the `cue`). Here `stage` is how
   * far the job was at its last report. The node answers when the job has got further, or after a second.
   */
  "joint-backup": kind<
    { readonly id: string; readonly stage: JointStage; readonly cue?: Cue },
    JointReport
  >({ timeoutMs: 10_000, decode: decodeJointReport }),
  /**
   * Which of these paths the host has (`present`), and which of those are not empty directories (`filled`).
   * With `creates`, the node first creates the missing ones as directories.
   */
  "host-paths": kind<
    { readonly paths: readonly string[]; readonly creates: boolean },
    { readonly present: readonly string[]; readonly filled: readonly string[] }
  >({
    timeoutMs: 5_000,
    decode: (value, { paths }) => {
      const { present, filled } = fieldsOf(value);
      if (present === undefined) return null;
      return { present: names(present, paths.length), filled: names(filled, paths.length) };
    },
  }),
  /**
   * The mounts with data of this docker compose project, and of other standalone containers on these
   * paths.
   */
  "compose-mounts": kind<
    {
      readonly project: string;
      readonly paths: readonly string[];
      /** STORED(0.6): the ids of tasks whose anonymous volumes count too (`mayHaveUnkeptVolumes`). */
      readonly tasks?: readonly string[];
    },
    { readonly mounts: readonly ComposeMount[] }
  >({
    timeoutMs: 10_000,
    decode: value => ({
      mounts: itemsOf(fieldsOf(value)["mounts"], COMPOSE_MOUNTS_MAX, decodeComposeMount),
    }),
  }),
  /** The containers of the services of this docker compose project. */
  "compose-containers": kind<
    { readonly project: string },
    { readonly containers: readonly ComposeContainer[] }
  >({
    timeoutMs: 10_000,
    decode: value => ({
      containers: itemsOf(
        fieldsOf(value)["containers"],
        COMPOSE_MOUNTS_MAX,
        decodeComposeContainer,
      ),
    }),
  }),
  /** The node takes the restart policy and the name from these containers of docker compose. */
  "retire-containers": kind<{ readonly ids: readonly string[] }, Nothing>({
    timeoutMs: 20_000,
    decode: nothing,
  }),
  /** Starts the copy unless the node knows its id, and reports its progress within a second. */
  "copy-directory": kind<DirectoryCopy, JobReport>({ timeoutMs: 10_000, decode: decodeJobReport }),
  /** What has been edited in the directory from which the node has copied this volume. */
  "directory-edits": kind<
    { readonly volume: string },
    { readonly edits: readonly DirectoryEdit[] }
  >({
    timeoutMs: 20_000,
    decode: value => ({
      edits: itemsOf(fieldsOf(value)["edits"], DIRECTORY_EDITS_MAX, decodeDirectoryEdit),
    }),
  }),
  /**
   * Whether deployments update the volume that holds a project's path such as `./conf`, and what is in it.
   */
  "path-volume": kind<PathVolumeQuestion, PathVolumeAnswer>({
    timeoutMs: 45_000,
    decode: decodePathVolume,
    pages: {
      next: (first, { total }, { content }) =>
        content.length < total ? { ...first, offset: content.length } : null,
      join: (all, page) => ({ ...page, content: [...all.content, ...page.content] }),
    },
  }),
  /** One path below `subpath` that contains all files written within `withinMs`. The list may be empty. */
  "recent-writes": kind<
    { readonly name: string; readonly subpath: string; readonly withinMs: number },
    { readonly paths: readonly string[] }
  >({
    timeoutMs: 500,
    decode: value => {
      const { paths } = fieldsOf(value);
      const pathOf = (item: unknown): string => boundedText(item, PATH_CHARS_MAX);
      return paths === undefined ? null : { paths: itemsOf(paths, 1, pathOf) };
    },
  }),
  /** Which of these devices and runtimes (`hostRequirements`) the host lacks. */
  requirements: kind<
    { readonly names: readonly string[] },
    { readonly missing: readonly string[] }
  >({
    timeoutMs: 1_000,
    decode: (value, question) => ({
      missing: names(fieldsOf(value)["missing"], question.names.length),
    }),
  }),
  /**
   * The node's images that no registry has, sorted, starting after `after`. With `keep`, the node
   * removes all other images and returns the removed ones. `last` is set if more follow.
   */
  images: kind<
    { readonly keep?: readonly string[]; readonly after?: string },
    { readonly images: readonly string[]; readonly last?: string }
  >({
    timeoutMs: 10_000,
    decode: value => {
      const { images, last } = fieldsOf(value);
      return { images: names(images, IMAGES_MAX), last: boundedText(last) };
    },
    pages: {
      next: (first, { last }, { images }) =>
        last && images.length < IMAGES_MAX ? { ...first, after: last } : null,
      join: (all, page) => ({ images: [...all.images, ...page.images] }),
    },
  }),
  /** The images that swarmd has pulled from registries, as services named them. */
  "pulled-images": kind<Nothing, { readonly images: readonly string[] }>({
    timeoutMs: 10_000,
    decode: value => ({ images: names(fieldsOf(value)["images"], IMAGES_PAGE) }),
  }),
  /**
   * The node pulls the image unless it has it. `lack` says why it is still missing, and is empty on
   * success.
   */
  "get-image": kind<
    {
      readonly image: string;
      readonly registryAuth: string;
      /** Set if the image is only a spare copy. */
      readonly isSpare?: true;
      /** For `pull_policy: never`: the node only checks whether it has the image. */
      readonly skipsRegistry?: true;
    },
    ImageStatus
  >({
    timeoutMs: 11_000,
    decode: readImageStatus,
  }),
  /** The VOLUME paths of an image of the node's Engine; null if it has none of that name. */
  "image-volumes": kind<{ readonly image: string }, { readonly volumes: readonly string[] | null }>(
    {
      timeoutMs: 10_000,
      decode: value => {
        const { volumes } = fieldsOf(value);
        const pathOf = (item: unknown): string => boundedText(item, PATH_CHARS_MAX);
        return {
          volumes: Array.isArray(volumes) ? itemsOf(volumes, COMPOSE_MOUNTS_MAX, pathOf) : null,
        };
      },
    },
  ),
  /** Which of these images of services the node has. With `reserves`, it keeps them for some minutes. */
  "find-images": kind<
    { readonly images: readonly string[]; readonly reserves?: boolean },
    { readonly images: readonly string[] }
  >({
    timeoutMs: 5_000,
    decode: (value, question) => {
      const { images } = fieldsOf(value);
      return images === undefined ? null : { images: names(images, question.images.length) };
    },
  }),
  /**
   * The node removes these images in order, until its disk has enough space. If that is not enough, a
   * second request has `spare`.
   */
  "remove-images": kind<
    {
      readonly unneeded: readonly string[];
      readonly old: readonly string[];
      readonly spare?: readonly string[];
    },
    { readonly needsMore: boolean }
  >({
    timeoutMs: 120_000,
    decode: value => ({ needsMore: fieldsOf(value)["needsMore"] === true }),
  }),
  /** The names of the standalone containers with these addresses. */
  "container-names": kind<
    { readonly addrs: readonly string[] },
    { readonly containers: readonly { readonly addr: string; readonly names: readonly string[] }[] }
  >({
    timeoutMs: 3_000,
    decode: (value, { addrs }) => ({
      containers: itemsOf(fieldsOf(value)["containers"], addrs.length, item => ({
        addr: boundedText(fieldsOf(item)["addr"]),
        names: names(fieldsOf(item)["names"], CONTAINER_NAMES_MAX).filter(name =>
          SINGLE_LABEL.test(name),
        ),
      })),
    }),
  }),
  /** The standalone containers with these names, each with its project of docker compose. */
  "named-containers": kind<
    { readonly names: readonly string[] },
    { readonly containers: readonly { readonly name: string; readonly project: string }[] }
  >({
    timeoutMs: 3_000,
    decode: (value, asked) => ({
      containers: itemsOf(fieldsOf(value)["containers"], asked.names.length, item => ({
        name: boundedText(fieldsOf(item)["name"]),
        project: boundedText(fieldsOf(item)["project"]),
      })),
    }),
  }),
  /** The logs of the removed tasks of a service, by its name. */
  "kept-logs": kind<{ readonly service: string }, { readonly logs: readonly KeptLog[] }>({
    timeoutMs: 5_000,
    decode: value => ({ logs: decodeKeptLogs(value) }),
  }),
  /** A page of such a log in base64; empty after its end. */
  "kept-log": kind<
    { readonly service: string; readonly taskId: string; readonly offset: number },
    { readonly data: string }
  >({
    timeoutMs: 10_000,
    decode: value => ({ data: boundedText(fieldsOf(value)["data"], 2 * KEPT_PAGE_BYTES) }),
  }),
  "edge-requests": kind<
    Omit<EdgeRequestsQuestion, "kind">,
    { readonly requests: readonly EdgeRequest[] }
  >({
    timeoutMs: 3_000,
    decode: value => ({ requests: decodeEdgeRequests(value) }),
    pages: {
      next: (first, last, all) => olderRequests(first, last.requests, all.requests),
      join: (all, page) => ({ requests: [...page.requests, ...all.requests] }),
    },
  }),
  /** The HTTP status that a task gives for each check. None if the task has no process. */
  "site-answers": kind<
    { readonly taskId: string; readonly checks: readonly SiteCheck[]; readonly limitMs: number },
    SiteAnswers
  >({
    timeoutMs: 8_000,
    decode: value => ({
      statuses: itemsOf(fieldsOf(value)["statuses"], SITE_CHECKS_MAX, status => countOf(status)),
      locations: itemsOf(fieldsOf(value)["locations"], SITE_CHECKS_MAX, location =>
        boundedText(location, LOCATION_CHARS_MAX).replace(/[^!-~]/g, "?"),
      ),
    }),
  }),
  figures: kind<FiguresQuestion, FiguresPage>({
    timeoutMs: 5_000,
    decode: decodeFigures,
    pages: {
      next: (first, { nextMs }) => (nextMs === 0 ? null : { ...first, sinceMs: nextMs }),
      join: (all, page) => ({ ...page, subjects: [...all.subjects, ...page.subjects] }),
    },
  }),
  incidents: kind<Period & { readonly skip: number }, IncidentsPage>({
    timeoutMs: 5_000,
    decode: decodeIncidents,
    pages: {
      next: (first, { hasMore }, all) =>
        hasMore ? { ...first, skip: all.incidents.length } : null,
      join: (all, page) => ({ ...page, incidents: [...all.incidents, ...page.incidents] }),
    },
  }),
  /** A manager stores the incidents that the leader has recorded. */
  "keep-incidents": kind<{ readonly incidents: readonly Incident[] }, Nothing>({
    timeoutMs: 2_000,
    decode: nothing,
  }),
  /** The recent requests to each site. */
  "edge-traffic": kind<TrafficQuestion, { readonly sites: readonly SiteReport[] }>({
    timeoutMs: 1_000,
    decode: value => ({ sites: decodeTraffic(value) }),
  }),
  /**
   * The load of the host and its tasks. The first answer takes half a second, because it needs two
   * readings.
   */
  usage: kind<Nothing, NodeUsage>({ timeoutMs: 3_000, decode: decodeNodeUsage }),
  /** The load metrics that tasks serve. Metrics that could not be read are left out. */
  "task-metrics": kind<
    { readonly tasks: readonly { readonly taskId: string; readonly source: MetricSource }[] },
    { readonly values: readonly TaskMetric[] }
  >({
    timeoutMs: 3_000,
    decode: (value, { tasks }) => ({
      values: itemsOf(fieldsOf(value)["values"], tasks.length, decodeTaskMetric),
    }),
  }),
  /** The requests that a manager's API has answered. Clients ask for further pages. */
  requests: kind<Omit<RequestsQuestion, "kind">, RequestPage>({
    timeoutMs: 5_000,
    decode: decodeRequestPage,
  }),
  network: kind<{ readonly networkId: string }, NetworkReport>({
    timeoutMs: 3_000,
    decode: decodeNetworkReport,
  }),
  /** Opens ports for the probes of other nodes. They close by themselves if no "probe-close" follows. */
  "probe-open": kind<{ readonly plan: ProbePlan }, Nothing>({
    timeoutMs: PROBE_PHASE_MS,
    decode: nothing,
  }),
  "probe-run": kind<Nothing, ProbeReport>({ timeoutMs: PROBE_PHASE_MS, decode: decodeProbeReport }),
  /** Sends packets to a few hosts. The ports stay open for the next round. */
  "probe-links": kind<LinkProbe, LinkReport>({ timeoutMs: 15_000, decode: decodeLinkReport }),
  "probe-close": kind<Nothing, HeardReport>({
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
