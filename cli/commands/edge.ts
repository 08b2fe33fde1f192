import { readFileSync } from "node:fs";
import { Argument, type Command } from "commander";
import { errorMessage } from "../../src/base/errors.ts";
import { type EdgeView, type SiteView, siteUrl } from "../../src/model/answers/edge-view.ts";
import type { SeenRequest } from "../../src/model/node/edge-requests.ts";
import { errorShare } from "../../src/model/node/edge-traffic.ts";
import { TRAFFIC_MINUTES } from "../../src/model/sites/thresholds.ts";
import { collect } from "../argv.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { humanDuration } from "../format/human.ts";
import { type Column, printList } from "../format/list.ts";
import { visibleCell } from "../format/visible.ts";
import { parseCount } from "../service/parse.ts";
import { addFrontFlags, type FrontFlags, frontSettings, frontText } from "./edge-front.ts";
import { addListFlags, type FilterFlags, selectRows } from "./shared.ts";

function certificateText(nowMs: number, { expiresAtMs, nextTryMs }: SiteView): string {
  if (expiresAtMs > 0) {
    return expiresAtMs > nowMs ? humanDuration(expiresAtMs - nowMs) : "expired";
  }
  return nextTryMs > nowMs ? `next try in ${humanDuration(nextTryMs - nowMs)}` : "";
}

function destinationText({ service, target, redirect }: SiteView): string {
  return redirect === undefined ? `${service}:${target}` : `${service} -> ${redirect}`;
}

function problemText({ isInMaintenance, problem }: SiteView): string {
  return [isInMaintenance ? "in maintenance" : "", problem].filter(text => text !== "").join("; ");
}

function columns(nowMs: number, { front }: EdgeView): readonly Column<SiteView>[] {
  return [
    { name: "Host", title: "HOST", of: site => siteUrl(site, front) },
    { name: "Service", title: "SERVICE", of: destinationText },
    { name: "Tasks", title: "TASKS", of: site => `${site.running}/${site.wanted}` },
    { name: "Certificate", title: "CERTIFICATE", of: site => certificateText(nowMs, site) },
    {
      name: "Requests",
      title: `REQUESTS/${TRAFFIC_MINUTES}M`,
      of: site => `${site.traffic?.requests ?? ""}`,
    },
    {
      name: "Errors",
      title: "5XX",
      of: ({ traffic }) => (traffic?.requests ? errorShare(traffic) : ""),
    },
    { name: "Problem", title: "PROBLEM", of: problemText, isLong: true },
  ];
}

async function list(context: CliContext, flags: FilterFlags): Promise<void> {
  const view = await context.client().own("GET /swarmd/v1/edge");
  const shown = selectRows(view.sites, flags.filter, {
    host: site => site.host,
    service: site => site.service,
  });
  printList(context, shown, columns(context.nowMs(), view), flags, site => site.host);
  if (!view.isOn && view.sites.length === 0) context.warn("The edge is off: run swarmd edge on");
  for (const { host, path, warning } of shown) {
    if (warning !== undefined) context.warn(`${host}${path}: ${warning}`);
  }
  printProblems(context, view);
}

function printProblems(context: CliContext, { nodes, isOn, traefikNote }: EdgeView): void {
  for (const { hostname, problem } of nodes) {
    if (problem !== "") context.warn(`${hostname}: ${problem}`);
  }
  if (isOn && traefikNote !== "") context.warn(`Host names in Traefik labels: ${traefikNote}`);
  if (isOn && nodes.length === 0) context.warn("No node satisfies the constraints of the edge.");
}

interface StartFlags extends FrontFlags {
  readonly ca?: string;
  readonly caRoot?: string;
  readonly email?: string;
  readonly eabKid?: string;
  readonly eabKeyFile?: string;
  readonly nodes: readonly string[];
}

