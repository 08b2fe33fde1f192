import { fnvHash } from "../../base/hash.ts";

/** The parts of the names that `swarmd compose` makes up. Volumes have them, so they must never change. */

export const SLUG_MAX = 30;
export const HASH_DIGITS = 6;

/** Lower-case letters and digits with single dashes between them, as all kinds of names allow. */
export function slug(text: string, max: number): string {
  const words = text.toLowerCase().replaceAll(/[^a-z0-9]+/g, "-");
  return words.slice(-max).replaceAll(/^-|-$/g, "");
}

/** A readable name that differs for different texts. */
export function uniqueName(text: string, max = SLUG_MAX): string {
  const hash = fnvHash(text).toString(16).padStart(HASH_DIGITS, "0").slice(-HASH_DIGITS);
  return `${slug(text, max) || "root"}-${hash}`;
}
