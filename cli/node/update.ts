import { againIfOutdated, eachOf } from "../changes.ts";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import type { ApiInfo, ApiNode } from "../types.ts";

async function selfId(client: ApiClient): Promise<string> {
  return (await client.get<ApiInfo>("/info")).Swarm.NodeID;
}

export async function resolveSelf(client: ApiClient, ref: string): Promise<string> {
  if (ref !== "self") return ref;
  const id = await selfId(client);
  // If this node is in no cluster, this request fails with a clearer error.
  if (id === "") await client.get("/nodes");
  return id;
}

/** Reads, edits and writes a node. */
export async function updateNode(
  client: ApiClient,
  ref: string,
  edit: (spec: ApiNode["Spec"]) => ApiNode["Spec"],
): Promise<ApiNode> {
  const path = `/nodes/${encodeURIComponent(await resolveSelf(client, ref))}`;
  return againIfOutdated(async () => {
    const node = await client.get<ApiNode>(path);
    const version = node.Version.Index;
    await client.post(`/nodes/${node.ID}/update`, edit(node.Spec), { version });
    return node;
  });
}

export async function setRole(
  context: CliContext,
  refs: readonly string[],
  role: "manager" | "worker",
): Promise<void> {
  const client = context.client();
  await eachOf(context, refs, async ref => {
    const id = await resolveSelf(client, ref);
    const node = await client.get<ApiNode>(`/nodes/${encodeURIComponent(id)}`);
    if (node.Spec.Role === role) {
      context.out(`Node ${ref} is already a ${role}.\n`);
      return;
    }
    await updateNode(client, ref, spec => ({ ...spec, Role: role }));
    context.out(
      role === "manager"
        ? `Node ${ref} promoted to a manager in the swarm.\n`
        : `Manager ${ref} demoted in the swarm.\n`,
    );
  });
}
