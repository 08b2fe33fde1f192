import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import { mergeSwarmSpec } from "../../control/core/swarm-spec.ts";
import { SWARM_SPEC_SHAPE } from "../../model/api/api-shapes.ts";
import { sameSpec } from "../../model/service/spec-equality.ts";
import { normalizeSwarmSpec, type SentSwarmSpec } from "../../model/validation/cluster.ts";
import { swarmDto } from "../dto/swarm.ts";
import type { Exchange } from "../exchange.ts";
import { badVersion, boolParam, strictBoolParam, versionParam } from "../http/query.ts";
import { NODE_STATE_TEXT, noManager } from "../node-state.ts";
import type { ApiRoute } from "../route.ts";
import {
  decodeInitRequest,
  decodeJoinRequest,
  readInitRequest,
  readJoinRequest,
} from "../swarm-requests.ts";

async function inspect(exchange: Exchange): Promise<void> {
  exchange.reply(200, swarmDto(await exchange.run("swarm.get", {})));
}

function refuseIfInSwarm(exchange: Exchange): void {
  if (exchange.deps.lifecycle.state().localNodeState === "inactive") return;
  throw new SwarmError("unavailable", NODE_STATE_TEXT.alreadyInSwarm);
}

async function init(exchange: Exchange): Promise<void> {
  const body = decodeInitRequest(await exchange.json());
  if (body["ForceNewCluster"] !== true) refuseIfInSwarm(exchange);
  const request = readInitRequest(body);
  const { lifecycle } = exchange.deps;
  // Only `--force-new-cluster` gets here on a node that is in a cluster, whose state it keeps.
  const keepsState = lifecycle.state().localNodeState !== "inactive";
  const nodeId = await lifecycle.init(request, exchange.signal);
  if (keepsState) {
    const sent = normalizeSwarmSpec(body["Spec"]);
    await applySettingsAfterForce(exchange, sent, request.autoLockManagers).catch(
      (error: unknown) => {
        throw new SwarmError(
          isSwarmError(error) ? error.code : "internal",
          `the new cluster runs, but without the requested settings: ${errorMessage(error)}. ` +
            "Set them with `swarmd update`",
        );
      },
    );
  }
  exchange.reply(200, nodeId);
}

/** A new leader may change the cluster's row between the read and the update. */
const FORCED_UPDATE_TRIES = 5;

/**
 * Applies the requested settings after `--force-new-cluster`, which keeps the old cluster's spec (moby
 * initClusterSpec). Unlike in swarm mode, a request without autolock does not turn autolock off.
 */
async function applySettingsAfterForce(
  exchange: Exchange,
  sent: SentSwarmSpec,
  locks: boolean,
): Promise<void> {
  const noRotations = {
    rotateWorkerToken: false,
    rotateManagerToken: false,
    rotateUnlockKey: false,
  };
  const EncryptionConfig = locks ? { AutoLockManagers: true } : {};
  for (let tries = 1; ; tries += 1) {
    const { version, spec: present } = await exchange.run("swarm.get", {});
    const spec = mergeSwarmSpec(present, { ...sent, EncryptionConfig });
    if (sameSpec(SWARM_SPEC_SHAPE, spec, present)) return;
    try {
      await exchange.run("swarm.update", { version, spec, ...noRotations });
      return;
    } catch (error) {
      if (!isSwarmError(error, "out_of_sequence") || tries === FORCED_UPDATE_TRIES) throw error;
    }
  }
}

async function join(exchange: Exchange): Promise<void> {
  const body = decodeJoinRequest(await exchange.json());
  refuseIfInSwarm(exchange);
  await exchange.deps.lifecycle.join(readJoinRequest(body), exchange.signal);
  exchange.replyEmpty(200);
}

async function leave(exchange: Exchange): Promise<void> {
  const { lifecycle } = exchange.deps;
  if (lifecycle.state().localNodeState === "inactive") {
    // The node has left already, but may still have volumes to move out of the standbys' storage pool.
    if (await lifecycle.finishLeaving(exchange.signal)) return exchange.replyEmpty(200);
    throw new SwarmError("unavailable", NODE_STATE_TEXT.noSwarm);
  }
  const force = boolParam(exchange.query, "force");
  if (!force) await refuseManagerLeave(exchange);
  await lifecycle.leave(force, exchange.signal);
  exchange.replyEmpty(200);
}

