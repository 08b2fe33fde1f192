import { deepEqual } from "../../../base/deep-equal.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../../base/errors.ts";
import { ADMINS } from "../../../control/access/subjects.ts";
import type { OperationContext } from "../../../control/context.ts";
import { checkEdgePorts } from "../../../control/core/conflicts/cluster-ports.ts";
import { operation } from "../../../control/operation.ts";
import type { EdgeView, StartedEdge } from "../../../model/answers/edge-view.ts";
import { badRequest } from "../../../model/api/validate-errors.ts";
import { parseConstraints } from "../../../model/service/constraint.ts";
import type { Change } from "../../../model/state/change.ts";
import { type AccountBinding, EDGE_ID, NO_FRONT } from "../../../model/state/edge.ts";
import {
  type Edge,
  type EdgeFront,
  hostnameOf,
  type SiteCertificate,
} from "../../../model/state/rows.ts";
import { CLOUDFLARE } from "../../../model/state/trusted-proxies.ts";
import { networkText } from "../../../model/text/address-list.ts";
import { networkContains, parseCidr, parseIp } from "../../../model/text/ip.ts";
import { AccountKey } from "../acme/account.ts";
import { PublicTrust } from "../acme/public-trust.ts";
import { edgeView } from "../core/edge-view.ts";
import { readCertificate } from "./edge.ts";

/** The timeout of `edge.on`, which is long because it registers an account at the certificate authority. */
const ACCOUNT_TIMEOUT_MS = 60_000;

/**
 * The lock for the proxy's settings. It is held while the certificate authority is contacted, so it is not
 * the lock of host names, for which deployments would have to wait.
 */
const SETTINGS_LOCK = "edge settings";
const TRUSTED_MAX = 1_000;
const ROOT_BYTES_MAX = 64 * 1024;
/** How long orders wait after a change of the account, so that all hosts can answer its challenges. */
const NEW_ACCOUNT_MS = 15_000;

type Settings = Pick<Edge, "authority" | "authorityRootPem" | "email" | "constraints">;
type Account = Pick<Edge, "accountKeyPem" | "thumbprint" | "accountUrl" | "bindingId">;

/** Let's Encrypt. */
const DEFAULTS: Settings = {
  authority: "https://acme-v02.api.letsencrypt.org/directory",
  authorityRootPem: "",
  email: "",
  constraints: [],
};

type StartEdgeArgs = Partial<
  Pick<Edge, "authority" | "authorityRootPem" | "email" | "constraints">
> & {
  readonly binding?: AccountBinding;
  readonly front?: Partial<EdgeFront>;
};

/**
 * Turns the proxy on, or changes the given settings. A new authority or binding gets a new account.
 * Account settings are tested at once, and nothing changes if the authority refuses them. A *binding* ties
 * the account to a customer of the authority, and `front` describes a proxy in front of the cluster.
 */
