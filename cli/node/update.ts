import { againIfOutdated, changeEach } from "../changes.ts";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import type { ApiInfo, ApiNode } from "../types.ts";

export async function resolveSelf(client: ApiClient, ref: string): Promise<string> {
  if (ref !== "self") return ref;
  const id = (await client.get<ApiInfo>("/info")).Swarm.NodeID;
  // If this node is in no cluster, this request fails with a clearer error.
  if (id === "") await client.get("/nodes");
  return id;
}

export async function readNode(client: ApiClient, ref: string): Promise<ApiNode> {
  return client.get(`/nodes/${encodeURIComponent(await resolveSelf(client, ref))}`);
}

/** Reads, edits and writes a node. */
export async function updateNode(
  client: ApiClient,
  ref: string,
  edit: (spec: ApiNode["Spec"]) => ApiNode["Spec"],
): Promise<ApiNode> {
  return againIfOutdated(async () => {
    const node = await readNode(client, ref);
    const version = node.Version.Index;
    await client.post(`/nodes/${node.ID}/update`, edit(node.Spec), { version });
    return node;
  });
}

/** The manager that gets the requests cannot serve any after its own demotion. */
async function withSelfLast(
  client: ApiClient,
  refs: readonly string[],
): Promise<readonly string[]> {
  const { ID, Spec, Description } = await readNode(client, "self");
  const isSelf = (ref: string): boolean =>
    ID.startsWith(ref) || ["self", Spec.Name, Description?.Hostname].includes(ref);
  return refs.toSorted((a, b) => Number(isSelf(a)) - Number(isSelf(b)));
}

export async function setRole(
  context: CliContext,
  refs: readonly string[],
  role: "manager" | "worker",
): Promise<void> {
  const client = context.client();
  const ordered = role === "worker" && refs.length > 1 ? await withSelfLast(client, refs) : refs;
  await changeEach(context, ordered, async ref => {
    const node = await readNode(client, ref);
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
