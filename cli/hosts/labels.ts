import type { ApiClient } from "../client.ts";
import { updateNode } from "../node/update.ts";
import type { ApiNode } from "../types.ts";

/** Adds labels to a node, if it does not have them. */
export async function labelNode(
  manager: ApiClient,
  id: string,
  labels: Readonly<Record<string, string>>,
): Promise<void> {
  const { Spec } = await manager.get<ApiNode>(`/nodes/${id}`);
  if (Object.entries(labels).every(([name, value]) => Spec.Labels?.[name] === value)) return;
  await updateNode(manager, id, spec => ({ ...spec, Labels: { ...spec.Labels, ...labels } }));
}
