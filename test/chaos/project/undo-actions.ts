import { trueTime } from "./clock.ts";
import type { Facts } from "./core/history.ts";
import type { UndoAction } from "./core/plan.ts";
import { UNDOING } from "./core/undo-actions.ts";
import { factsOf } from "./observe.ts";
import { deploy } from "./release-actions.ts";
import { askSite } from "./site.ts";
import { insist, swarmd, type User } from "./user.ts";

export function playUndo(user: User, action: UndoAction): Promise<unknown> {
  const { world } = user;
  const schemaFacts = async (): Promise<Facts> => {
    return { schema: (await askSite(world.sound[0], "postgres", "schema")).join(" ") };
  };
  return UNDOING[action]({
    compose: (words, effect) => swarmd(user, ["compose", ...words.split(" ")], effect, schemaFacts),
    deploy: kind => deploy(user, kind),
    setCache: cache => {
      user.checkout.edits = { ...user.checkout.edits, cache };
    },
    runCron: () => swarmd(user, ["cron", "run", "shop_report"]),
    insist,
    versions: async () => {
      const { version, cache, schema } = await factsOf(world, schemaFacts());
      return { ...(version && { version }), ...(cache && { cache }), ...(schema && { schema }) };
    },
    healed: () => world.healed,
    trueTime: atMs => trueTime(world.jumps, atMs),
    restores: world.restores,
  });
}
