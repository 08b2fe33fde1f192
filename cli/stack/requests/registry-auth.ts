import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { errorMessage } from "../../../src/base/errors.ts";
import { parseImageReference } from "../../../src/model/text/reference.ts";
import { dictOf } from "../../compose-file/core/dict.ts";
import { composeError } from "../../compose-file/core/errors.ts";

/** Docker's configuration has the credentials for Docker Hub under this key. */
const HUB_KEY = "https://index.docker.io/v1/";
const HELPER_TIMEOUT_MS = 30_000;
/** The error of a credential helper without credentials for the registry. */
const NO_CREDENTIALS = /credentials not found/;

/** Credentials in the form of the X-Registry-Auth header (Docker API, "Authentication"). */
interface AuthConfig {
  readonly username?: string;
  readonly password?: string;
  readonly email?: string;
  readonly serveraddress?: string;
  readonly identitytoken?: string;
  readonly registrytoken?: string;
}

interface DockerConfig {
  readonly auths?: Readonly<Record<string, AuthConfig & { readonly auth?: string }>>;
  readonly credsStore?: string;
  readonly credHelpers?: Readonly<Record<string, string>>;
}

export interface RegistryAuthDeps {
  readonly environment: Readonly<Record<string, string | undefined>>;
  warn(line: string): void;
}

/** Credentials in this variable win over the configuration and its helpers. */
const AUTH_VARIABLE = "DOCKER_AUTH_CONFIG";

/**
 * Reads `{"auths": {ADDRESS: {"auth": …}}}`. As in docker, a variable with another content is
 * reported and ignored. Null if it has no credentials for the registry.
 */
function variableFor(key: string, { environment, warn }: RegistryAuthDeps): AuthConfig | null {
  const text = environment[AUTH_VARIABLE] ?? "";
  if (text === "") return null;
  try {
    const { auths = {}, ...others } = dictOf(JSON.parse(text));
    const [unknown] = Object.keys(others);
    if (unknown !== undefined) throw new Error(`unknown field "${unknown}"`);
    const found = new Map<string, AuthConfig>();
    for (const [address, entry] of Object.entries(dictOf(auths))) {
      const { auth } = dictOf(entry);
      const decoded = typeof auth === "string" ? decodedAuth(auth) : null;
      if (decoded === null) throw new Error(`missing or invalid key "auth" for ${address}`);
      found.set(address, { ...decoded, serveraddress: address });
    }
    return found.get(key) ?? null;
  } catch (error) {
    warn(`ignoring the credentials in ${AUTH_VARIABLE}: ${errorMessage(error)}`);
    return null;
  }
}

/** Reads the base64 form of USER:PASSWORD. */
function decodedAuth(auth: string): Pick<AuthConfig, "username" | "password"> | null {
  const text = Buffer.from(auth, "base64").toString("utf8");
  const [, username = "", password = ""] = /^([^:]+):(.*)$/s.exec(text) ?? [];
  return username === "" ? null : { username, password: password.replace(/\0+$/, "") };
}

function configOf({ environment }: RegistryAuthDeps): DockerConfig {
  const folder = environment["DOCKER_CONFIG"] ?? "";
  const home = environment["HOME"] ?? "/root";
  const path = join(folder === "" ? join(home, ".docker") : folder, "config.json");
  if (!existsSync(path)) return {};
  try {
    return dictOf(JSON.parse(readFileSync(path, "utf8"))) as DockerConfig;
  } catch (error) {
    throw composeError(`cannot read the registry credentials in ${path}: ${errorMessage(error)}`);
  }
}

function hostOf(address: string): string {
  return address.replace(/^https?:\/\//, "").replace(/\/.*$/, "");
}

function storedFor(key: string, config: DockerConfig): AuthConfig {
  const auths = Object.entries(config.auths ?? {});
  const [address, entry] =
    auths.find(([name]) => name === key) ?? auths.find(([name]) => hostOf(name) === key) ?? [];
  if (address === undefined || entry === undefined) return {};
  const { auth = "", ...rest } = entry;
  return { ...rest, ...decodedAuth(auth), serveraddress: address };
}

function askHelper(name: string, key: string, deps: RegistryAuthDeps): Promise<AuthConfig> {
  return new Promise((resolve, reject) => {
    const program = `docker-credential-${name}`;
    const child = execFile(
      program,
      ["get"],
      { timeout: HELPER_TIMEOUT_MS, killSignal: "SIGKILL", env: deps.environment },
      (error, stdout, stderr) => {
        if (error !== null) {
          const said = `${stdout}${stderr}`.trim();
          if (NO_CREDENTIALS.test(said)) resolve({});
          else reject(composeError(`${program} failed: ${said === "" ? error.message : said}`));
          return;
        }
        try {
          resolve(authOf(stdout, key));
        } catch {
          reject(composeError(`${program} failed: its response is not valid JSON`));
        }
      },
    );
    child.stdin?.on("error", () => child.kill());
    child.stdin?.end(key);
  });
}

/** Reads the answer of a credential helper. */
function authOf(answer: string, key: string): AuthConfig {
  const {
    Username = "",
    Secret = "",
    ServerURL = key,
  } = JSON.parse(answer) as {
    readonly Username?: string;
    readonly Secret?: string;
    readonly ServerURL?: string;
  };
  return Username === "<token>"
    ? { identitytoken: Secret, serveraddress: ServerURL }
    : { username: Username, password: Secret, serveraddress: ServerURL };
}

function configuredFor(key: string, deps: RegistryAuthDeps): AuthConfig | Promise<AuthConfig> {
  const config = configOf(deps);
  const helper = config.credHelpers?.[key] ?? config.credsStore ?? "";
  return helper === "" ? storedFor(key, config) : askHelper(helper, key, deps);
}

/**
 * Returns the X-Registry-Auth header for the registry of an image. It uses docker's own
 * sources: $DOCKER_AUTH_CONFIG, else the configuration ($DOCKER_CONFIG, ~/.docker/config.json) with
 * its credential helpers. Without credentials, the header contains an empty object.
 */
export async function registryAuth(image: string, deps: RegistryAuthDeps): Promise<string> {
  const { domain } = parseImageReference(image);
  const key = domain === "docker.io" ? HUB_KEY : domain;
  const auth = variableFor(key, deps) ?? (await configuredFor(key, deps));
  const said = Object.entries(auth).filter(([, value]) => value !== "");
  const text = JSON.stringify(Object.fromEntries(said));
  return Buffer.from(text).toString("base64").replaceAll("+", "-").replaceAll("/", "_");
}