async function start(context: CliContext, flags: StartFlags): Promise<void> {
  const { ca, caRoot, email, nodes } = flags;
  const binding = await readBinding(context, flags);
  const body = {
    ...binding,
    ...frontSettings(flags),
    ...(ca !== undefined && { Authority: ca, AuthorityRoot: "" }),
    ...(caRoot !== undefined && { AuthorityRoot: readText(caRoot) }),
    ...(email !== undefined && { Email: email }),
    ...(nodes.length > 0 && { Constraints: nodes.filter(constraint => constraint !== "") }),
  };
  const view = await context.client().own("POST /swarmd/v1/edge/on", { body });
  const hosts = view.nodes.filter(({ problem }) => problem === "").map(node => node.hostname);
  context.out(`The edge is on${hosts.length === 0 ? "" : `: ${hosts.join(", ")}`}\n`);
  const { noCertificates, noCompression } = view.front;
  context.out(
    noCertificates ? "No certificates are ordered\n" : `Certificates come from ${view.authority}\n`,
  );
  if (noCompression) context.out("No responses are compressed\n");
  context.out(frontText(view.front));
  if (view.hostsTakenForProxies.length > 0) {
    context.warn(
      `--trusted includes hosts of the cluster (${view.hostsTakenForProxies.join(", ")}). ` +
        "Their programs and containers do not use the PROXY protocol, so the edge resets " +
        "their direct connections: trust only the balancer's addresses",
    );
  }
  if (view.warning !== "") context.warn(`No certificates can be ordered yet: ${view.warning}`);
  printProblems(context, view);
  if (hosts.length === 0 && view.nodes.length > 0)
    throw new CliError("no host serves the names yet. The edge stays on, and starts when one can");
}

/** The key comes from a file, because other users of the machine can read arguments. */
async function readBinding(
  context: CliContext,
  { eabKid, eabKeyFile }: StartFlags,
): Promise<Record<"EabKeyID" | "EabKey", string> | null> {
  if (eabKid === undefined && eabKeyFile === undefined) return null;
  if (eabKid === undefined || eabKeyFile === undefined) {
    throw new CliError("--eab-kid and --eab-key-file must be used together");
  }
  const key = eabKeyFile === "-" ? await context.secret("HMAC key: ") : readText(eabKeyFile);
  return { EabKeyID: eabKid, EabKey: key.trim() };
}

async function importCertificate(
  context: CliContext,
  name: string,
  flags: { readonly cert: string; readonly key: string },
): Promise<void> {
  const body = {
    Certificate: readText(flags.cert),
    Key: readText(flags.key),
  };
  await context
    .client()
    .own("POST /swarmd/v1/edge/certificates/{name}", { params: { name }, body });
  context.out(`${name}\n`);
}

async function setMaintenance(
  context: CliContext,
  name: string,
  state: string,
  { page }: { readonly page?: string },
): Promise<void> {
  const body = {
    On: state === "on",
    ...(page !== undefined && { Page: page === "" ? "" : readText(page) }),
  };
  await context.client().own("POST /swarmd/v1/edge/maintenance/{name}", { params: { name }, body });
  context.out(`${name}\n`);
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    throw new CliError(errorMessage(error));
  }
}

const FOLLOW_MS = 1_000;
const OLDEST_TAIL = 10_000;
const OVERLAP_MS = 5_000;

interface LogFlags {
  readonly follow?: boolean;
  readonly tail: string;
}

/**
 * Prints the requests to a host name. With `--follow`, asks for new ones until Ctrl-C. The clocks of
 * the hosts differ, and one may not answer at once, so each question overlaps the last one.
 */
async function printRequests(context: CliContext, name: string, flags: LogFlags): Promise<void> {
  const ask = (after: number, count: number): Promise<readonly SeenRequest[]> =>
    context
      .client()
      .own("GET /swarmd/v1/edge/requests/{name}", { params: { name }, query: { after, count } });
  const tail = flags.tail === "all" ? OLDEST_TAIL : parseCount("tail", flags.tail);
  // Without any, the newest one says where the following begins.
  const first = await ask(0, Math.max(1, tail));
  if (tail > 0) for (const request of first) context.out(`${requestText(request)}\n`);
  if (flags.follow !== true) return;
  const beginMs = (tail > 0 ? first[0] : first.at(-1))?.atMs ?? 0;
  const told = new Printed(first);
  for (;;) {
    await context.sleep(FOLLOW_MS);
    if (context.signal.aborted) return;
    const requests = await ask(Math.max(beginMs, told.newestMs - OVERLAP_MS), OLDEST_TAIL);
    for (const request of told.add(requests)) context.out(`${requestText(request)}\n`);
  }
}

