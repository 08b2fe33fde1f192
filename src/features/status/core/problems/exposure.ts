import type { Finding } from "../../../../model/answers/problem.ts";
import type { NamedSpec } from "../../../../model/api/service-spec.ts";
import {
  addressAdvice,
  hasOnlyIngressExit,
  isOnInternalNetworks,
  portsWithoutAddress,
  portText,
  privateUse,
} from "../../../../model/service/exposure.ts";
import { INTERNAL_LABEL } from "../../../../model/service/options/internal.ts";
import { readService } from "../../../../model/service/read-service.ts";
import type { StateView } from "../../../../model/state/view.ts";

/**
 * What the leader would close in a new service. A service keeps it if an earlier release or swarm mode has
 * deployed it, until the user decides.
 */

export function openPortFinding(view: StateView, spec: NamedSpec): Finding | null {
  const service = readService(spec);
  const ofAll =
    service.isCompose && isOnInternalNetworks(view, spec) ? "on internal networks" : null;
  const open = portsWithoutAddress(service).flatMap(port => {
    const use = privateUse(service, port) ?? ofAll;
    return use === null ? [] : { port, text: `${portText(port)} (${use})` };
  });
  const [first] = open;
  if (first === undefined) return null;
  const ports = [...new Set(open.map(({ text }) => text))].join(" and ");
  return {
    kind: "port",
    level: "warning",
    text: `${spec.Name} publishes ${ports} on every address of the hosts`,
    detail:
      "Unless a firewall blocks it, anybody can connect. " +
      `To close it, write ${addressAdvice(first.port, "127.0.0.1")}. ` +
      "If it is intended, write 0.0.0.0 as the address.",
    command: `swarmd service inspect --pretty ${spec.Name}`,
  };
}

export function wayOutFinding(view: StateView, spec: NamedSpec): Finding | null {
  if (
    readService(spec).isInternal ||
    !isOnInternalNetworks(view, spec) ||
    !hasOnlyIngressExit(view, spec)
  )
    return null;
  return {
    kind: "port",
    level: "warning",
    text: `${spec.Name} can connect to the outside, although all its networks are internal`,
    detail:
      `To close that way, add the label ${INTERNAL_LABEL}=true. ` +
      "If it is intended, add a network that is not internal.",
    command: `swarmd service inspect --pretty ${spec.Name}`,
  };
}
