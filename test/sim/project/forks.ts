import { MS_PER_HOUR } from "../../../src/base/units.ts";
import type { ForkAction } from "../../chaos/project/core/plan.ts";
import { forkLeftoversOf } from "./observe.ts";
import type { Scene } from "./scene.ts";
import type { User } from "./user.ts";

/** What users do with forks. Each container of a fork destroys its data (seal.ts). */

async function untilNothingIsLeft(scene: Scene): Promise<void> {
  for (const untilMs = scene.clock.nowMs() + MS_PER_HOUR; ; await scene.sleep(5_000)) {
    const left = forkLeftoversOf(scene);
    if (left.length === 0) return;
    if (scene.clock.nowMs() > untilMs)
      throw new Error(`after an hour, there is ${left.join(", ")}`);
  }
}

export const FORKING: Readonly<Record<ForkAction, (user: User) => Promise<void>>> = {
  fork: async user => {
    const { chance } = user;
    // The second command refreshes the fork.
    for (const source of chance.shuffle(["", chance.pick(["", " --at 0s"])]))
      await user.compose(`fork --yes shop-test${source}`);
    await user.insist(
      () => user.run("compose -p shop-test down -v"),
      /there is no|not found|no compose file/i,
    );
    await untilNothingIsLeft(user.scene);
  },
  "check-start": async user => {
    await user.insist(() => user.run("bucket check --start"));
    await untilNothingIsLeft(user.scene);
  },
  "kill-rehearsal": async user => {
    const { scene, chance, checkout } = user;
    const earlier = checkout.edits;
    checkout.edits = { ...earlier, version: `slow-${chance.rng.uint32()}` };
    const killAfterMs = chance.int(500, 40_000);
    await user.compose("up --rehearse --dry-run --remove-orphans", {}, { killAfterMs });
    checkout.edits = earlier;
    // Its request may still be on its way.
    await scene.sleep(10_000);
    await untilNothingIsLeft(scene);
  },
};
