import { errorMessage } from "../../base/errors.ts";
import { ACCEPT_RULES, forwardChanges, USER_CHAIN } from "../../overlay/core/forwarding.ts";
import type { HostStep } from "./step.ts";

/** Release 0.1 accepted the packets of published ports in DOCKER-USER, before the users' own rules. */
export const acceptRules: HostStep = {
  what: "accept the packets of published ports after the rules of users",
  async run({ hasOverlay, commands, logger }) {
    if (!hasOverlay) return;
    for (const program of ["iptables", "ip6tables"]) {
      const listing = await commands.run([program, "-w", "-S"]).catch((error: unknown) => {
        // The host lacks the program or IPv6, so that release could not add rules either.
        logger.debug("no rules to migrate", { program, error: errorMessage(error) });
        return "";
      });
      const old = ACCEPT_RULES.map(rule => [USER_CHAIN, ...rule]).filter(rule =>
        listing.split("\n").includes(["-A", ...rule].join(" ")),
      );
      if (old.length === 0) continue;
      // The new rules come first, so that published ports stay open throughout.
      for (const change of [...forwardChanges(listing), ...old.map(rule => ["-D", ...rule])]) {
        await commands.run([program, "-w", ...change]);
      }
    }
  },
};
