import { isUndecided, publicJoinRefusal } from "../../src/model/state/mesh.ts";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";

/**
 * Tells whether `--encrypt-all` switches an existing cluster, and returns that. Without the flag, it
 * refuses the hosts that the leader would refuse only after they have been installed.
 */
export async function planEncryption(
  context: CliContext,
  manager: ApiClient,
  chosen: boolean | null,
  publicJoiners: readonly string[],
): Promise<boolean> {
  if (chosen === null && publicJoiners.length === 0) return false;
  const mesh = await manager.own("GET /swarmd/v1/mesh");
  if (chosen === null && isUndecided(mesh)) throw new CliError(publicJoinRefusal(publicJoiners));
  if (chosen === null || chosen === (mesh.encryptsAll ?? false)) return false;
  context.out(
    `Encryption between the hosts is turned ${chosen ? "on" : "off"}. Traffic stops for a few seconds.\n`,
  );
  return true;
}
