import { assert } from "../../../base/errors.ts";
import type {
  DoctorFinding,
  DoctorReport,
  NetworkStatus,
  NodeOnNetwork,
} from "../../../model/answers/data-path-status.ts";
import { askAll } from "../../../model/node/ask.ts";
import { type NetworkReport, PROBE_PHASE_MS } from "../../../model/node/data-path.ts";
import type { Question } from "../../../model/node/questions.ts";
import { hostnameOf, isEncrypted, type Network, type Node } from "../../../model/state/rows.ts";
import { shownNetworkStatus } from "../../access/sight.ts";
import { ADMINS, checkSeen, ofAnyProject } from "../../access/subjects.ts";
import { askerOf, type OperationContext, submitInParts } from "../../context.ts";
import { clusterOf, findNetwork } from "../../core/lookup.ts";
import {
  diagnose,
  type HostAnswers,
  type ProbedHost,
  type ProbeSetup,
  planProbes,
} from "../../core/networks/doctor.ts";
import { linkChanges, probedLinks } from "../../core/networks/links.ts";
import {
  dataPathProblems,
  endpointsOn,
  nodesOn,
  servicesOn,
} from "../../core/networks/network-status.ts";
import { slowRotation, subnetClashes } from "../../core/networks/state-findings.ts";
import { operation } from "../../operation.ts";
import type { Ref } from "../../views.ts";

/** Three phases on all hosts, with time for a node that does not answer. */
const DOCTOR_TIMEOUT_MS = 4 * PROBE_PHASE_MS;

async function networkStatus(ctx: OperationContext, args: Ref): Promise<NetworkStatus> {
  const network = findNetwork(ctx.view, args.ref);
  const members = nodesOn(ctx.view, network);
  const question = { kind: "network", networkId: network.id } as const;
  const { answers, silent } = await askAll(
    askerOf(ctx),
    members.map(({ id }) => id),
    question,
    ctx.signal,
  );
  const nodes = members.map(node =>
    nodeOnNetwork(ctx, network, node, answers.get(node.id) ?? silent.get(node.id) ?? ""),
  );
  return {
    id: network.id,
    name: network.spec.Name,
    encrypted: isEncrypted(network),
    subnets: network.subnets.map(({ subnet }) => subnet),
    services: servicesOn(ctx.view, network),
    nodes: nodes.sort((a, b) => (a.hostname < b.hostname ? -1 : 1)),
    inStep: nodes.every(({ problems }) => problems.length === 0),
  };
}

/** `report` is the node's answer, or the reason why there is none. */
function nodeOnNetwork(
  ctx: OperationContext,
  network: Network,
  node: Node,
  report: NetworkReport | string,
): NodeOnNetwork {
  const asker = askerOf(ctx);
  const sequence = asker.progress(node.id);
  return {
    nodeId: node.id,
    hostname: nameOf(node),
    endpoints: endpointsOn(ctx.view, network, node.id),
    sequence: sequence === null ? null : { sent: sequence.sent, programmed: sequence.programmed },
    report: typeof report === "string" ? null : report,
    problems: dataPathProblems(sequence, asker.expected(network.id), report),
  };
}

function nameOf(node: Node): string {
  return hostnameOf(node) || node.id;
}

/** Probes in three phases, each on all hosts: start listening, send, and report what has arrived. */
async function doctor(ctx: OperationContext): Promise<DoctorReport> {
  const asker = askerOf(ctx);
  return ctx.exclusive(["network doctor"], async () => {
    const { setup, findings } = setupOf(ctx);
    const { signal } = ctx;
    const plans = planProbes(setup);
    const open = (id: string): Question<"probe-open"> => {
      const plan = plans.get(id);
      assert(plan !== undefined, `node ${id} has no plan of probes`);
      return { kind: "probe-open", plan };
    };
    const opened = await askAll(asker, [...plans.keys()], open, signal);
    const ready = [...opened.answers.keys()];
    const probes = await askAll(asker, ready, { kind: "probe-run" }, signal);
    const heard = await askAll(asker, ready, { kind: "probe-close" }, signal);
    const answers = new Map<string, HostAnswers>();
    for (const id of plans.keys()) {
      answers.set(id, {
        probe: probes.answers.get(id) ?? opened.silent.get(id) ?? probes.silent.get(id) ?? "",
        heard: heard.answers.get(id) ?? null,
      });
    }
    await submitInParts(ctx, linkChanges(ctx.view, probedLinks(ctx.view, answers)));
    return diagnose(setup, answers, findings);
  });
}

/** The nodes that take part. Each node that cannot is a finding. */
function setupOf(ctx: OperationContext): {
  readonly setup: ProbeSetup;
  readonly findings: readonly DoctorFinding[];
} {
  const hosts: ProbedHost[] = [];
  const findings: DoctorFinding[] = [];
  for (const node of ctx.view.table("nodes").all()) {
    const hostname = nameOf(node);
    const why = whyNotProbed(node);
    if (why !== null) findings.push({ what: "node", from: hostname, to: "", ...why });
    else {
      const { addr = "", translated = false } = node.description?.overlay ?? {};
      hosts.push({ nodeId: node.id, hostname, index: node.overlayIndex ?? 0, addr, translated });
    }
  }
  findings.push(...slowRotation(ctx.view, ctx.nowMs), ...subnetClashes(ctx.view));
  const members = [...ctx.view.table("members").all()];
  const setup: ProbeSetup = {
    hosts,
    managers: members.map(({ nodeId, addr }) => ({ nodeId, addr })),
    dataPathPort: clusterOf(ctx.view).dataPathPort,
    encrypted: [...ctx.view.table("networks").all()].some(isEncrypted),
  };
  return { setup, findings };
}

function whyNotProbed(node: Node): Pick<DoctorFinding, "problem" | "advice"> | null {
  if (node.status.state !== "ready") {
    const problem = `the node is ${node.status.state}: ${node.status.message || "no session"}`;
    return {
      problem,
      advice: "check that the host and its daemon are running and can reach the managers",
    };
  }
  const overlay = node.description?.overlay;
  if (overlay === undefined) {
    const problem = "overlay networks are off: the daemon was started without them";
    return { problem, advice: "start it there without --network-plugin none" };
  }
  if (overlay.problem !== "") {
    const problem = `overlay networks are off: ${overlay.problem}`;
    return { problem, advice: "fix the reported problem and restart the daemon there" };
  }
  if (node.overlayIndex !== undefined && overlay.addr !== "") return null;
  const problem = "it has not joined the data path yet";
  return { problem, advice: "try again in a moment" };
}

export const DATA_PATH_OPERATIONS = {
  /** The state of a network on every node. The leader asks them. */
  "network.status": operation({
    kind: "leader",
    access: { role: "view", on: ofAnyProject, check: checkSeen, show: shownNetworkStatus },
    run: networkStatus,
  }),
  /** Probes the connections between all hosts. */
  "network.doctor": operation({
    kind: "leader",
    timeoutMs: DOCTOR_TIMEOUT_MS,
    access: ADMINS,
    run: doctor,
  }),
};
