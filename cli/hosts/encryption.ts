import { type ApiClient, ApiError } from "../client.ts";
import type { CliContext } from "../context.ts";
import { tryEncryption } from "../network/encrypt-all.ts";
import type { ApiNode } from "../types.ts";
import { isPrivate } from "./core/addresses.ts";

/** A running cluster is not switched without being asked, because its connections would pause. */
export async function warnIfUnencrypted(
  context: CliContext,
  manager: ApiClient,
  publicJoiners: readonly string[],
): Promise<void> {
  if (publicJoiners.length === 0 || (await manager.own("GET /swarmd/v1/mesh")).encryptsAll) return;
  context.out(
    `Warning: ${publicJoiners.join(", ")} will join at a public address.\n` +
      "  Traffic between containers is NOT encrypted, except in networks with the option encrypted.\n" +
      "  To encrypt all of it, first run: swarmd update --encrypt-all\n",
  );
}

/**
 * Encrypts all networks of a new cluster if its hosts reach each other over the internet. A single host
 * with a public address counts, because later hosts will.
 */
export async function encryptIfPublic(context: CliContext, manager: ApiClient): Promise<void> {
  const nodes = await manager.get<ApiNode[]>("/nodes");
  if (nodes.every(({ Status }) => isPrivate(Status.Addr ?? ""))) return;
  // A failed test must not take the encryption from a cluster that was restored with it.
  if ((await manager.own("GET /swarmd/v1/mesh")).encryptsAll) return;
  context.out(
    nodes.length === 1
      ? "The cluster uses a public address: encrypting all traffic to hosts that join later\n"
      : "The hosts use public addresses: encrypting all traffic between them\n",
  );
  const problem = await tryEncryption(context, manager).catch((error: unknown) => {
    if (error instanceof ApiError) return error.message;
    throw error;
  });
  if (problem === "") return;
  context.warn(
    `Traffic between containers on different hosts is NOT encrypted:\n${problem}\n` +
      "Fix this, and run: swarmd update --encrypt-all",
  );
}
