import { existsSync, readdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { basename, dirname, join } from "node:path";
import { errorMessage } from "../src/base/errors.ts";
import type { ClientTls } from "./access/tls.ts";
import { CliError, EXIT_USAGE } from "./errors.ts";

/**
 * Docker's contexts: named addresses of daemons, which `docker` and its tools share. They are files
 * below `~/.docker`, so this machine needs no `docker`.
 */

export interface DockerContext {
  readonly name: string;
  readonly host: string;
  /** Other managers of the cluster, which swarmd tries if the first one does not answer. */
  readonly others: readonly string[];
  /** Empty if neither `swarmd up` nor `swarmd access add` has made the context. */
  readonly clusterId: string;
  /** The certificate for `tcp://`. Absent: there is none. */
  readonly tls?: ClientTls;
}

/**
 * The metadata by which swarmd knows its contexts. `docker context import` keeps it.
 */
export interface OwnMetadata {
  readonly Description: string;
  readonly OtherManagers: readonly string[];
  readonly ClusterId: string;
}

/** The name of the socket, or the cluster's id, tells a daemon of swarmd from an Engine. */
const OWN_SOCKET = "/swarmd.sock";

function dockerFolder(): string {
  return process.env["DOCKER_CONFIG"] || join(homedir(), ".docker");
}

function contextsFolder(): string {
  return join(dockerFolder(), "contexts/meta");
}

/** Docker finds the files of a context by this hash of its name. Most commands only read contexts. */
async function folderOf(name: string): Promise<string> {
  const { createHash } = await import("node:crypto");
  return createHash("sha256").update(name).digest("hex");
}

/** The endpoint's files, as `docker context import` stores them: in a folder with the same name. */
function readTls(file: string, trustsAll: boolean): Pick<DockerContext, "tls"> {
  const folder = join(dockerFolder(), "contexts/tls", basename(dirname(file)), "docker");
  return existsSync(folder) || trustsAll ? { tls: tlsIn(folder, trustsAll) } : {};
}

function tlsIn(folder: string, trustsAll: boolean): ClientTls {
  const read = (file: string): string => {
    const path = join(folder, file);
    return existsSync(path) ? readFileSync(path, "utf8") : "";
  };
  return { ca: read("ca.pem"), cert: read("cert.pem"), key: read("key.pem"), trustsAll };
}

/** The certificate for `-H tcp://`, from docker's variables. */
export function tlsOfEnvironment(): Pick<DockerContext, "tls"> {
  const { DOCKER_TLS_VERIFY: verifies, DOCKER_CERT_PATH: folder } = process.env;
  return verifies ? { tls: tlsIn(folder || dockerFolder(), false) } : {};
}

/** A full disk or an interrupted program leaves empty files. */
function readJson(file: string): unknown {
  try {
    return JSON.parse(readFileSync(file, "utf8"));
  } catch (error) {
    throw new CliError(`cannot read ${file}: ${errorMessage(error)}. Fix or remove this file`);
  }
}

function readContext(file: string): DockerContext {
  const { Name, Metadata, Endpoints } = readJson(file) as {
    readonly Name: string;
    readonly Metadata?: Partial<OwnMetadata>;
    readonly Endpoints?: {
      readonly docker?: { readonly Host?: string; readonly SkipTLSVerify?: boolean };
    };
  };
  const { Host: host = "", SkipTLSVerify: trustsAll = false } = Endpoints?.docker ?? {};
  return {
    name: Name,
    host,
    others: Metadata?.OtherManagers ?? [],
    clusterId: Metadata?.ClusterId ?? "",
    ...(host.startsWith("tcp://") && readTls(file, trustsAll)),
  };
}

function allContexts(): DockerContext[] {
  const folder = contextsFolder();
  if (!existsSync(folder)) return [];
  const files = readdirSync(folder).map(id => join(folder, id, "meta.json"));
  return files
    .filter(existsSync)
    .map(readContext)
    .sort((a, b) => a.name.localeCompare(b.name));
}

/** The contexts whose daemon is a swarmd. */
function ownContexts(): DockerContext[] {
  return allContexts().filter(
    ({ host, clusterId }) => host.endsWith(OWN_SOCKET) || clusterId !== "",
  );
}

interface DockerConfig {
  readonly currentContext?: string;
  readonly aliases?: { readonly builder?: string };
}

function readConfig(): DockerConfig {
  const file = join(dockerFolder(), "config.json");
  return existsSync(file) ? (readJson(file) as DockerConfig) : {};
}

/** The context that `docker` uses. */
function currentName(): string {
  return process.env["DOCKER_CONTEXT"] || (readConfig().currentContext ?? "");
}

/** After `docker buildx install`, `docker build` uses the builder of `docker buildx use`. */
export function isBuildxAlias(): boolean {
  return readConfig().aliases?.builder === "buildx";
}

/** Whether the settings of `docker` show that it uses a cluster. Its variable comes before its context. */
export function isDockerAtCluster(): boolean {
  const host = process.env["DOCKER_HOST"];
  if (host) return host.endsWith(OWN_SOCKET);
  return ownContexts().some(({ name }) => name === currentName());
}

/** The contexts of Engines on this machine. */
export function localContextNames(): string[] {
  const local = allContexts().filter(
    ({ host }) => host.startsWith("unix://") && !host.endsWith(OWN_SOCKET),
  );
  return ["default", ...local.map(({ name }) => name)];
}

export function findContext(name: string): DockerContext | null {
  return allContexts().find(context => context.name === name) ?? null;
}

export function contextAt(host: string): DockerContext | null {
  return ownContexts().find(context => context.host === host) ?? null;
}

/** The contexts that reach a cluster by ssh. */
export function sshContextsOf(clusterId: string): DockerContext[] {
  return allContexts().filter(
    context => context.clusterId === clusterId && context.host.startsWith("ssh://"),
  );
}

export function namedContext(name: string): DockerContext {
  const found = findContext(name);
  if (found !== null) return found;
  const known = ownContexts().map(context => context.name);
  const hint =
    known.length === 0 ? "no cluster context exists" : `available contexts are ${known.join(", ")}`;
  throw new CliError(`no context '${name}': ${hint}`, EXIT_USAGE);
}

/**
 * Returns the context of the cluster that commands mean: Docker's current one, or the only one of a
 * cluster. Null if there is none.
 */
export function impliedContext(): DockerContext | null {
  const contexts = ownContexts();
  const current = contexts.find(({ name }) => name === currentName());
  if (current !== undefined || contexts.length <= 1) return current ?? contexts[0] ?? null;
  const names = contexts.map(({ name }) => name).join(", ");
  throw new CliError(`several clusters are known: add --context with one of ${names}`, EXIT_USAGE);
}

export async function writeContext({
  name,
  host,
  others,
  clusterId,
}: DockerContext): Promise<void> {
  const { mkdir, rename, writeFile } = await import("node:fs/promises");
  const folder = join(contextsFolder(), await folderOf(name));
  const file = join(folder, "meta.json");
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const content = metaFile(name, host, {
    Description: "swarmd cluster",
    OtherManagers: others,
    ClusterId: clusterId,
  });
  await writeFile(`${file}.new`, content);
  await rename(`${file}.new`, file);
}

/** The text of a context's `meta.json`. */
export function metaFile(name: string, host: string, metadata: OwnMetadata): string {
  const docker = { Host: host, SkipTLSVerify: false };
  return JSON.stringify({ Name: name, Metadata: metadata, Endpoints: { docker } });
}
