import type { Commands } from "../../base/commands.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import {
  FIREWALLD_TABLE,
  firewalldChanges,
  foreignChains,
  iptablesChanges,
  nftChanges,
} from "../core/firewalls.ts";
import { meshDevice } from "../core/names.ts";

/**
 * Lets the tunnels inside the encrypted mesh pass the host's firewall, or undoes that. A packet passes
 * only if every table accepts it, so a table of swarmd's own cannot do this.
 */
export async function setMeshFirewall(
  { commands, logger }: { readonly commands: Commands; readonly logger: Logger },
  isOpen: boolean,
): Promise<void> {
  const read = (...command: readonly string[]): Promise<string> =>
    commands.run(command).catch((error: unknown) => {
      logger.debug("the host has no such firewall", { error: errorMessage(error) });
      return "";
    });
  const changes = [
    ...iptablesChanges(await read("iptables", "-w", "-S"), isOpen),
    ...firewalldChanges(await read(...FIREWALLD_TABLE), [1, 2].map(meshDevice), isOpen),
  ];
  for (const chain of foreignChains(await read("nft", "list", "chains"))) {
    const listing = await read("nft", "-a", "list", "chain", ...chain.name);
    changes.push(...nftChanges(chain, listing, isOpen));
  }
  for (const change of changes) {
    await commands.run(change).catch((error: unknown) => {
      logger.warn("cannot change the firewall for encrypted networks", {
        error: errorMessage(error),
      });
    });
  }
}
