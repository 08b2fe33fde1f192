import { errorMessage } from "../../../base/errors.ts";
import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { type PayloadFile, Payloads } from "../../../model/node/payload.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { StateView } from "../../../model/state/view.ts";
import {
  sameTemplates,
  samplePlaceholders,
  serviceBudget,
} from "../../../model/validation/templates.ts";
import { rpcError } from "../errors.ts";

/**
 * Evaluates the templates in a service's secrets and configs as a node does. So a faulty template
 * is refused when the service is created. An update that does not change them is not checked. Throws
 * invalid_argument.
 */
export function checkPayloads(view: StateView, spec: ServiceSpec, present?: ServiceSpec): void {
  if (present !== undefined && sameTemplates(spec, present)) return;
  const files = payloadsOf(view, spec);
  const templates = files.filter(file => file.spec.Templating !== undefined);
  if (templates.length === 0) return;
  const payloads = new Payloads(files, {
    placeholders: samplePlaceholders(spec),
    env: readService(spec).env,
    budget: serviceBudget(),
  });
  for (const file of templates) {
    try {
      payloads.dataOf(file);
    } catch (error) {
      throw rpcError("invalid_argument", `${file.kind} ${file.spec.Name}: ${errorMessage(error)}`);
    }
  }
}

function payloadsOf(view: StateView, spec: ServiceSpec): readonly PayloadFile[] {
  const service = readService(spec);
  const secrets = service.secrets.map(ref => ({
    kind: "secret" as const,
    file: ref.File,
    row: view.table("secrets").get(ref.SecretID ?? ""),
  }));
  const configs = service.configs.map(ref => ({
    kind: "config" as const,
    file: ref.File,
    row: view.table("configs").get(ref.ConfigID ?? ""),
  }));
  // A reference without `File`, such as a credential spec, is not mounted in the container.
  return [...secrets, ...configs].flatMap(({ kind, file, row }) =>
    file === undefined || row === undefined
      ? []
      : [{ kind, name: file.Name ?? "", spec: row.spec }],
  );
}
