import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { sameService } from "../../src/model/service/spec-equality.ts";
import { againIfOutdated } from "../changes.ts";
import type { CliContext } from "../context.ts";
import { servicePath } from "../service/write.ts";
import type { ApiService } from "../types.ts";

/** Changes one deployed service, without a release. Writes nothing if `edit` changes nothing. */
export function editSpec(
  context: CliContext,
  name: string,
  edit: (spec: NamedSpec) => NamedSpec,
): Promise<void> {
  const client = context.client();
  return againIfOutdated(async () => {
    const { ID, Spec, Version } = await client.get<ApiService>(servicePath(name), {
      insertDefaults: false,
    });
    const body = edit(Spec);
    if (sameService(Spec, body)) return;
    const { Warnings } = await client.call<{ readonly Warnings?: readonly string[] | null }>(
      "POST",
      `/services/${ID}/update`,
      { body, query: { version: Version.Index } },
    );
    for (const warning of Warnings ?? []) context.warn(warning);
  });
}
