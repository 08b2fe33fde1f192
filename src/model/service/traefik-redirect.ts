/**
 * Recognizes the usual forms of Traefik's middleware `redirectregex` that add or remove `www.`, such as
 * the regex `^https?://www\.(.+)` with the replacement `https://${1}`. The user's regex is only compared
 * with these forms, and never run.
 */

/**
 * Matches a regex without its backslashes: the scheme, an optional `www.`, an optional domain, and a
 * group for the rest.
 */
const PATTERN =
  /^\^?(?:https\??|\(\?:http\|https\)):\/\/(www\.|\(\?:www\.\)\?)?(?:([a-z0-9.-]+)(\/?))?\(\.[*+]\)\$?$/;
const REPLACEMENT = /^https:\/\/(www\.)?(?:([a-z0-9.-]+)(\/?))?\$(?:1|\{1\})$/;
const WWW = "www.";

/** Returns the name to which a host name redirects, or the name itself. */
export type WwwRedirect = (host: string) => string;

/** Null for any other redirect. */
export function readWwwRedirect(regex: string, replacement: string): WwwRedirect | null {
  const from = PATTERN.exec(regex.replaceAll("\\", ""));
  const to = REPLACEMENT.exec(replacement);
  if (from === null || to === null) return null;
  // `removed` is `www.` if the regex requires it, `(?:www.)?` if it is optional, and otherwise undefined.
  const [, removed, domain, slash] = from;
  const [, added = "", sameDomain, sameSlash] = to;
  // The redirect must change nothing but `www.`.
  if (domain !== sameDomain || slash !== sameSlash) return null;
  // Such a rule would add `www.` again and again.
  if (removed === undefined && domain === undefined && added !== "") return null;
  return host => {
    const hasWww = host.startsWith(WWW);
    if (removed === WWW && !hasWww) return host;
    const bare = removed !== undefined && hasWww ? host.slice(WWW.length) : host;
    return domain === undefined || domain === bare ? added + bare : host;
  };
}