function startEdge(
  ctx: OperationContext,
  { binding, front: givenFront, ...given }: StartEdgeArgs,
): Promise<StartedEdge> {
  return ctx.exclusive([SETTINGS_LOCK], async () => {
    const present = ctx.view.table("edge").get(EDGE_ID);
    const { authority, authorityRootPem, email, constraints } = {
      ...(present ?? DEFAULTS),
      ...given,
    };
    const settings = { authority, authorityRootPem, email, constraints };
    checkSettings(settings, binding);
    const frontBefore = present?.front ?? NO_FRONT;
    const front = checkedFront({ ...frontBefore, ...givenFront });
    if (front.noCertificates && binding !== undefined) {
      throw badRequest("an external account binding cannot be used with --no-certificates");
    }
    // Checks that no service has the proxy's ports. That is repeated under the lock below, but must also
    // come before the account is registered: Google accepts a binding only once, so a second attempt would
    // fail.
    if (present === undefined) checkEdgePorts(ctx.view);
    const keepsAccount =
      present?.authority === authority &&
      (binding === undefined || binding.id === present.bindingId);
    const account = keepsAccount ? accountOf(present) : await newAccount(binding);
    // The account needs a test if any of its settings were given, or if certificates were off until now.
    const concernsAccount =
      binding !== undefined ||
      frontBefore.noCertificates ||
      Object.keys(given).some(key => key !== "constraints");
    const mustTest = concernsAccount && !front.noCertificates;
    const { accountUrl, warning } = mustTest
      ? await openAccount(ctx, settings, account, binding)
      : { accountUrl: account.accountUrl, warning: null };
    if (warning !== null && !mayStoreUntested(present, settings, binding)) {
      throw new SwarmError("failed_precondition", `${warning}. Nothing was changed`);
    }
    const stored = deepEqual(front, NO_FRONT) ? null : front;
    const fields = { ...settings, ...account, accountUrl, front: stored };
    await ctx.exclusive(["host names", "ports"], async () => {
      if (present === undefined) checkEdgePorts(ctx.view);
      const change: Change =
        present === undefined
          ? { op: "create", table: "edge", row: { id: EDGE_ID, ...fields } }
          : { op: "patch", table: "edge", id: EDGE_ID, fields };
      const isSameAccount =
        keepsAccount &&
        present.authorityRootPem === authorityRootPem &&
        present.accountUrl === accountUrl;
      await ctx.submit([change, ...(isSameAccount ? [] : newOrders(ctx, authority))]);
    });
    const hostsTakenForProxies = front.proxyProtocol ? trustedHosts(ctx, front) : [];
    return { ...edgeView(ctx.view, ctx.nowMs), warning: warning ?? "", hostsTakenForProxies };
  });
}

/**
 * Turns the proxy off, and keeps the certificates. The next `edge on` starts with default settings and
 * a new account.
 */
async function stopEdge(ctx: OperationContext): Promise<EdgeView> {
  await ctx.exclusive([SETTINGS_LOCK], () =>
    ctx.exclusive(["host names"], () => ctx.submit([{ op: "delete", table: "edge", id: EDGE_ID }])),
  );
  return edgeView(ctx.view, ctx.nowMs);
}

function checkSettings(
  { authority, authorityRootPem, constraints }: Settings,
  binding: AccountBinding | undefined,
): void {
  if (!URL.canParse(authority) || new URL(authority).protocol !== "https:") {
    throw badRequest(`'${authority}' is not the https URL of an ACME directory`);
  }
  if (authorityRootPem.length > ROOT_BYTES_MAX) {
    throw badRequest(`the authority's root is over ${ROOT_BYTES_MAX} bytes`);
  }
  if (authorityRootPem !== "") readCertificate(authorityRootPem, "the authority's root");
  parseConstraints(constraints);
  if (binding === undefined) return;
  if (!/^[!-~]{1,1024}$/.test(binding.id)) {
    throw badRequest("the key ID of the external account binding is missing or invalid");
  }
  if (!/^[\w+/-]{1,1024}={0,2}$/.test(binding.key)) {
    throw badRequest("the HMAC key of the external account binding must be one line of base64");
  }
}

/** Validates the settings for a proxy in front, and returns them with normalized networks. */
function checkedFront(front: EdgeFront): EdgeFront {
  if (front.trusted.length > TRUSTED_MAX)
    throw badRequest(`at most ${TRUSTED_MAX} networks can be trusted`);
  const trusted = front.trusted.map(entry => {
    const network = entry === CLOUDFLARE ? entry : networkText(entry);
    if (network !== null) return network;
    throw badRequest(
      `'${entry}' is not an IP address, a network such as 10.0.0.0/24, or ${CLOUDFLARE}`,
    );
  });
  if (trusted.length === 0 && (front.proxyProtocol || front.trustedOnly)) {
    const flag = front.proxyProtocol ? "--proxy-protocol" : "--trusted-only";
    throw badRequest(`${flag} needs the proxy's addresses: add --trusted, or ${flag}=false`);
  }
  return { ...front, trusted: [...new Set(trusted)] };
}

