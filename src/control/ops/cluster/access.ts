import { SwarmError } from "../../../base/errors.ts";
import { MS_PER_DAY } from "../../../base/units.ts";
import type { Person, Role } from "../../../model/access/person.ts";
import { checkProjectName } from "../../../model/access/projects.ts";
import type { AccessGrant, AccessView } from "../../../model/answers/access-view.ts";
import { replaces, rightsOf, USE_STEP_MS } from "../../../model/state/access-entries.ts";
import { apiAddresses, DEFAULT_API_PORT } from "../../../model/state/api-port.ts";
import { checkNewKey, includesSubprojects } from "../../../model/state/subprojects.ts";
import { formatHostPort, parseHostPort } from "../../../rpc/address.ts";
import { ADMINS, ofAnyProject } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { clusterOf } from "../../core/lookup.ts";
import { operation } from "../../operation.ts";
import type { None } from "../../views.ts";

const LOCK = "access";
const KEY_LIFETIME_MS = 90 * MS_PER_DAY;
/** The limit of keys, because each request searches all of them. */
const ENTRIES_MAX = 1_000;

const NAME = /^[A-Za-z0-9][A-Za-z0-9_.@-]{0,63}$/;

interface AddAccessArgs {
  readonly name: string;
  readonly role: Role;
  readonly project: string;
  readonly subprojects?: boolean;
  /** HOST or HOST:PORT to which the user's clients connect. Empty: the managers' own addresses. */
  readonly address: string;
  readonly publicKeyPem: string;
}

/** Gives a person a new key. Earlier ones stay until they expire. */
async function addAccess(ctx: OperationContext, args: AddAccessArgs): Promise<AccessGrant> {
  const { name, role, project, publicKeyPem } = args;
  const address = validatedAddress(args);
  const { tokens, nowMs, view } = ctx;
  const listening = apiAddresses(view);
  if (listening.length === 0) {
    const addr = `0.0.0.0:${DEFAULT_API_PORT}`;
    throw new SwarmError(
      "failed_precondition",
      `no manager accepts remote users yet: run \`swarmd up --api-addr ${addr} USER@MANAGER\`, or ` +
        `add the line \`api-addr: ${addr}\` to /etc/swarmd/swarmd.yaml on each manager and restart ` +
        "swarmd there",
    );
  }
  return ctx.exclusive([LOCK], async () => {
    const subprojects = args.subprojects === true || includesSubprojects(view, args);
    if (!subprojects) checkNewKey(view, args);
    const cluster = clusterOf(view);
    const root = cluster.accessRoot ?? (await tokens.newAccessRoot());
    const expiresAtMs = nowMs + KEY_LIFETIME_MS;
    const { certificatePem, key } = tokens.signPerson({ name, publicKeyPem, expiresAtMs }, root);
    const entries = [...view.table("access").all()];
    // Delete only the expired keys that this key replaces. `status` still reports the others.
    const superseded = entries.filter(entry => entry.expiresAtMs <= nowMs && replaces(args, entry));
    if (entries.length - superseded.length >= ENTRIES_MAX) {
      const text = `there are ${ENTRIES_MAX} keys already: remove some with \`swarmd access rm\``;
      throw new SwarmError("resource_exhausted", text);
    }
    if (view.table("access").get(key) === undefined) {
      const row = { id: key, name, role, project, address, expiresAtMs, usedAtMs: 0 };
      await ctx.submit([
        { op: "patch", table: "cluster", id: cluster.id, fields: { accessRoot: root } },
        ...superseded.map(({ id }) => ({ op: "delete" as const, table: "access" as const, id })),
        { op: "create", table: "access", row: subprojects ? { ...row, subprojects } : row },
      ]);
    }
    const hosts = (address === "" ? listening : [address]).map(host => `tcp://${host}`);
    const rights = rightsOf(view.table("access"), name, nowMs);
    const clusterId = cluster.id;
    return { certificatePem, rootPem: root.certPem, clusterId, hosts, expiresAtMs, rights };
  });
}

/** Throws invalid_argument for a wrong argument. Returns the address with its port. */
function validatedAddress({ name, role, project, subprojects, address }: AddAccessArgs): string {
  const refuse = (text: string): SwarmError => new SwarmError("invalid_argument", text);
  if (!NAME.test(name)) {
    throw refuse(
      `'${name}' is not a valid user name: use up to 64 letters, digits and _.@-, with a letter or ` +
        "digit first",
    );
  }
  checkProjectName(project);
  if (role === "admin" && project !== "") {
    throw refuse("an admin may do everything in the whole cluster: omit the project");
  }
  if (subprojects === true && project === "") throw refuse("--subprojects needs --project");
  return address === "" ? "" : formatHostPort(parseHostPort(address, DEFAULT_API_PORT));
}

function listAccess({ view }: OperationContext): readonly AccessView[] {
  return [...view.table("access").all()]
    .map(({ name, role, project, createdAtMs, expiresAtMs, usedAtMs }) => {
      return { name, role, project, createdAtMs, expiresAtMs, usedAtMs };
    })
    .sort((a, b) => a.name.localeCompare(b.name, "en") || a.createdAtMs - b.createdAtMs);
}

/** Removes all keys of a user. With the cluster's last key goes the access root, the CA that signs them. */
async function removeAccess(
  ctx: OperationContext,
  { name }: { readonly name: string },
): Promise<None> {
  await ctx.exclusive([LOCK], async () => {
    const entries = [...ctx.view.table("access").all()];
    const removed = entries.filter(entry => entry.name === name);
    if (removed.length === 0) {
      throw new SwarmError("not_found", `no such user '${name}': see \`swarmd access ls\``);
    }
    const { id } = clusterOf(ctx.view);
    const isLast = removed.length === entries.length;
    await ctx.submit([
      ...removed.map(entry => ({ op: "delete" as const, table: "access" as const, id: entry.id })),
      // Patch the cluster row even without fields: that triggers a backup of the state without this user.
      { op: "patch", table: "cluster", id, fields: isLast ? { accessRoot: null } : {} },
    ]);
  });
  return {};
}

/** Stores that a key is in use, for `swarmd access ls`. */
async function noteUse(ctx: OperationContext, { key }: { readonly key: string }): Promise<None> {
  const entry = ctx.view.table("access").get(key);
  if (entry === undefined || ctx.nowMs - entry.usedAtMs < USE_STEP_MS) return {};
  const fields = { usedAtMs: ctx.nowMs };
  await ctx.submit([{ op: "patch", table: "access", id: key, fields }]);
  return {};
}

export const ACCESS_OPERATIONS = {
  /** The person who asks; null for a user of the socket. */
  "access.self": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject },
    run: ({ person }): Person | null => person,
  }),
  /** Certifies a person's public key. The private key never leaves the client. */
  "access.add": operation({ kind: "write", repeatable: true, access: ADMINS, run: addAccess }),
  "access.list": operation({ kind: "read", access: ADMINS, run: listAccess }),
  "access.remove": operation({
    kind: "write",
    repeatable: false,
    access: ADMINS,
    run: removeAccess,
  }),
  /** A manager reports that a key is in use. */
  "access.used": operation({ kind: "write", repeatable: true, access: ADMINS, run: noteUse }),
};
