import type { ManagerInfo, NodeView } from "../../control/views.ts";
import { GENERIC_RESOURCE } from "../../model/api/api-shapes.ts";
import { readNodeDescription } from "../../model/node/node-report.ts";
import { asGoJson } from "../../model/service/spec-json.ts";
import { conditionLabels, hasCondition } from "../../model/state/conditions.ts";
import {
  heldCertificate,
  hostnameOf,
  type Node,
  type NodeDescription,
} from "../../model/state/rows.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { metaDto, optional } from "./common.ts";
import { tlsInfoOfNode } from "./tls.ts";

/** Docker's `Node`. `manager` is its member of the Raft group, null for workers. */
export function nodeDto(view: NodeView, manager: ManagerInfo | null): object {
  const { node } = view;
  return {
    ...metaDto(node),
    Spec: {
      ...optional("Name", node.spec.Name),
      Labels: node.spec.Labels ?? {},
      Role: node.spec.Role,
      Availability: node.spec.Availability,
    },
    Description: {
      ...optional("Hostname", hostnameOf(node)),
      ...descriptionDto(node.description),
      TLSInfo: node.description === null ? {} : tlsInfoOfNode(heldCertificate(node), view),
    },
    Status: {
      State: node.status.state,
      ...optional("Message", statusMessage(node)),
      ...optional("Addr", shownAddress(node.status.addr)),
    },
    ...(manager === null
      ? {}
      : {
          ManagerStatus: {
            ...optional("Leader", manager.leader),
            Reachability: manager.reachable ? "reachable" : "unreachable",
            Addr: manager.addr,
          },
        }),
  };
}

function descriptionDto(stored: NodeDescription | null): object {
  if (stored === null) return { Platform: {}, Resources: {}, Engine: {} };
  const description = readNodeDescription(stored);
  const { resources } = description;
  return {
    Platform: { Architecture: description.architecture, OS: description.os },
    Resources: {
      NanoCPUs: resources.nanoCpus,
      MemoryBytes: resources.memoryBytes,
      ...optional(
        "GenericResources",
        resources.generic.map(resource => asGoJson(GENERIC_RESOURCE, resource)),
      ),
    },
    Engine: {
      EngineVersion: description.engineVersion,
      ...(Object.keys(description.engineLabels).length > 0
        ? { Labels: description.engineLabels }
        : {}),
      ...optional(
        "Plugins",
        description.plugins.map(plugin => ({ Type: plugin.type, Name: plugin.name })),
      ),
    },
  };
}

/** Reports a stopped Engine, or else the node's faults such as "Engine hangs", or else its stored message. */
function statusMessage(node: Node): string {
  if (hasCondition(node, "engine-stopped")) return waitReason("engineLost", {});
  return conditionLabels(node) || node.status.message;
}

/** The host of an address such as `10.0.0.1:2377` or `[fd00::1]:2377`. */
export function shownAddress(addr: Node["status"]["addr"]): string {
  const bracketed = /^\[(.+)\](?::\d+)?$/.exec(addr);
  if (bracketed !== null) return bracketed[1] ?? addr;
  const plain = /^([^:]+):\d+$/.exec(addr);
  return plain?.[1] ?? addr;
}
