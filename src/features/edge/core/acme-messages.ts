import { boundedText, fieldsOf, itemsOf } from "../../../model/api/untrusted.ts";

/** The parts of an authority's answers that swarmd reads (RFC 8555 section 7.1). */

const TEXT_MAX = 2_000;
const ITEMS_MAX = 100;

export interface Directory {
  readonly newNonce: string;
  readonly newAccount: string;
  readonly newOrder: string;
  /** The URL that tells when to renew a certificate. Null if the authority has none. */
  readonly renewalInfo: string | null;
  /**
   * Whether an account needs an external account binding: a key that ties it to a customer of the
   * authority.
   */
  readonly needsBinding: boolean;
}

/** When the authority wants a certificate to be renewed (RFC 9773 section 4.2). */
export interface SuggestedWindow {
  readonly start: string;
  readonly end: string;
}

export interface Order {
  readonly status: string;
  readonly authorizations: readonly string[];
  /** The URL to which the certificate request is sent. */
  readonly finalize: string;
  /** The URL of the certificate. Empty until it is issued. */
  readonly certificate: string;
  readonly problem: string;
}

/** The authority's check that the cluster controls one name. A *challenge* is one way to prove that. */
export interface Authorization {
  readonly status: string;
  /** The HTTP-01 challenge; null if the authority offers none. */
  readonly challenge: { readonly url: string; readonly status: string } | null;
  readonly problem: string;
}

function text(value: unknown): string {
  return boundedText(value, TEXT_MAX);
}

/** Null if the JSON is not a directory. */
export function readDirectory(json: unknown): Directory | null {
  const { newNonce, newAccount, newOrder, renewalInfo, meta } = fieldsOf(json);
  if ([newNonce, newAccount, newOrder].some(url => text(url) === "")) return null;
  return {
    newNonce: text(newNonce),
    newAccount: text(newAccount),
    newOrder: text(newOrder),
    renewalInfo: text(renewalInfo) || null,
    needsBinding: fieldsOf(meta)["externalAccountRequired"] === true,
  };
}

export function readSuggestedWindow(json: unknown): SuggestedWindow {
  const { start, end } = fieldsOf(fieldsOf(json)["suggestedWindow"]);
  return { start: text(start), end: text(end) };
}

export function readOrder(json: unknown): Order {
  const { status, authorizations, finalize, certificate, error } = fieldsOf(json);
  return {
    status: text(status),
    authorizations: itemsOf(authorizations, ITEMS_MAX, text),
    finalize: text(finalize),
    certificate: text(certificate),
    problem: problemText(error),
  };
}

export function readAuthorization(json: unknown): Authorization {
  const { status, challenges } = fieldsOf(json);
  const all = itemsOf(challenges, ITEMS_MAX, fieldsOf);
  const http = all.find(({ type }) => type === "http-01");
  return {
    status: text(status),
    challenge: http === undefined ? null : { url: text(http["url"]), status: text(http["status"]) },
    problem: all.map(({ error }) => problemText(error)).find(problem => problem !== "") ?? "",
  };
}

/** The reason in a problem document (RFC 7807). Empty if there is none. */
export function problemText(json: unknown): string {
  const { detail, type } = fieldsOf(json);
  return text(detail) || text(type);
}

export function problemType(json: unknown): string {
  return text(fieldsOf(json)["type"]);
}