const LEAVE_AS_MANAGER =
  "You are attempting to leave the swarm on a node that is participating as a manager. ";
const LEAVE_RESTORE =
  "The only way to restore a swarm that has lost consensus is to reinitialize it with " +
  "`--force-new-cluster`. Use `--force` to suppress this message.";

/**
 * Docker's error for a manager that leaves without force. It says what would be lost (moby
 * cluster.Leave).
 */
async function refuseManagerLeave(exchange: Exchange): Promise<void> {
  const { lifecycle } = exchange.deps;
  const refuse = (text: string): SwarmError => new SwarmError("unavailable", text);
  const state = lifecycle.state();
  if (state.localNodeState === "locked") {
    throw refuse(
      "Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this " +
        "message.",
    );
  }
  if (!state.isManager) return;
  const control = exchange.controlOrNull();
  if (control === null) {
    throw refuse(
      `${LEAVE_AS_MANAGER}Doing so may lose the consensus of your cluster. ${LEAVE_RESTORE}`,
    );
  }
  const { managers } = await control.call("system.status", {}, exchange.signal);
  const reachable = managers.filter(manager => manager.reachable).length;
  const losesQuorum = reachable - 1 < Math.floor(managers.length / 2) + 1;
  if (reachable === 1 && managers.length === 1) {
    throw refuse(
      `${LEAVE_AS_MANAGER}Removing the last manager erases all current state of the swarm. ` +
        "Use `--force` to ignore this message. ",
    );
  }
  const loss = losesQuorum
    ? `Removing this node leaves ${reachable - 1} managers out of ${managers.length}. Without a ` +
      "Raft quorum your swarm will be inaccessible. "
    : "";
  throw refuse(LEAVE_AS_MANAGER + loss + LEAVE_RESTORE);
}

function rotateParam(query: URLSearchParams, name: string): boolean {
  return strictBoolParam(query, name, raw => `invalid value for ${name}: ${raw}`);
}

async function update(exchange: Exchange): Promise<void> {
  const { query } = exchange;
  const args = {
    spec: await exchange.jsonObject("swarm.Spec"),
    version: versionParam(query, badVersion("swarm")),
    rotateWorkerToken: rotateParam(query, "rotateWorkerToken"),
    rotateManagerToken: rotateParam(query, "rotateManagerToken"),
    rotateUnlockKey: rotateParam(query, "rotateManagerUnlockKey"),
  };
  const control = exchange.control();
  await control.call("swarm.update", args, exchange.signal);
  exchange.replyEmpty(200);
}

async function unlockKey(exchange: Exchange): Promise<void> {
  // Throws Docker's error on a node that is not a manager.
  exchange.control();
  const key = await exchange.deps.lifecycle.unlockKey(exchange.signal);
  exchange.reply(200, { UnlockKey: key });
}

async function unlock(exchange: Exchange): Promise<void> {
  const { lifecycle } = exchange.deps;
  const body = await exchange.jsonObject("swarm.UnlockRequest");
  const state = lifecycle.state();
  if (exchange.controlOrNull() !== null)
    throw new SwarmError("already_exists", "swarm is not locked");
  if (state.localNodeState !== "locked") throw noManager(state);
  await lifecycle.unlock(String(body["UnlockKey"] ?? ""), exchange.signal);
  exchange.replyEmpty(200);
}

export const SWARM_ROUTES = [
  { method: "GET", pattern: "/swarm", access: "operations", isLogged: true, handler: inspect },
  { method: "POST", pattern: "/swarm/init", access: "admin", handler: init },
  { method: "POST", pattern: "/swarm/join", access: "admin", handler: join },
  { method: "POST", pattern: "/swarm/leave", access: "admin", handler: leave },
  { method: "POST", pattern: "/swarm/update", access: "operations", handler: update },
  {
    method: "GET",
    pattern: "/swarm/unlockkey",
    access: "admin",
    isLogged: true,
    handler: unlockKey,
  },
  { method: "POST", pattern: "/swarm/unlock", access: "admin", handler: unlock },
] as const satisfies readonly ApiRoute[];
