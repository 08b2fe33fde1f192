import { readService } from "../../model/service/read-service.ts";
import type { Change } from "../../model/state/change.ts";
import type { Config, Secret } from "../../model/state/rows.ts";
import {
  normalizeConfigSpec,
  normalizeSecretSpec,
  validateConfigSpec,
  validateSecretSpec,
} from "../../model/validation/objects.ts";
import { sees, shownConfig } from "../access/sight.ts";
import {
  checkLabels,
  created,
  ofAnyProject,
  ofConfig,
  ofSecret,
  only,
} from "../access/subjects.ts";
import type { OperationContext } from "../context.ts";
import { outOfSequence, rpcError } from "../core/errors.ts";
import { configTest, secretTest } from "../core/filters.ts";
import { findConfig, findSecret } from "../core/lookup.ts";
import { refuseInUse, usersOf } from "../core/references.ts";
import { pruneVersions } from "../core/versions.ts";
import { operation } from "../operation.ts";
import type { Create, Filters, None, Ref, Versioned } from "../views.ts";
import { createOnce } from "./creation.ts";

/** Only nodes whose tasks need a secret get its data. */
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

async function createSecret(ctx: OperationContext, args: Create): Promise<{ readonly id: string }> {
  const spec = normalizeSecretSpec(args.spec);
  validateSecretSpec(spec);
  const { id } = args;
  await createOnce(ctx, { table: "secrets", id, name: spec.Name }, () => [
    { op: "create", table: "secrets", row: { id, spec } },
  ]);
  return { id };
}

async function updateSecret(ctx: OperationContext, args: Versioned): Promise<None> {
  const sent = normalizeSecretSpec(args.spec);
  const secret = findSecret(ctx.view, args.ref);
  checkOnlyLabels(secret, sent);
  if (secret.version !== args.version) throw outOfSequence();
  const spec = { ...secret.spec, Labels: sent.Labels ?? {} };
  const { id, version: ifVersion } = secret;
  await ctx.submit([{ op: "patch", table: "secrets", id, fields: { spec }, ifVersion }]);
  return {};
}

async function removeSecret(ctx: OperationContext, args: Ref): Promise<None> {
  const { id, spec } = findSecret(ctx.view, args.ref);
  await ctx.exclusive([`secret/${id}`], async () => {
    const users = usersOf(ctx.view, of => readService(of).secrets.some(ref => ref.SecretID === id));
    refuseInUse("secret", spec.Name, users);
    await ctx.submit([
      { op: "delete", table: "secrets", id },
      ...pruneVersions(ctx.view, "secrets", spec.Name),
    ]);
  });
  return {};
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

async function createConfig(ctx: OperationContext, args: Create): Promise<{ readonly id: string }> {
  const spec = normalizeConfigSpec(args.spec);
  validateConfigSpec(spec);
  const { id } = args;
  await createOnce(ctx, { table: "configs", id, name: spec.Name }, () => [
    { op: "create", table: "configs", row: { id, spec } },
  ]);
  return { id };
}

async function updateConfig(ctx: OperationContext, args: Versioned): Promise<None> {
  const sent = normalizeConfigSpec(args.spec);
  const config = findConfig(ctx.view, args.ref);
  checkOnlyLabels(config, sent);
  if (config.version !== args.version) throw outOfSequence();
  const spec = { ...config.spec, Labels: sent.Labels ?? {} };
  const { id, version: ifVersion } = config;
  const change: Change = { op: "patch", table: "configs", id, fields: { spec }, ifVersion };
  await ctx.submit([change]);
  return {};
}

async function removeConfig(ctx: OperationContext, args: Ref): Promise<None> {
  const { id, spec } = findConfig(ctx.view, args.ref);
  await ctx.exclusive([`config/${id}`], async () => {
    const users = usersOf(ctx.view, of => readService(of).configs.some(ref => ref.ConfigID === id));
    refuseInUse("config", spec.Name, users);
    await ctx.submit([
      { op: "delete", table: "configs", id },
      ...pruneVersions(ctx.view, "configs", spec.Name),
    ]);
  });
  return {};
}

/** Name and data cannot be changed (SwarmKit controlapi UpdateSecret, UpdateConfig). */
function checkOnlyLabels(row: Secret | Config, sent: Secret["spec"] | Config["spec"]): void {
  const dataChanges = (sent.Data ?? "") !== "" && sent.Data !== row.spec.Data;
  if (sent.Name === row.spec.Name && !dataChanges) return;
  throw rpcError("invalid_argument", "only updates to Labels are allowed", "only-labels");
}

export const SECRET_OPERATIONS = {
  "secret.list": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject, show: only(({ spec }) => spec.Name) },
    run: listSecrets,
  }),
  "secret.get": operation({ kind: "read", access: { role: "view", on: ofSecret }, run: getSecret }),
  "secret.create": operation({
    kind: "write",
    repeatable: true,
    access: {
      role: "deploy",
      on: (_asked, { spec }) => created("secret", normalizeSecretSpec(spec)),
    },
    run: createSecret,
  }),
  "secret.update": operation({
    kind: "write",
    repeatable: false,
    access: {
      role: "operate",
      on: ofSecret,
      check: (asked, args) => {
        const { Name, Labels } = findSecret(asked.view, args.ref).spec;
        checkLabels(asked, Name, Labels, normalizeSecretSpec(args.spec).Labels);
        return args;
      },
    },
    run: updateSecret,
  }),
  "secret.remove": operation({
    kind: "write",
    repeatable: false,
    access: { role: "deploy", on: ofSecret },
    run: removeSecret,
  }),
  "config.list": operation({
    kind: "read",
    access: {
      role: "view",
      on: ofAnyProject,
      show: (asked, configs) =>
        configs.filter(({ spec }) => sees(asked, spec.Name)).map(one => shownConfig(asked, one)),
    },
    run: listConfigs,
  }),
  "config.get": operation({
    kind: "read",
    access: { role: "view", on: ofConfig, show: shownConfig },
    run: getConfig,
  }),
  "config.create": operation({
    kind: "write",
    repeatable: true,
    access: {
      role: "deploy",
      on: (_asked, { spec }) => created("config", normalizeConfigSpec(spec)),
    },
    run: createConfig,
  }),
  "config.update": operation({
    kind: "write",
    repeatable: false,
    access: {
      role: "operate",
      on: ofConfig,
      check: (asked, args) => {
        const { Name, Labels } = findConfig(asked.view, args.ref).spec;
        checkLabels(asked, Name, Labels, normalizeConfigSpec(args.spec).Labels);
        return args;
      },
    },
    run: updateConfig,
  }),
  "config.remove": operation({
    kind: "write",
    repeatable: false,
    access: { role: "deploy", on: ofConfig },
    run: removeConfig,
  }),
};
