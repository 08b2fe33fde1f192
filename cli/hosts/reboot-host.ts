import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { ServiceReport } from "../../src/model/answers/service-report.ts";
import {
  REBOOT_DUE_LABEL,
  REBOOT_LABEL,
  REBOOT_REQUIRED_FILE,
} from "../../src/model/state/reboot.ts";
import { ApiError } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type Wait } from "../follow.ts";
import { awaitDrain, prepareDrain } from "../node/drain.ts";
import { updateNode } from "../node/update.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { awaitOutcome } from "../outcome/wait.ts";
import { patiently } from "../patience.ts";
import type { ApiInfo, ApiNode } from "../types.ts";
import { FailedMove, followMoves } from "../volume/moves.ts";
import { type Turn, turnOf, turnText } from "./core/reboot.ts";
import { nameOf } from "./membership.ts";
import type { RemoteHost } from "./remote-host.ts";
import { withHost } from "./routes.ts";

const POLL_MS = 1_000;
/** `examples/dns` needs 7 s for its checks, and resolvers keep its answer for 10 s. */
const VISITORS_LEAVE_MS = 30_000;
export const AGAIN = "The reboot has stopped. Run the command again to continue";

/** A system container shares the kernel's id with its host, so the start of its first process counts too. */
const BOOT = `started=$(sed 's/.*) //' /proc/1/stat | cut -d ' ' -f 20)
echo "$(cat /proc/sys/kernel/random/boot_id)/$started"`;
/** Debian and Ubuntu create the file. Fedora and its relatives have the program. */
const IS_NEEDED = `if [ -e ${REBOOT_REQUIRED_FILE} ] ||
  { command -v needs-restarting && ! needs-restarting -r; } >/dev/null
then echo needed; fi`;
/** The delay lets ssh return first. */
const REBOOT =
  "systemd-run --quiet --on-active=1 --timer-property=AccuracySec=100ms systemctl reboot";

/** Throws if the host is this machine. */
export async function examineHost(
  host: RemoteHost,
): Promise<{ readonly boot: string; readonly isNeeded: boolean }> {
  const [boot = "", needed] = (await host.run(`${BOOT}\n${IS_NEEDED}`)).split("\n");
  const { stdout: own } = await promisify(execFile)("sh", ["-c", BOOT]);
  if (boot === own.trim()) {
    throw new CliError(
      `this command runs on ${host.name}, and would not survive its reboot: run it elsewhere`,
    );
  }
  return { boot, isNeeded: needed === "needed" };
}

/** Reboots one host, or completes its interrupted reboot. `context` asks another manager. */
export async function rebootHost(
  context: CliContext,
  node: ApiNode,
  { timeout, isLast }: { readonly timeout: string; readonly isLast: boolean },
): Promise<void> {
  const name = nameOf(node);
  const tell = (step: string): void => context.out(`${name}: ${step}\n`);
  const earlier = turnOf({ labels: node.Spec.Labels ?? {} });
  const { boot } = await withHost(context, node, examineHost);
  const reports = await patiently(context, () => reportsBefore(context));
  const turn = earlier ?? {
    availability: node.Spec.Availability,
    boot,
    broken: reports.services.filter(lacksTasks).map(({ id }) => id),
  };
  if (boot === turn.boot) {
    await switchToStandbys(context, node, timeout);
    tell("replacing its tasks");
    await vacate(context, node, turn, timeout);
    tell("rebooting");
    await withHost(context, node, host => host.run(REBOOT));
  }
  await waitFor(context, { timeout }, () => whyNotBack(context, node, turn));
  await endTurn(context, node, turn, [REBOOT_LABEL, REBOOT_DUE_LABEL]);
  // Nothing is left to continue after the last host, so the same command would reboot all again.
  const afterwards = isLast ? "All reboots are done: do not repeat the command" : AGAIN;
  // After an interruption, only the node's label knows which services have worked.
  const services = reports.services
    .filter(({ id }) => !turn.broken.includes(id))
    .map(({ id }) => id);
  await awaitOutcome(
    context,
    { kind: "reboot", services, before: reports },
    { timeout, afterwards, everyMs: POLL_MS },
  );
  tell("ready");
}

/** The host becomes the standby of its volumes. One that cannot move waits for it, like any other volume. */
export async function switchToStandbys(
  context: CliContext,
  node: ApiNode,
  timeout: string,
): Promise<void> {
  for (const tried = new Set<string>(); ;) {
    // Each move takes the other volumes of its services along.
    const volumes = await patiently(context, () => context.client().own("GET /swarmd/v1/volumes"));
    const { name = "", standby } =
      volumes.find(
        volume =>
          volume.nodeId === node.ID &&
          volume.state === "in use" &&
          volume.standby?.hostname &&
          !tried.has(volume.name),
      ) ?? {};
    if (standby === undefined) return;
    tried.add(name);
    context.out(`${nameOf(node)}: switching ${name} to its standby on ${standby.hostname}\n`);
    try {
      const moves = await context.client().own("POST /swarmd/v1/volumes/{node}/{name}/move", {
        params: { node: node.ID, name },
        query: { to: standby.hostname, plan: false },
      });
      await followMoves(context, moves, { timeout });
    } catch (error) {
      if (!(error instanceof ApiError || error instanceof FailedMove)) throw error;
      context.warn(`The services of ${name} are down during the reboot: ${error.message}`);
    }
  }
}

