import { closingNotes } from "../../../control/core/services/closed-ports.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { openPorts } from "../../../model/service/exposure.ts";
import { readService } from "../../../model/service/read-service.ts";
import { stackOf, unscoped } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";

/** What a plan says about published ports. `after` is the state after the deployment of the specs `sent`. */

export function portNotes(after: StateView, sent: readonly NamedSpec[]): readonly string[] {
  return sent.flatMap(spec => closingNotes(spec, after.serviceByName(spec.Name)?.spec ?? spec));
}

export function openPortsOf(after: StateView, sent: readonly NamedSpec[]): readonly string[] {
  return sent.flatMap(({ Name, Labels }) => {
    const open = openPorts(readService(after.serviceByName(Name)?.spec)).map(
      ({ PublishedPort, TargetPort, Protocol }) => {
        const port = PublishedPort || `a free port for ${TargetPort}`;
        return Protocol === "tcp" ? `${port}` : `${port}/${Protocol}`;
      },
    );
    return open.length === 0 ? [] : `${unscoped(stackOf(Labels), Name)}: ${open.join(", ")}`;
  });
}
