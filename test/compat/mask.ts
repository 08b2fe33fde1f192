import { stripVTControlCharacters } from "node:util";

/** A text of this run, such as a host's name, and what the recorded results have in its place. */
export type Placeholder = readonly [text: string, placeholder: string];

const NO_REGISTRY =
  /image \S+ could not be accessed on a registry to record\nits digest\. Each node will access \S+ independently,\npossibly leading to different nodes running different\nversions of the image\.\n+/g;
const AGE =
  /\b([Ll]ess than a second|[Aa]bout an? (minute|hour)|\d+ (second|minute|hour|day|week)s?) ago/g;
const FULL_ID = /\b[0-9a-z]{25}\b/g;
const ID_IN_FIRST_COLUMN = /^[0-9a-z]{12}(?= {2,}| \*|$)/gm;
const SHORT_ID_WITH_DIGIT = /\b(?=[a-z]*\d)[0-9a-z]{12}\b/g;
const COUNTER =
  /("(?:Index|com\.docker\.network\.driver\.overlay\.vxlanid_list|time|timeNano)": ?)"?[\d,]+"?/g;
const CERTIFICATE_FIELD =
  /"(CertIssuerPublicKey|CertIssuerSubject|Certificate|TrustRoot)": ?"[^"]*"/g;

/**
 * Replaces what differs from run to run. IDs and tokens are numbered throughout a case, so a wrong one
 * still shows. The recorded results depend on these rules and on their order.
 */
export class Mask {
  readonly #placeholders: readonly Placeholder[];
  readonly #ids: string[] = [];
  readonly #tokens: string[] = [];

  constructor(placeholders: readonly Placeholder[]) {
    this.#placeholders = placeholders;
  }

  apply(output: string): string {
    const id = (found: string): string => `<id:${numberIn(this.#ids, found)}>`;
    const text = stripVTControlCharacters(output)
      .replaceAll("\r\n", "\n")
      .replace(/-----BEGIN [A-Z ]+-----.*?-----END [A-Z ]+-----\n?/gs, "<pem>\n")
      .replace(NO_REGISTRY, "")
      .replace(
        /SWMTKN-1-[0-9a-z]{50}-[0-9a-z]{25}/g,
        found => `<token:${numberIn(this.#tokens, found)}>`,
      )
      .replace(/SWMKEY-1-[A-Za-z0-9+/=]{43,}/g, "<unlock-key>");
    return this.#placeholders
      .reduce(withPlaceholder, text)
      .replace(/sha256:[0-9a-f]{64}/g, "<sha256>")
      .replace(/\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:?\d\d)/g, "<ts>")
      .replace(/\b\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(\.\d+)? [+-]\d{4} [A-Za-z+0-9-]+/g, "<ts>")
      .replace(AGE, "<ago>")
      .replace(/\b[0-9a-f]{64}\b/g, "<hex64>")
      .replace(FULL_ID, id)
      .replace(ID_IN_FIRST_COLUMN, id)
      .replace(SHORT_ID_WITH_DIGIT, id)
      .replace(/\b10\.0\.(?!0\.0\/8)\d+\.\d+(\/\d+)?/g, "<ip10>")
      .replace(COUNTER, '$1"<n>"')
      .replace(CERTIFICATE_FIELD, '"$1": "<b64>"')
      .replace(/(API version is) 1\.\d+/g, "$1 <api>")
      .replace(/[ \t]+\n/g, "\n")
      .replace(/(?<=\S)[ \t]{2,}/g, "  ")
      .trimEnd();
  }
}

function withPlaceholder(output: string, [text, placeholder]: Placeholder): string {
  return output.replace(
    new RegExp(`(?<![0-9A-Za-z])${RegExp.escape(text)}(?![0-9A-Za-z])`, "g"),
    placeholder,
  );
}

/** Counts from 1, and adds a new ID to `seen`. A shortened ID has the number of the full one. */
function numberIn(seen: string[], id: string): number {
  const index = seen.findIndex(other => other.startsWith(id) || id.startsWith(other));
  return index === -1 ? seen.push(id) : index + 1;
}
