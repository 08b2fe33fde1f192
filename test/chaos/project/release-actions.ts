import { DATABASES, type Edits, MOUNTS } from "./checkout.ts";
import type { Command } from "./core/history.ts";
import type { Action } from "./core/plan.ts";
import { ABSENT } from "./observe.ts";
import { insist, swarmd, type User } from "./user.ts";

const ANY_RELEASE = {
  version: null,
  served: null,
  token: null,
  database: null,
  mount: null,
  cache: null,
  replicas: null,
};

/** The rounds of CI have these actions. Each backup is restored at the end, which takes long. */
const WITHOUT_BACKUP: readonly Action[] = ["deploy-broken", "change-secret", "rename"];

/** Deploys a new version of this kind. The user takes back edits that have failed. */
export async function deploy(
  user: User,
  kind = "good",
  edits: Partial<Edits> = {},
  flags = ["--remove-orphans"],
): Promise<Command> {
  const { checkout, chance } = user;
  const earlier = checkout.edits;
  const version = `${kind}-${chance.rng.uint32()}`;
  await checkout.edit({ ...edits, version });
  const waiting = chance.pick([[], ["-d", "--wait"]]);
  const backup = WITHOUT_BACKUP.includes(user.action) ? ["--no-backup"] : [];
  const effect = { ...checkout.edits, served: version, replicas: null, schema: null };
  const command = await swarmd(user, ["compose", "up", ...waiting, ...backup, ...flags], effect);
  if (command.code !== 0) await checkout.edit(earlier);
  return command;
}

function other<T>({ chance }: User, all: readonly T[], present: T): T {
  return chance.pick(all.filter(one => one !== present));
}

export const RELEASE_ACTIONS = {
  deploy: user => deploy(user),
  "deploy-broken": user => deploy(user, `broken-exit-${user.chance.int(0, 1)}`),
  "deploy-slow": user => deploy(user, "slow"),
  "change-secret": user => deploy(user, "good", { token: String(user.chance.rng.uint32()) }),
  "change-mounts": user =>
    deploy(user, "good", { mount: other(user, MOUNTS, user.checkout.edits.mount) }),
  rename: user => {
    const database = other(user, DATABASES, user.checkout.edits.database);
    return deploy(user, "good", { database }, user.chance.is(0.3) ? [] : undefined);
  },
  rollback: user => swarmd(user, ["stack", "rollback", "shop"], ANY_RELEASE),
  run: async user => {
    await user.checkout.write("data/settings", "unfinished\n");
    await swarmd(user, ["compose", "run", "-T", "notes", "sleep", "2"]);
    await user.checkout.write("data/settings", "finished\n");
  },
  "down-up": async user => {
    await swarmd(user, ["compose", "down", "--remove-orphans"], {
      ...ANY_RELEASE,
      version: ABSENT,
      database: ABSENT,
    });
    // After a failure of either, the project may be incomplete. `status` cannot know that.
    await insist(() => deploy(user));
  },
  scale: user => {
    const replicas = String(user.chance.int(1, 3));
    return swarmd(user, ["scale", `shop_web=${replicas}`], { replicas });
  },
} satisfies Record<string, (user: User) => Promise<unknown>>;
