import { activeScale } from "../../src/model/service/replicas.ts";
import type { CliContext } from "../context.ts";
import type { ApiService } from "../types.ts";

/** Says why services whose replicas follow their load have as many as they have. */
export async function tellScaling(
  context: CliContext,
  services: readonly ApiService[],
): Promise<void> {
  const scaled = services.filter(({ Spec }) => activeScale(Spec) !== null);
  const answers = await Promise.all(
    scaled.map(({ ID }) =>
      context.client().own("GET /swarmd/v1/scaling", { query: { service: ID } }),
    ),
  );
  for (const { service, text } of answers.flat()) context.warn(`${service}: ${text}`);
}
