import type { Config, Secret } from "../../../model/state/rows.ts";
import {
  normalizeConfigSpec,
  normalizeSecretSpec,
  validateConfigSpec,
  validateSecretSpec,
} from "../../../model/validation/objects.ts";
import type { Asked } from "../../access/powers.ts";
import { sees, shownConfig, shownLabels } from "../../access/sight.ts";
import { checkLabels, created, ofAnyProject, ofConfig, ofSecret } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { refuseInUse, servicesUsing } from "../../core/conflicts/references.ts";
import { outOfSequence, rpcError } from "../../core/errors.ts";
import { configTest, secretTest } from "../../core/filters.ts";
import { findConfig, findSecret } from "../../core/lookup.ts";
import { type ObjectTable, objectIdsOf, pruneVersions } from "../../core/services/versions.ts";
import { operation } from "../../operation.ts";
import type { Create, Filters, Ref, Versioned } from "../../views.ts";
import { createOnce } from "../creation.ts";

/** All that differs between writing secrets and writing configs. */
export const OBJECT_KINDS = {
  secrets: {
    noun: "secret",
    normalize: normalizeSecretSpec,
    validate: validateSecretSpec,
    find: findSecret,
    on: ofSecret,
  },
  configs: {
    noun: "config",
    normalize: normalizeConfigSpec,
    validate: validateConfigSpec,
    find: findConfig,
    on: ofConfig,
  },
} as const;

export function readObject(table: ObjectTable, sent: unknown): Secret["spec"] {
  const spec = OBJECT_KINDS[table].normalize(sent);
  OBJECT_KINDS[table].validate(spec);
  return spec;
}

/** Removes a secret's data, which the API never returns. Only nodes whose tasks need it get it. */
function withoutData(secret: Secret): Secret {
  const { Data: _, ...spec } = secret.spec;
  return { ...secret, spec };
}

function listSecrets(
  ctx: OperationContext,
  args: { readonly filters: Filters },
): readonly Secret[] {
  const wanted = secretTest(args.filters);
  return [...ctx.view.table("secrets").all()].filter(wanted).map(withoutData);
}

function getSecret(ctx: OperationContext, args: Ref): Secret {
  return withoutData(findSecret(ctx.view, args.ref));
}

function listConfigs(
  ctx: OperationContext,
  args: { readonly filters: Filters },
): readonly Config[] {
  return [...ctx.view.table("configs").all()].filter(configTest(args.filters));
}

function getConfig(ctx: OperationContext, args: Ref): Config {
  return findConfig(ctx.view, args.ref);
}

/** Name and data cannot be changed (SwarmKit controlapi UpdateSecret, UpdateConfig). */
function checkOnlyLabels(row: Secret | Config, sent: Secret["spec"] | Config["spec"]): void {
  const dataChanges = (sent.Data ?? "") !== "" && sent.Data !== row.spec.Data;
  if (sent.Name === row.spec.Name && !dataChanges) return;
  throw rpcError("invalid_argument", "only updates to Labels are allowed", "only-labels");
}

function creation(table: ObjectTable) {
  const { noun, normalize } = OBJECT_KINDS[table];
  return operation<Create, { readonly id: string }>({
    kind: "write",
    repeatable: true,
    access: { role: "deploy", on: (_asked, { spec }) => created(noun, normalize(spec)) },
    run: async (ctx, { id, spec: sent }) => {
      const row = { id, spec: readObject(table, sent) };
      await createOnce(ctx, { table, ...row }, () => [{ op: "create", table, row }]);
      return { id };
    },
  });
}

function update(table: ObjectTable) {
  const { normalize, find, on } = OBJECT_KINDS[table];
  return operation<Versioned>({
    kind: "write",
    repeatable: false,
    access: {
      role: "operate",
      on,
      check: (asked, args) => {
        const { Name, Labels } = find(asked.view, args.ref).spec;
        checkLabels(asked, Name, Labels, normalize(args.spec).Labels);
        return args;
      },
    },
    run: async (ctx, args) => {
      const sent = normalize(args.spec);
      const row = find(ctx.view, args.ref);
      checkOnlyLabels(row, sent);
      if (row.version !== args.version) throw outOfSequence();
      const fields = { spec: { ...row.spec, Labels: sent.Labels ?? {} } };
      await ctx.submit([{ op: "patch", table, id: row.id, fields, ifVersion: row.version }]);
      return {};
    },
  });
}

function removal(table: ObjectTable) {
  const { noun, find, on } = OBJECT_KINDS[table];
  return operation<Ref>({
    kind: "write",
    repeatable: false,
    access: { role: "deploy", on },
    run: async (ctx, { ref }) => {
      const { id, spec } = find(ctx.view, ref);
      await ctx.exclusive([`${noun}/${id}`], async () => {
        const users = servicesUsing(ctx.view, serviceSpec => objectIdsOf(serviceSpec).includes(id));
        refuseInUse(noun, spec.Name, users);
        await ctx.submit([
          { op: "delete", table, id },
          ...pruneVersions(ctx.view, table, spec.Name),
        ]);
      });
      return {};
    },
  });
}

/** Makes the `show` function of a list from that of its items. */
function eachVisible<Row extends { readonly spec: { readonly Name: string } }>(
  show: (asked: Asked, row: Row) => Row,
): (asked: Asked, rows: readonly Row[]) => readonly Row[] {
  return (asked, rows) =>
    rows.filter(({ spec }) => sees(asked, spec.Name)).map(row => show(asked, row));
}

export const SECRET_OPERATIONS = {
  "secret.list": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject, show: eachVisible(shownLabels) },
    run: listSecrets,
  }),
  "secret.get": operation({
    kind: "read",
    access: { role: "view", on: ofSecret, show: shownLabels },
    run: getSecret,
  }),
  "secret.create": creation("secrets"),
  "secret.update": update("secrets"),
  "secret.remove": removal("secrets"),
  "config.list": operation({
    kind: "read",
    access: {
      role: "view",
      on: ofAnyProject,
      show: eachVisible(shownConfig),
    },
    run: listConfigs,
  }),
  "config.get": operation({
    kind: "read",
    access: { role: "view", on: ofConfig, show: shownConfig },
    run: getConfig,
  }),
  "config.create": creation("configs"),
  "config.update": update("configs"),
  "config.remove": removal("configs"),
};