/** The names of the cluster's own hosts that have a trusted address. */
function trustedHosts({ view }: OperationContext, { trusted }: EdgeFront): readonly string[] {
  const networks = trusted.flatMap(entry => parseCidr(entry) ?? []);
  return [...view.table("nodes").all()]
    .filter(({ status }) => {
      const address = parseIp(status.addr);
      return address !== null && networks.some(network => networkContains(network, address));
    })
    .map(node => hostnameOf(node) || node.id);
}

function accountOf({ accountKeyPem, thumbprint, accountUrl, bindingId = "" }: Edge): Account {
  return { accountKeyPem, thumbprint, accountUrl, bindingId };
}

async function newAccount(binding: AccountBinding | undefined): Promise<Account> {
  const { pem, thumbprint } = await AccountKey.create();
  return { accountKeyPem: pem, thumbprint, accountUrl: "", bindingId: binding?.id ?? "" };
}

/**
 * Whether settings may be stored although the authority does not answer. The first order then registers
 * the account, which is impossible with a binding. Settings that have worked are never replaced by
 * untested ones, because a wrong URL would only show when the certificates expire.
 */
function mayStoreUntested(
  present: Edge | undefined,
  next: Settings,
  binding: AccountBinding | undefined,
): boolean {
  if (present === undefined || present.accountUrl === "") return binding === undefined;
  const keys = ["authority", "authorityRootPem", "email"] as const;
  const isSameBinding = binding === undefined || binding.id === present.bindingId;
  return isSameBinding && keys.every(key => present[key] === next[key]);
}

/** Registers or updates the account. Throws if the authority refuses, and warns if it does not answer. */
async function openAccount(
  ctx: OperationContext,
  { authority, authorityRootPem: rootPem, email }: Settings,
  { accountKeyPem: keyPem, accountUrl }: Account,
  binding: AccountBinding | undefined,
): Promise<{ readonly accountUrl: string; readonly warning: string | null }> {
  try {
    const request = { authority, rootPem, keyPem, account: accountUrl, email, binding };
    return { accountUrl: await ctx.openAccount(request, ctx.signal), warning: null };
  } catch (error) {
    if (ctx.signal.aborted || isSwarmError(error, "failed_precondition")) throw error;
    return { accountUrl, warning: `the leader cannot use ${authority}: ${errorMessage(error)}` };
  }
}

/**
 * The changes that restart failed and running orders after a change of the account. A certificate of
 * another authority is ordered again too, but only if browsers do not trust it. So a test with a staging
 * authority replaces no working certificate.
 */
function newOrders({ view, nowMs }: OperationContext, authority: string): readonly Change[] {
  let trust: PublicTrust | undefined;
  const isUntrusted = (row: SiteCertificate): boolean => {
    if (row.certificatePem === "" || row.authority === authority) return false;
    trust ??= new PublicTrust();
    return !trust.has(row.certificatePem);
  };
  return [...view.table("certificates").all()]
    .filter(row => !row.imported && (row.failures > 0 || row.order !== null || isUntrusted(row)))
    .map(({ id }): Change => {
      const fields = { order: null, orderAtMs: nowMs + NEW_ACCOUNT_MS };
      return { op: "patch", table: "certificates", id, fields };
    });
}

export const EDGE_SETTINGS_OPERATIONS = {
  /** Starts to serve host names, or changes the given settings. */
  "edge.on": operation({
    kind: "write",
    repeatable: true,
    timeoutMs: ACCOUNT_TIMEOUT_MS,
    access: ADMINS,
    run: startEdge,
  }),
  "edge.off": operation({ kind: "write", repeatable: true, access: ADMINS, run: stopEdge }),
};
