import { type MeshStatus, rotationWaitText } from "../../../model/answers/data-path-status.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import { type MeshState, meshOf } from "../../../model/state/mesh.ts";
import { hostnameOf } from "../../../model/state/rows.ts";
import { lacksOnlyDaemon } from "../../../model/state/serving.ts";
import { isSupported } from "../../../model/state/versions.ts";
import type { StateView } from "../../../model/state/view.ts";
import { ADMINS, VIEWERS } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { checkEncryptionPorts } from "../../core/conflicts/cluster-ports.ts";
import { rpcError } from "../../core/errors.ts";
import { clusterOf } from "../../core/lookup.ts";
import {
  hasEncryptedNetwork,
  meshLaggards,
  namesOf,
  nextMesh,
  nodesWithoutRotation,
} from "../../core/networks/mesh-rotation.ts";
import { operation } from "../../operation.ts";

function getMesh(ctx: OperationContext): MeshStatus {
  return statusOf(ctx.view, meshOf(clusterOf(ctx.view)));
}

/** Gives the mesh (the WireGuard tunnels) new keys. A second rotation at once would drop keys in use. */
async function rotateMesh(ctx: OperationContext): Promise<MeshStatus> {
  return ctx.exclusive(["mesh"], async () => {
    const cluster = clusterOf(ctx.view);
    const current = meshOf(cluster);
    if (!current.settled) {
      const text = `the keys of generation ${current.generation} are not in use everywhere yet`;
      throw rpcError(
        "failed_precondition",
        `${text}: ${rotationWaitText(statusOf(ctx.view, current))}`,
      );
    }
    if (!hasEncryptedNetwork(ctx.view)) {
      const text = "no network is encrypted, so there are no keys to rotate";
      const make = "`swarmd network create --opt encrypted NAME` creates one";
      throw rpcError("failed_precondition", `${text}: ${make}`);
    }
    const old = namesOf(nodesWithoutRotation(ctx.view));
    if (old.length > 0) {
      const text = "nodes of an older version cannot rotate their keys and would be cut off";
      throw rpcError("failed_precondition", `${text}: upgrade swarmd on ${old.join(", ")} first`);
    }
    const mesh = nextMesh(current, ctx.tokens.newMeshKey(), ctx.nowMs);
    await ctx.submit([patchOf("cluster", cluster, { mesh })]);
    return statusOf(ctx.view, mesh);
  });
}

function statusOf(view: StateView, mesh: MeshState): MeshStatus {
  const { generation, settled, startedAtMs } = mesh;
  const late = settled ? [] : meshLaggards(view, mesh);
  const withoutDaemon = namesOf(late.filter(lacksOnlyDaemon));
  const { encryptsAll, hasOptedOut } = clusterOf(view);
  return {
    generation,
    settled,
    startedAtMs,
    waitingFor: namesOf(late),
    ...(withoutDaemon.length > 0 && { withoutDaemon }),
    ...(encryptsAll && { encryptsAll }),
    ...(hasOptedOut && { hasOptedOut }),
  };
}

/**
 * Turns encryption of all networks on or off. Networks that were created as encrypted stay so. To undo a
 * failed attempt is not to choose unencrypted traffic.
 */
async function encryptAll(
  ctx: OperationContext,
  { isOn, isUndo }: { readonly isOn: boolean; readonly isUndo?: boolean },
): Promise<MeshStatus> {
  await ctx.exclusive(["networks", "ports"], async () => {
    if (isOn) {
      checkEncryptionPorts(ctx.view);
      checkNodesEncrypt(ctx.view);
    }
    const outdated = [...ctx.view.table("networks").all()].filter(
      ({ isEncryptedByCluster = false }) => isEncryptedByCluster !== isOn,
    );
    const networks = outdated.map(
      ({ id }): Change => ({
        op: "patch",
        table: "networks",
        id,
        fields: { isEncryptedByCluster: isOn },
      }),
    );
    const { id } = clusterOf(ctx.view);
    const fields = { encryptsAll: isOn, ...(!isOn && !isUndo && { hasOptedOut: true as const }) };
    await ctx.submit([{ op: "patch", table: "cluster", id, fields }, ...networks]);
  });
  return getMesh(ctx);
}

/** Refuses if a node cannot encrypt, because it would lose all its networks. */
function checkNodesEncrypt(view: StateView): void {
  for (const node of view.table("nodes").all()) {
    const overlay = node.description?.overlay;
    if (overlay === undefined || overlay.problem !== "") continue;
    if (overlay.publicKey !== "" && isSupported(node)) continue;
    const fix = isSupported(node)
      ? "install wireguard-tools there (wireguard-go too if the kernel lacks it), and restart swarmd"
      : "upgrade swarmd there";
    throw rpcError(
      "failed_precondition",
      `node ${hostnameOf(node)} cannot encrypt all networks: ${fix}`,
    );
  }
}

export const MESH_OPERATIONS = {
  /** The state of the last key rotation of the encrypted mesh. */
  "mesh.get": operation({ kind: "leader", access: VIEWERS, run: getMesh }),
  /** Starts a key rotation. Refused while another is in progress. */
  "mesh.rotate": operation({ kind: "write", repeatable: false, access: ADMINS, run: rotateMesh }),
  /** Encrypts all networks, or only those that ask for it. The nodes replace their tunnels. */
  "mesh.encrypt": operation({ kind: "write", repeatable: true, access: ADMINS, run: encryptAll }),
};
