import type { LogSource, NodeAsker } from "../../src/control/ports.ts";
import type { LogRequest } from "../../src/model/node/assignment.ts";
import type {
  HeardReport,
  NetworkReport,
  ProbePlan,
  ProbeReport,
  ProgramSummary,
  TableSummary,
} from "../../src/model/node/data-path.ts";
import type { Incident } from "../../src/model/node/incidents.ts";
import type { LogMessage } from "../../src/model/node/logs.ts";
import type { NodeQuestion } from "../../src/model/node/questions.ts";
import type { NodeUsage } from "../../src/model/node/usage.ts";
import type { VolumeReport } from "../../src/model/node/volume-work.ts";
import { SELF_ID } from "./control-rig.ts";
import { pageFigures, pageIncidents } from "./page-history.ts";

/** The answers of the nodes of a simulated cluster. */

/** The log of a removed task. */
const KEPT_LOG = Buffer.from('["1000000000","stderr","an error before the first one\\n"]\n');
const FULL_BYTES = 1_500;
const TABLE: TableSummary = { services: 10, endpoints: 60, serving: 59, digest: "same" };
const PROGRAM: ProgramSummary = {
  hosts: 2,
  routes: 40,
  locals: 20,
  vips: 10,
  ports: 0,
  backends: 59,
};
const HOST_CPUS = 16;
const GIB = 2 ** 30;
/** No packet arrives at the second host from the third. */
const [DEAF, MUTE] = [2, 3];

/** Nodes with a correct data path, except for one blocked connection. */
export class PageNodes implements NodeAsker {
  /** By node id: the names of its volumes. */
  readonly volumes = new Map<string, readonly string[]>();
  /** The incidents beside those of the made-up week. */
  readonly incidents: Incident[] = [];
  readonly #plans = new Map<string, ProbePlan>();
  /** The one node that has figures. */
  #historian: string | undefined;

  async ask(
    nodeId: string,
    question: NodeQuestion,
  ): Promise<NetworkReport | ProbeReport | HeardReport | object> {
    switch (question.kind) {
      case "network":
        return {
          problem: "",
          told: TABLE,
          wanted: PROGRAM,
          programmed: PROGRAM,
          auditedAtMs: Date.now() - 2_000,
          repairs: 1,
          findings: [{ atMs: Date.now() - 3_600_000, what: "a missing route" }],
        };
      case "probe-open":
        this.#plans.set(nodeId, question.plan);
        return {};
      case "probe-run":
        return this.#probe(nodeId);
      case "measure-volumes":
        return this.#measure(nodeId, question.names);
      case "kept-logs": {
        const log = {
          taskId: "removed",
          service: question.service,
          slot: 1,
          fromMs: 1,
          untilMs: 1,
        };
        return { logs: nodeId === SELF_ID ? [{ ...log, bytes: KEPT_LOG.length }] : [] };
      }
      case "kept-log":
        // A page ends inside the line.
        return {
          data: KEPT_LOG.subarray(question.offset, question.offset + 30).toString("base64"),
        };
      case "usage":
        return this.#usage(nodeId);
      case "figures":
        this.#historian ??= nodeId;
        return nodeId === this.#historian ? pageFigures(question) : { subjects: [] };
      case "incidents":
        return { incidents: [...pageIncidents().incidents, ...this.incidents], hasMore: false };
      default:
        return { plain: [], sealed: [] };
    }
  }

  progress(): { readonly sent: number; readonly programmed: number } {
    return { sent: 7, programmed: 7 };
  }

  expected(): TableSummary {
    return TABLE;
  }

  #measure(nodeId: string, names: readonly string[]): VolumeReport {
    const size = { bytes: GIB, files: 10, changedAtMs: 1 };
    const volumes = (this.volumes.get(nodeId) ?? [])
      .filter(name => names.includes(name))
      .map(name => ({ name, obstacle: "", isEmpty: false, size, labels: {}, containers: [] }));
    return { volumes, room: { bytes: 100 * GIB, files: 1e6 }, hasRsync: true };
  }

  /** Each host uses other amounts, always the same. */
  #usage(nodeId: string): NodeUsage {
    const part = [...nodeId].reduce((sum, char) => sum + char.charCodeAt(0), 0) % HOST_CPUS;
    return { host: { cpus: part / 2, memoryBytes: (part + 6) * GIB }, tasks: [] };
  }

  #probe(nodeId: string): ProbeReport {
    const plan = this.#plans.get(nodeId);
    const plain = (plan?.others ?? []).map(({ index }) => {
      const isBlocked = plan?.self.index === MUTE && index === DEAF;
      return { index, reachedBytes: isBlocked ? 0 : FULL_BYTES };
    });
    const control = (plan?.managers ?? []).map(({ nodeId: id }) => ({ nodeId: id, problem: "" }));
    const sizes = { underlayMtu: FULL_BYTES, triedBytes: FULL_BYTES };
    const faults = { problem: "", sealedProblem: "", troubles: [] };
    return { ...sizes, ...faults, sealedTriedBytes: 0, plain, sealed: null, control };
  }
}

const LOGGED = 60;
/** Lines before those, which only a request for the whole log gets. More than the page keeps. */
export const OLDER_LINES = 5_300;
const SLOW_EVERY = 20;
const LINE_EVERY_MS = 900;
const NS_PER_MS = 1_000_000n;

/** Logs whose lines contain markup and colour codes. */
export class PageLogs implements LogSource {
  readonly #endMs = Date.now();

  async *subscribe({ taskIds, options }: LogRequest, signal: AbortSignal) {
    const first = options.tail === -1 && options.sinceMs === 0 ? 1 - OLDER_LINES : 1;
    for (let i = first; i <= LOGGED; i += 1) {
      const isSlow = i % SLOW_EVERY === 0;
      const usual = isSlow ? "<b>slow</b>: 1204 ms" : `\u001b[32mGET\u001b[0m /cart/${i} 200`;
      const text = i === 1 - OLDER_LINES ? "the <i>first</i> error" : usual;
      const line: LogMessage = {
        taskId: taskIds[0] ?? "unknown",
        nodeId: "unknown",
        attrs: {},
        stream: isSlow ? "stderr" : "stdout",
        timestampNs: BigInt(this.#endMs - (LOGGED - i) * LINE_EVERY_MS) * NS_PER_MS,
        data: Buffer.from(`${text}\n`),
      };
      yield [line];
    }
    if (!options.follow) return;
    await new Promise(resolve => signal.addEventListener("abort", resolve, { once: true }));
  }
}
