import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { withHostNamesOf, withPortsOf } from "../../../model/service/edit-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import { publishedKey } from "../../../model/service/service-port.ts";
import type { Service } from "../../../model/state/rows.ts";
import { normalizeServiceSpec, validateServiceSpec } from "../../../model/validation/service.ts";
import { checkServiceUpdate, checkServiceVersion } from "../../access/services.ts";
import { ofService } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { checkNewPorts } from "../../core/conflicts/cluster-ports.ts";
import { checkPortsFree } from "../../core/conflicts/conflicts.ts";
import { checkHostNames } from "../../core/conflicts/host-names.ts";
import { outOfSequence } from "../../core/errors.ts";
import { findService, visibleServices } from "../../core/lookup.ts";
import { closingNotes, withClosedPorts } from "../../core/services/closed-ports.ts";
import { updateServiceChanges } from "../../core/services/service-rows.ts";
import { operation } from "../../operation.ts";
import type { None, Versioned } from "../../views.ts";

interface Changed {
  readonly service: Service;
  readonly spec: NamedSpec;
}

/** The fixed ports of the new spec, and the current ports that no changed spec asks for. */
function portsOf({ service, spec }: Changed, asked: ReadonlySet<string | null>) {
  const own = readService(spec).ports.filter(port => publishedKey(port) !== null);
  return [...own, ...service.endpoint.ports.filter(port => !asked.has(publishedKey(port)))];
}

interface ChangePortsArgs {
  readonly services: readonly Versioned[];
  readonly withHostNames?: boolean;
}

/**
 * Changes only the published ports of services, and their host names if asked. All services change in one
 * write, because each may get what another gives up.
 */
async function changePorts(ctx: OperationContext, args: ChangePortsArgs): Promise<None> {
  await ctx.exclusive(["ports", "host names"], async () => {
    const changed = args.services.map(({ ref, version, spec: sent }): Changed => {
      const service = findService(ctx.view, ref);
      if (service.version !== version) throw outOfSequence();
      const wanted = normalizeServiceSpec(sent);
      const withPorts = withPortsOf(service.spec, wanted);
      const asked = args.withHostNames ? withHostNamesOf(withPorts, wanted) : withPorts;
      validateServiceSpec(asked, service.spec);
      const spec = withClosedPorts(ctx.view, asked);
      for (const note of closingNotes(asked, spec, service.spec)) ctx.warn(note);
      checkNewPorts(ctx.view, spec, service.spec);
      return { service, spec };
    });
    const next = new Map(changed.map(({ service, spec }) => [service.id, { ...service, spec }]));
    const all = [...visibleServices(ctx.view)].map(service => next.get(service.id) ?? service);
    for (const { service, spec } of changed) {
      const others = all.filter(({ id }) => id !== service.id);
      checkPortsFree(spec, others);
      checkHostNames(ctx.view, { id: service.id, spec }, service.spec, others);
    }
    const asked = new Set(changed.flatMap(({ spec }) => readService(spec).ports.map(publishedKey)));
    await ctx.submit(
      changed.flatMap(change => {
        const update = { spec: change.spec, updateStatus: null, ports: portsOf(change, asked) };
        return updateServiceChanges(change.service, update, ctx);
      }),
    );
  });
  return {};
}

export const SERVICE_PORT_OPERATIONS = {
  /** Changes the published ports of several services at once, so that they can exchange them. */
  "service.ports": operation({
    kind: "write",
    repeatable: false,
    access: {
      role: "deploy",
      on: (asked, { services }) => services.flatMap(service => ofService(asked, service)),
      check: (asked, args) => {
        for (const service of args.services) {
          checkServiceVersion(asked, service);
          checkServiceUpdate(asked, { ...service, fallbackName: "" });
        }
        return args;
      },
    },
    run: changePorts,
  }),
};
