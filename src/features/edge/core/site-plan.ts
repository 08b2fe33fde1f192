import type { EdgeSettings, Site } from "../../../model/state/edge.ts";
import { CERTIFICATE_LIST, WITH_HTTP2 } from "./haproxy.ts";
import { HEALTH_MAP } from "./health-path.ts";
import { changeMap, type ProxyCommand } from "./map-commands.ts";
import { MAPS, type MapName, setLines, settingLines, siteLines } from "./maps.ts";

/** The sites as HAProxy gets them: in files when it starts, and by commands while it runs. */
export interface SitePlan {
  /** The lines of each map. */
  readonly maps: Readonly<Record<MapName, readonly string[]>>;
  /** Certificate and key, by host name. */
  readonly certificates: ReadonlyMap<string, string>;
  /** The host names that get HTTP/2 with any version of HAProxy, because gRPC needs it. */
  readonly needsHttp2: ReadonlySet<string>;
}

const PEM_BLOCKS = /^(-----BEGIN [A-Z0-9 ]+-----)([A-Za-z0-9+/=\s]*)(-----END [A-Z0-9 ]+-----)/gm;

/**
 * The maps that are updated before the certificates, in this order. `routes` is last, because it refers to
 * the others. Only `secure`, the names with a certificate, comes after the certificates.
 */
const BEFORE_CERTIFICATES = ["trusted", "flags", "allowed", "logins", "pages", "routes"] as const;
/**
 * The most lines of `routes` or `secure` that are changed one by one. With more, the map is replaced whole,
 * because HAProxy searches all of it for each edit.
 */
const NAME_EDITS_MAX = 64;
/** Caches `plainPem` for each site, because a change of one site plans all sites again. */
const PLAIN_PEMS = new WeakMap<Site, string>();

/** Builds the plan without the certificates in `refused`, which HAProxy cannot use (by host name). */
export function planSites(
  settings: EdgeSettings,
  sites: readonly Site[],
  refused: ReadonlyMap<string, string>,
): SitePlan {
  const certificates = usableCertificates(sites, refused);
  const secure = setLines(certificates.keys());
  const withGrpc = sites.filter(({ routes }) => routes.some(({ protocol }) => protocol === "h2c"));
  return {
    maps: { ...settingLines(settings), ...siteLines(sites), secure },
    certificates,
    needsHttp2: new Set(withGrpc.map(({ id }) => id)),
  };
}

/** Whether a name changes its protocols. No command does that without refusing visitors meanwhile. */
export function needsReload(before: SitePlan, after: SitePlan): boolean {
  const changed = before.needsHttp2.symmetricDifference(after.needsHttp2);
  return changed
    .values()
    .some(host => before.certificates.has(host) && after.certificates.has(host));
}

export function usableCertificates(
  sites: readonly Site[],
  refused: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const certificates = new Map<string, string>();
  for (const site of sites) {
    const pem = site.pem && PLAIN_PEMS.getOrInsertComputed(site, () => plainPem(site.pem));
    if (pem !== "" && refused.get(site.id) !== pem) certificates.set(site.id, pem);
  }
  return certificates;
}

/** Strips blank lines and all but the PEM blocks: HAProxy reads what follows a blank line as a command. */
function plainPem(pem: string): string {
  return [...pem.matchAll(PEM_BLOCKS)]
    .flatMap(([, begin, body = "", end]) => [begin, ...(body.match(/\S+/g) ?? []), end])
    .map(line => `${line}\n`)
    .join("");
}

function certificateFile(host: string): string {
  return `${host}.pem`;
}

function listLine(dir: string, host: string, { needsHttp2 }: SitePlan): string {
  const options = needsHttp2.has(host) ? ` [alpn ${WITH_HTTP2}]` : "";
  return `${dir}/${certificateFile(host)}${options} ${host}\n`;
}

/** The contents of the site files, by file name. They contain private keys. */
export function siteFiles(dir: string, plan: SitePlan): ReadonlyMap<string, string> {
  const { maps, certificates } = plan;
  return new Map([
    ...[...certificates].map(([host, pem]) => [certificateFile(host), pem] as const),
    // The map for the checks of load balancers (health-path.ts). Its file stays empty: the daemon fills it
    // only in the running proxy.
    [HEALTH_MAP, ""],
    [CERTIFICATE_LIST, [...certificates.keys()].map(host => listLine(dir, host, plan)).join("")],
    ...[...BEFORE_CERTIFICATES, "secure" as const].map(
      name => [MAPS[name], maps[name].join("")] as const,
    ),
  ]);
}

/**
 * The commands that change a running proxy from one plan to the next. The generator must be given the
 * answer to each. Routes come first, so that a refused certificate cannot hold them up.
 */
export function* siteCommands(
  dir: string,
  before: SitePlan,
  after: SitePlan,
): Generator<ProxyCommand, void, string> {
  const list = `${dir}/${CERTIFICATE_LIST}`;
  const change = (name: MapName): Generator<ProxyCommand, void, string> =>
    changeMap(
      `${dir}/${MAPS[name]}`,
      before.maps[name],
      after.maps[name],
      name === "routes" || name === "secure" ? NAME_EDITS_MAX : 0,
    );
  for (const name of BEFORE_CERTIFICATES) yield* change(name);
  for (const [host, pem] of after.certificates) {
    // A changed certificate is set and committed. That of a new name must also be created before, and added
    // to the list afterwards.
    const present = before.certificates.get(host);
    if (present === pem) continue;
    const file = `${dir}/${certificateFile(host)}`;
    if (present === undefined) yield { text: `new ssl cert ${file}`, success: /^New empty/ };
    yield { text: `set ssl cert ${file} <<\n${pem}`, success: /^Transaction (created|updated)/ };
    yield { text: `commit ssl cert ${file}`, success: /Success!/ };
    if (present !== undefined) continue;
    yield {
      text: `add ssl crt-list ${list} <<\n${listLine(dir, host, after)}`,
      success: /Success!/,
    };
  }
  yield* change("secure");
  for (const host of before.certificates.keys()) {
    if (after.certificates.has(host)) continue;
    const file = `${dir}/${certificateFile(host)}`;
    yield { text: `del ssl crt-list ${list} ${file}`, success: /deleted/ };
    yield { text: `del ssl cert ${file}`, success: /deleted/ };
  }
}
