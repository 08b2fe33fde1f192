import { destinationOf, type Site } from "../../model/state/edge.ts";
import { CERTIFICATE_LIST, ROUTES_MAP, SECURE_MAP } from "./haproxy.ts";

/** The sites as HAProxy gets them: in files when it starts, and by commands while it runs. */
export interface SitePlan {
  /** The lines of ROUTES_MAP. */
  readonly routes: readonly string[];
  /** Certificate and key, by host name. */
  readonly certificates: ReadonlyMap<string, string>;
}

export interface ProxyCommand {
  readonly text: string;
  /** Matches the answer after a success. */
  readonly success: RegExp;
}

/** A command must fit into HAProxy's buffer of 16 KB. */
const PAYLOAD_BYTES_MAX = 12_000;
const SILENCE = /^\s*$/;
const PEM_BLOCKS = /^(-----BEGIN [A-Z0-9 ]+-----)([A-Za-z0-9+/=\s]*)(-----END [A-Z0-9 ]+-----)/gm;

/** `refused` has the certificates that HAProxy cannot use, by host name. */
export function planSites(sites: readonly Site[], refused: ReadonlyMap<string, string>): SitePlan {
  const certificates = new Map<string, string>();
  for (const { id, pem: given } of sites) {
    const pem = plainPem(given);
    if (pem !== "" && refused.get(id) !== pem) certificates.set(id, pem);
  }
  return { routes: sites.flatMap(routeLines).sort(), certificates };
}

/** The slash at the end keeps `/api` from matching `/apiary`. */
function routeLines({ id, routes }: Site): readonly string[] {
  return routes.map(route => {
    const { address, port } = destinationOf(route);
    return `${id}${route.path}/ ${address}/${port}/${route.protocol}\n`;
  });
}

/** Only the blocks, without blank lines: HAProxy would read what follows one as the next command. */
function plainPem(pem: string): string {
  return [...pem.matchAll(PEM_BLOCKS)]
    .flatMap(([, begin, body = "", end]) => [begin, ...(body.match(/\S+/g) ?? []), end])
    .map(line => `${line}\n`)
    .join("");
}

function certificateFile(host: string): string {
  return `${host}.pem`;
}

function listLine(dir: string, host: string): string {
  return `${dir}/${certificateFile(host)} ${host}\n`;
}

function secureLines({ certificates }: SitePlan): readonly string[] {
  return [...certificates.keys()].sort().map(host => `${host} 1\n`);
}

/** The files by name. They contain keys. */
export function siteFiles(dir: string, plan: SitePlan): ReadonlyMap<string, string> {
  const { routes, certificates } = plan;
  return new Map([
    ...[...certificates].map(([host, pem]) => [certificateFile(host), pem] as const),
    [CERTIFICATE_LIST, [...certificates.keys()].map(host => listLine(dir, host)).join("")],
    [SECURE_MAP, secureLines(plan).join("")],
    [ROUTES_MAP, routes.join("")],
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
  yield* replaceMap(`${dir}/${ROUTES_MAP}`, before.routes, after.routes);
  for (const [host, pem] of after.certificates) {
    const present = before.certificates.get(host);
    if (present === pem) continue;
    const file = `${dir}/${certificateFile(host)}`;
    if (present === undefined) yield { text: `new ssl cert ${file}`, success: /^New empty/ };
    yield { text: `set ssl cert ${file} <<\n${pem}`, success: /^Transaction (created|updated)/ };
    yield { text: `commit ssl cert ${file}`, success: /Success!/ };
    if (present !== undefined) continue;
    yield { text: `add ssl crt-list ${list} <<\n${listLine(dir, host)}`, success: /Success!/ };
  }
  yield* replaceMap(`${dir}/${SECURE_MAP}`, secureLines(before), secureLines(after));
  for (const host of before.certificates.keys()) {
    if (after.certificates.has(host)) continue;
    const file = `${dir}/${certificateFile(host)}`;
    yield { text: `del ssl crt-list ${list} ${file}`, success: /deleted/ };
    yield { text: `del ssl cert ${file}`, success: /deleted/ };
  }
}

/** Requests see the old content or the new one, so a path never falls to another service in between. */
function* replaceMap(
  file: string,
  before: readonly string[],
  after: readonly string[],
): Generator<ProxyCommand, void, string> {
  if (before.join("") === after.join("")) return;
  const answer = yield { text: `prepare map ${file}`, success: /^New version created: \d+/ };
  const version = `@${/\d+/.exec(answer)?.[0]} ${file}`;
  for (const payload of inPayloads(after)) {
    yield { text: `add map ${version} <<\n${payload}`, success: SILENCE };
  }
  yield { text: `commit map ${version}`, success: SILENCE };
}

function* inPayloads(lines: readonly string[]): Generator<string> {
  let payload = "";
  for (const line of lines) {
    if (payload !== "" && payload.length + line.length > PAYLOAD_BYTES_MAX) {
      yield payload;
      payload = "";
    }
    payload += line;
  }
  if (payload !== "") yield payload;
}