/** Remembers the printed requests of the last seconds. Equal ones are counted. */
class Printed {
  newestMs = 0;
  readonly #counts = new Map<string, { readonly atMs: number; count: number }>();

  constructor(first: readonly SeenRequest[]) {
    this.add(first);
  }

  /** Returns those that are new. */
  add(requests: readonly SeenRequest[]): readonly SeenRequest[] {
    const seen = new Map<string, number>();
    const fresh = requests.filter(request => {
      const { atMs } = request;
      const key = requestText(request);
      const count = (seen.get(key) ?? 0) + 1;
      seen.set(key, count);
      this.newestMs = Math.max(this.newestMs, atMs);
      if (count <= (this.#counts.get(key)?.count ?? 0)) return false;
      this.#counts.set(key, { atMs, count });
      return true;
    });
    for (const [key, { atMs }] of this.#counts) {
      if (atMs < this.newestMs - OVERLAP_MS) this.#counts.delete(key);
    }
    return fresh;
  }
}

function requestText(request: SeenRequest): string {
  const { atMs, hostname, client, method, path, status, bytes, durationMs, problem } = request;
  const time = new Date(atMs).toISOString();
  const answer = `${status || "-"} ${bytes}B ${durationMs}ms`;
  const text = `${time} ${hostname} ${client} ${method} ${path} ${answer}`;
  return visibleCell(problem === "" ? text : `${text} (${problem})`);
}

/** `edge on|off|ls|logs|maintenance|retry|import`. */
export function addEdgeCommands(program: Command, context: CliContext): void {
  const edge = program
    .command("edge")
    .description("Manage the reverse proxy for host names and HTTPS (label swarmd.host)");
  addListFlags(edge.command("ls").alias("list"))
    .description("List host names, and say why one does not work")
    .action((flags: FilterFlags) => list(context, flags));
  addFrontFlags(edge.command("on"))
    .description(
      "Serve host names on ports 80 and 443. You accept the certificate authority's terms",
    )
    .option("--ca <url>", "ACME directory URL of another certificate authority")
    .option("--ca-root <file>", "root certificate of that authority")
    .option("--email <address>", "contact address for the certificate authority")
    .option("--eab-kid <id>", "key ID for external account binding (ZeroSSL, Google)")
    .option("--eab-key-file <file>", "file with its HMAC key, or - for standard input")
    .option(
      "--nodes <constraint>",
      "only these nodes, such as node.labels.edge==true; '' for all",
      collect,
      [],
    )
    .action((flags: StartFlags) => start(context, flags));
  edge
    .command("off")
    .description("Stop serving host names. Certificates are kept")
    .action(async () => {
      await context.client().own("POST /swarmd/v1/edge/off");
      context.out("The edge is off\n");
    });
  edge
    .command("logs")
    .description("Show the requests to a host name")
    .argument("<name>")
    .option("-f, --follow", "follow new requests")
    .option("-n, --tail <n>", "number of requests to show from the end", "100")
    .action((name: string, flags: LogFlags) => printRequests(context, name, flags));
  edge
    .command("maintenance")
    .description("Answer all requests to a name with 503 and a page. The service keeps running")
    .argument("<name>")
    .addArgument(new Argument("<state>", "on or off").choices(["on", "off"]))
    .option("--page <file>", "HTML page, also shown while no task is ready; '' for the default")
    .action((name: string, state: string, flags: { readonly page?: string }) =>
      setMaintenance(context, name, state, flags),
    );
  edge
    .command("retry")
    .description("Order the certificate of a name now")
    .argument("<name>")
    .action(async (name: string) => {
      await context
        .client()
        .own("POST /swarmd/v1/edge/certificates/{name}/retry", { params: { name } });
      context.out(`${name}\n`);
    });
  edge
    .command("import")
    .description("Use your own certificate, which may be a wildcard certificate")
    .argument("<name>")
    .requiredOption("--cert <file>", "certificate with its chain (PEM)")
    .requiredOption("--key <file>", "its key (PEM)")
    .action((name: string, flags: { readonly cert: string; readonly key: string }) =>
      importCertificate(context, name, flags),
    );
}
