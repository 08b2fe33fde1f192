import { SwarmError } from "../../../base/errors.ts";
import { askAll } from "../../../model/node/ask.ts";
import { MAX_PROBE_TARGETS } from "../../../model/node/data-path.ts";
import type { Question } from "../../../model/node/questions.ts";
import { isOnTrial, TRIAL_TIMEOUT_MS } from "../../../model/state/mesh.ts";
import { isEncrypted, type Node } from "../../../model/state/rows.ts";
import { ADMINS } from "../../access/subjects.ts";
import { askerOf, type OperationContext } from "../../context.ts";
import { isIngress } from "../../core/conflicts/references.ts";
import { clusterOf, findNode } from "../../core/lookup.ts";
import {
  haveExchanged,
  type TrialAnswers,
  trialFailure,
  witnessesOf,
} from "../../core/networks/admission.ts";
import { operation } from "../../operation.ts";
import type { Ref } from "../../views.ts";

const CONNECT_WAIT_MS = 30_000;
/** A probe that gets no reply lasts 7 s. This limit is for a host that has died and is not down yet. */
const ANSWER_WAIT_MS = 20_000;
/** A round may fail because a host has not got the other's key yet, or is busy with another probe. */
const ROUNDS = 3;
/** The questions whether a joiner listens: their number, the wait for each, and the pause after it. */
const LISTEN = { tries: 10, waitMs: 2_000, pauseMs: 100 };

/** Ends the trial of a new node (core/networks/admission.ts), or throws what it lacks. */
async function admit(ctx: OperationContext, { ref }: Ref): Promise<object> {
  const node = (): Node => findNode(ctx.view, ref);
  const { id, admitAs } = node();
  if (!admitAs || !isOnTrial(node())) return {};
  const isConnected = (): boolean =>
    node().status.state === "ready" && node().overlayIndex !== undefined;
  await ctx.waitFor(["nodes"], isConnected, CONNECT_WAIT_MS);
  if (!isConnected()) {
    const text = "this node is not ready for the test of encryption: check that Docker Engine runs";
    throw new SwarmError("failed_precondition", text);
  }
  await tryTunnels(ctx, node());
  const fields = { spec: { ...node().spec, Availability: admitAs }, admitAs: null };
  await ctx.submit([{ op: "patch", table: "nodes", id, fields }]);
  return {};
}

async function tryTunnels(ctx: OperationContext, joiner: Node): Promise<void> {
  const witnesses = witnessesOf(ctx.view, joiner).slice(0, MAX_PROBE_TARGETS);
  // Without the ingress network, which every host has, idle hosts have no tunnels to try.
  const networks = ctx.view.table("networks").unordered();
  if (!networks.some(network => isIngress(network) && isEncrypted(network))) return;
  if (witnesses.length > 0) await untilListening(ctx, joiner);
  let open = witnesses;
  for (let round = 1; open.length > 0; round += 1) {
    // A host runs one probe at a time.
    const answers = await ctx.exclusive(["network doctor"], () => probe(ctx, joiner, open));
    open = open.filter(witness => !haveExchanged(joiner, witness, answers));
    const failure = trialFailure(joiner, { passed: witnesses.length - open.length, open }, answers);
    if (failure === null) return;
    if (round === ROUNDS) throw failure;
  }
}

/**
 * A node is ready a moment before it has its session and its tunnels, and a round that began then would be
 * lost. A probe without targets only makes it listen. If it never does, the rounds report why.
 */
async function untilListening(ctx: OperationContext, joiner: Node): Promise<void> {
  for (let tries = 0; tries < LISTEN.tries; tries += 1) {
    const answers = await probe(ctx, joiner, [], LISTEN.waitMs);
    if (typeof answers.get(joiner.id) === "object") return;
    await ctx.waitFor([], () => false, LISTEN.pauseMs);
  }
}

/** Has the joiner and the witnesses send each other small packets. */
async function probe(
  ctx: OperationContext,
  joiner: Node,
  witnesses: readonly Node[],
  waitMs = ANSWER_WAIT_MS,
): Promise<TrialAnswers> {
  const question = (id: string): Question<"probe-links"> => ({
    kind: "probe-links",
    targets: (id === joiner.id ? witnesses : [joiner]).flatMap(node => node.overlayIndex ?? []),
    managers: [],
    dataPathPort: clusterOf(ctx.view).dataPathPort,
    plain: false,
    encrypted: true,
    mtus: { plain: 0, sealed: 0 },
  });
  const ids = [joiner, ...witnesses].map(({ id }) => id);
  const { answers, silent } = await askAll(askerOf(ctx), ids, question, ctx.signal, waitMs);
  return new Map(ids.map(id => [id, answers.get(id) ?? silent.get(id) ?? ""]));
}

export const ADMISSION_OPERATIONS = {
  /** Tests the encrypted tunnels of a node that is joining, and then gives it its availability. */
  "node.admit": operation({
    kind: "write",
    repeatable: true,
    timeoutMs: TRIAL_TIMEOUT_MS,
    access: ADMINS,
    run: admit,
  }),
};
