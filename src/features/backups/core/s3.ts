import type { S3Place } from "./address.ts";

/** Where the requests of the S3 API go, and what their answers say. */

export const DEFAULT_REGION = "us-east-1";

const AMAZON = /^s3(?:[.-](?:dualstack\.)?([a-z]{2}(?:-[a-z]+)+-\d+))?\.amazonaws\.com$/;

/** Null unless the host name has the region. */
export function regionIn(host: string): string | null {
  return AMAZON.exec(host)?.[1] ?? null;
}

/** `root` is the path of the bucket. Amazon has a host for each region, and Alibaba one for each bucket. */
export function endpointOf(
  { host, bucket }: S3Place,
  region: string,
): { readonly host: string; readonly root: string } {
  if (host.endsWith(".aliyuncs.com")) return { host: `${bucket}.${host}`, root: "/" };
  return { host: AMAZON.test(host) ? `s3.${region}.amazonaws.com` : host, root: `/${bucket}/` };
}

const ENTITIES: Readonly<Record<string, string>> = {
  amp: "&",
  lt: "<",
  gt: ">",
  quot: '"',
  apos: "'",
};

/** The texts of the elements with this name. The answers have no mixed content. */
function elementsOf(xml: string, name: string): readonly string[] {
  const found = [...xml.matchAll(new RegExp(`<${name}(?: [^<>]*)?>([^<]*)</${name}>`, "g"))];
  return found.map(([, text = ""]) =>
    text.replace(/&(?:#(x[\da-fA-F]{1,4}|\d{1,4})|(\w+));/g, (all, code?: string, word = "") => {
      return code === undefined ? (ENTITIES[word] ?? all) : String.fromCharCode(Number(`0${code}`));
    }),
  );
}

/** The text of the first element with this name. Empty if the element is empty or missing. */
export function elementOf(xml: string, name: string): string {
  return elementsOf(xml, name)[0] ?? "";
}

export interface Page {
  readonly names: readonly string[];
  /** The token for the next page. Null: this is the last. */
  readonly next: string | null;
}

/** Reads an answer to ListObjectsV2. Null if it is cut off, or has names that are not below `prefix`. */
export function pageOf(xml: string, prefix: string): Page | null {
  if (!/<\/ListBucketResult>\s*$/.test(xml)) return null;
  const paths = [...elementsOf(xml, "Key"), ...elementsOf(xml, "Prefix")];
  const next =
    elementOf(xml, "IsTruncated") === "true" ? elementOf(xml, "NextContinuationToken") : null;
  // An empty token means that the list is truncated, but cannot be continued.
  if (next === "" || !paths.every(path => path === "" || `${path}/`.startsWith(prefix)))
    return null;
  const names = paths.map(path => path.slice(prefix.length).replace(/\/$/, ""));
  return { names: names.filter(name => name !== ""), next };
}