/** Replacements start while the node is paused. The drain then stops the tasks that wait for it. */
async function vacate(
  context: CliContext,
  node: ApiNode,
  turn: Turn,
  timeout: string,
): Promise<void> {
  const client = context.client();
  const handOver = () =>
    patiently(context, () =>
      client.own("GET /swarmd/v1/nodes/{ref}/hand-over", { params: { ref: node.ID } }),
    );
  const become = (Availability: string): Promise<unknown> =>
    updateNode(client, node.ID, spec => {
      const Labels = { ...spec.Labels, [REBOOT_LABEL]: turnText(turn) };
      return { ...spec, Availability, Labels };
    });
  // A leader of an earlier release refuses this before anything is changed.
  await handOver();
  try {
    const drain = await prepareDrain(context, node);
    if (node.Spec.Availability !== "drain") await become("pause");
    await waitFor(context, { timeout }, async () => {
      const { waiting, fault } = await handOver();
      if (fault !== "") throw new CliError(`${nameOf(node)} is not rebooted, because ${fault}`);
      return waiting.length === 0 ? "" : `${waiting.join(", ")} must run on another node`;
    });
    await become("drain");
    const drainedAtMs = context.nowMs();
    await awaitDrain(context, drain, { timeout, afterwards: AGAIN });
    await untilVisitorsLeft(context, node, drainedAtMs);
  } catch (error) {
    await endTurn(context, node, turn, [REBOOT_LABEL]);
    throw error;
  }
}

/** The reverse proxy of a drained host still serves, but fails the checks of balancers and name servers. */
export async function untilVisitorsLeft(
  context: CliContext,
  node: ApiNode,
  drainedAtMs: number,
): Promise<void> {
  const { isOn, sites, nodes } = await patiently(context, () =>
    context.client().own("GET /swarmd/v1/edge"),
  );
  const isOneOfSeveral =
    nodes.length > 1 && nodes.some(({ hostname }) => hostname === nameOf(node));
  if (!isOn || sites.length === 0 || !isOneOfSeveral) return;
  await waitFor(context, {}, async () =>
    context.nowMs() >= drainedAtMs + VISITORS_LEAVE_MS ? "" : "new visitors must go to other hosts",
  );
}

async function endTurn(
  context: CliContext,
  { ID }: ApiNode,
  { availability }: Turn,
  labels: readonly string[],
): Promise<void> {
  await patiently(context, () =>
    updateNode(context.client(), ID, spec => {
      const kept = Object.entries(spec.Labels ?? {}).filter(([key]) => !labels.includes(key));
      return { ...spec, Availability: availability, Labels: Object.fromEntries(kept) };
    }),
  );
}

/** Empty when the host has rebooted and does its part in the cluster. */
async function whyNotBack(context: CliContext, node: ApiNode, turn: Turn): Promise<string> {
  const name = nameOf(node);
  const state = await withHost(context, node, async host => {
    if ((await examineHost(host)).boot === turn.boot) return "it has not rebooted";
    return (await (await host.client()).get<ApiInfo>("/info")).Swarm.LocalNodeState;
  }).catch((error: unknown) => {
    // While it reboots, ssh and then its daemon fail in many ways.
    if (error instanceof Error) return error.message;
    throw error;
  });
  if (state === "locked") {
    throw new CliError(
      `${name} is locked: run \`swarmd unlock\` there, then run this command again`,
    );
  }
  if (state !== "active") return `${name} must come back: ${state}`;
  const { Status, ManagerStatus } = await patiently(context, () =>
    context.client().get<ApiNode>(`/nodes/${node.ID}`),
  );
  const isUp = Status.State === "ready" && ManagerStatus?.Reachability !== "unreachable";
  return isUp ? "" : `${name} must be ready`;
}

function lacksTasks({ missing, condition }: ServiceReport): boolean {
  return (
    missing > 0 || ["crash-loop", "no-host", "hosts-away", "dependency-failed"].includes(condition)
  );
}

/** Waits until `missing` returns nothing. */
function waitFor(
  context: CliContext,
  wait: Partial<Wait>,
  missing: () => Promise<string>,
): Promise<void> {
  return follow(context, { afterwards: AGAIN, everyMs: POLL_MS, ...wait }, async () => {
    const reason = await missing();
    return reason === "" ? undefined : new Pending(reason);
  });
}
