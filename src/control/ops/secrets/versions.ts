import { withObjectIds } from "../../../model/service/edit-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import { powersIn } from "../../access/powers.ts";
import { checkOperation } from "../../access/rules.ts";
import { created, ofService } from "../../access/subjects.ts";
import { againIfStale, type OperationContext } from "../../context.ts";
import { checkPayloads } from "../../core/conflicts/payloads.ts";
import { servicesUsing } from "../../core/conflicts/references.ts";
import { updateServiceChanges } from "../../core/services/service-rows.ts";
import {
  type ObjectTable,
  objectIdsOf,
  objectNamed,
  revise,
} from "../../core/services/versions.ts";
import { dryRunContext } from "../../dry-run.ts";
import { operation } from "../../operation.ts";
import type { Create } from "../../views.ts";
import { OBJECT_KINDS, readObject } from "./secrets.ts";

/** Replaces the content of a secret or config under the same name (core/services/versions.ts). */

interface ReviseArgs extends Create {
  readonly table: ObjectTable;
  /** Whether the services with an earlier version get the new one. */
  readonly rolls: boolean;
  /** Whether a compose file gives the content by `content` or a variable (see `Secret`). */
  readonly isInline?: boolean;
}

export interface Revised {
  readonly id: string;
  /** False if the name had this content already. */
  readonly isNew: boolean;
  /** The ids of the updated services. */
  readonly services: readonly string[];
}

async function reviseObject(ctx: OperationContext, args: ReviseArgs): Promise<Revised> {
  const { view } = ctx;
  const { table, rolls, isInline } = args;
  const spec = readObject(args.table, args.spec);
  const versions = (): readonly string[] =>
    view
      .table(table)
      .unordered()
      .filter(row => (row.versionOf ?? row.spec.Name) === spec.Name)
      .map(row => row.id);
  const { noun } = OBJECT_KINDS[table];
  const attempt = async (): Promise<Revised> => {
    const { id, changes } = revise(view, table, { spec, ...(isInline && { isInline }) }, args.id);
    const isNew = objectNamed(view, table, spec.Name)?.id !== id;
    const earlier = new Set(versions().filter(other => other !== id));
    const users = rolls
      ? servicesUsing(view, serviceSpec =>
          objectIdsOf(serviceSpec).some(other => earlier.has(other)),
        )
      : [];
    const next = users.map(service => {
      checkOperation(ctx, { role: "deploy", on: ofService }, { ref: service.id });
      const newest = withObjectIds(service.spec, (_, ref) => (earlier.has(ref.id) ? id : ref.id));
      return { service, update: { spec: newest, updateStatus: null } };
    });
    const updates = next.flatMap(({ service, update }) =>
      updateServiceChanges(service, update, ctx),
    );
    if (next.length > 0 && spec.Templating !== undefined) {
      // Evaluate the new template for each service on a copy of the state, before anything is written.
      const dryRun = await dryRunContext(ctx);
      await dryRun.submit(changes);
      for (const { update } of next) checkPayloads(dryRun.view, update.spec);
    }
    if (changes.length + updates.length > 0) await ctx.submit([...changes, ...updates]);
    return { id, isNew, services: users.map(service => service.id) };
  };
  const locks = [
    `version/${spec.Name}` as const,
    ...versions().map(id => `${noun}/${id}` as const),
  ];
  return ctx.exclusive(locks, () => againIfStale(attempt));
}

export const VERSION_OPERATIONS = {
  /** Gives the name of a secret or config a new content, or creates it. */
  "object.revise": operation({
    kind: "write",
    repeatable: true,
    access: {
      role: "deploy",
      on: ({ view }, args) => {
        const spec = readObject(args.table, args.spec);
        const { noun } = OBJECT_KINDS[args.table];
        // New content needs an admin if a service with host privileges (`powers`) would get it when deployed.
        const users = servicesUsing(view, serviceSpec => {
          const { secrets, configs } = readService(serviceSpec);
          return args.table === "secrets"
            ? secrets.some(ref => ref.SecretName === spec.Name)
            : configs.some(ref => ref.ConfigName === spec.Name);
        });
        const isNew =
          revise(view, args.table, { spec }, args.id).id !==
          objectNamed(view, args.table, spec.Name)?.id;
        const powers = isNew ? users.flatMap(user => powersIn(view, user.spec)) : [];
        return created(noun, spec).map(subject => ({ ...subject, powers }));
      },
    },
    run: reviseObject,
  }),
};
