import { type ChildProcess, spawn } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { must, plainEnv, run } from "../lab/run.ts";
import { eventually } from "./eventually.ts";

/** Two independent programs from Debian. Caddy's `acme_server` is the engine of step-ca. */
const AUTHORITIES = {
  pebble: { port: 14_000, path: "/dir" },
  caddy: { port: 14_001, path: "/acme/local/directory" },
} as const;
type AuthorityKind = keyof typeof AUTHORITIES;

const DNS_PORT = 8_053;
const PEBBLE_ADMIN = "127.0.0.1:15000";
/** pebble refuses accounts without this external account binding if it is asked to. */
export const BINDING = { id: "customer-1", key: Buffer.alloc(32, 0xfb).toString("base64url") };

/** The machine of a lab on which the authority runs. */
export interface AuthorityPlace {
  readonly addr: string;
  /** For its files. */
  readonly dir: string;
  /** The words to start a command there with. */
  command(command: readonly string[]): readonly string[];
}

/** A certificate authority with ACME. */
export class AcmeAuthority {
  readonly directory: string;
  /** The path of its own server's certificate. */
  readonly certificate: string;
  /** The path of the root of the certificates that it issues. */
  readonly issuingRoot: string;
  readonly #dir: string;
  readonly #place: AuthorityPlace;
  readonly #programs: ChildProcess[] = [];

  private constructor(place: AuthorityPlace, kind: AuthorityKind) {
    const { port, path } = AUTHORITIES[kind];
    this.#place = place;
    this.#dir = join(place.dir, kind);
    this.directory = `https://${place.addr}:${port}${path}`;
    this.certificate = join(this.#dir, "cert.pem");
    this.issuingRoot = join(this.#dir, "root.pem");
  }

  /** For pebble, all names lead to `edgeAddr`, whatever the hosts' own files say, unless it has a resolver. */
  static async start(
    place: AuthorityPlace,
    edgeAddr: string | { readonly resolver: string },
    needsBinding = false,
  ): Promise<AcmeAuthority> {
    const authority = new AcmeAuthority(place, "pebble");
    const files = { certificate: authority.certificate, privateKey: await authority.#makeKey() };
    const config = await authority.#configure({
      pebble: {
        ...files,
        listenAddress: `0.0.0.0:${AUTHORITIES.pebble.port}`,
        managementListenAddress: PEBBLE_ADMIN,
        httpPort: 80,
        tlsPort: 443,
        externalAccountBindingRequired: needsBinding,
        externalAccountMACKeys: { [BINDING.id]: BINDING.key },
      },
    });
    const unused = ["-defaultIPv6", "-http01", "-https01", "-tlsalpn01"].flatMap(flag => [
      flag,
      "",
    ]);
    let resolver = `127.0.0.1:${DNS_PORT}`;
    if (typeof edgeAddr === "string") {
      authority.#run(
        "pebble-challtestsrv",
        "-defaultIPv4",
        edgeAddr,
        "-dns01",
        `:${DNS_PORT}`,
        ...unused,
      );
    } else resolver = `${edgeAddr.resolver}:53`;
    authority.#run("pebble", "-config", config, "-dnsserver", resolver);
    await authority.#untilReady();
    await writeFile(authority.issuingRoot, await authority.#get(`https://${PEBBLE_ADMIN}/roots/0`));
    return authority;
  }

  /** Caddy knows one name, from a file that only it sees as `/etc/hosts`. */
  static async startCaddy(
    place: AuthorityPlace,
    name: string,
    edgeAddr: string,
  ): Promise<AcmeAuthority> {
    const authority = new AcmeAuthority(place, "caddy");
    const key = await authority.#makeKey();
    const server = {
      listen: [`:${AUTHORITIES.caddy.port}`],
      automatic_https: { disable: true },
      tls_connection_policies: [{ default_sni: place.addr }],
      routes: [{ handle: [{ handler: "acme_server" }] }],
    };
    const config = await authority.#configure({
      admin: { disabled: true, config: { persist: false } },
      apps: {
        // By default, Caddy adds its root to those of the machine.
        pki: { certificate_authorities: { local: { install_trust: false } } },
        tls: { certificates: { load_files: [{ certificate: authority.certificate, key }] } },
        http: { servers: { acme: server } },
      },
    });
    const hosts = join(authority.#dir, "hosts");
    await writeFile(hosts, `${edgeAddr} ${name}\n`);
    const script = 'mount --bind "$0" /etc/hosts && exec caddy run --config "$1"';
    authority.#run("unshare", "--mount", "sh", "-c", script, hosts, config);
    await authority.#untilReady();
    const root = join(authority.#dir, "caddy/pki/authorities/local/root.crt");
    await writeFile(authority.issuingRoot, await readFile(root));
    return authority;
  }

  /** The flags of `swarmd edge on` that choose it. */
  get flags(): readonly string[] {
    return ["--ca", this.directory, "--ca-root", this.certificate];
  }

  stop(): void {
    for (const { pid } of this.#programs.splice(0))
      if (pid !== undefined) process.kill(-pid, "SIGKILL");
  }

  /** Makes the certificate of its server. Returns the path of the key. */
  async #makeKey(): Promise<string> {
    const key = join(this.#dir, "key.pem");
    await mkdir(this.#dir, { recursive: true });
    const words = [
      ["openssl", "req", "-x509", "-nodes", "-subj", "/CN=authority", "-days", "2"],
      ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"],
      [
        "-addext",
        `subjectAltName=IP:${this.#place.addr}`,
        "-keyout",
        key,
        "-out",
        this.certificate,
      ],
    ];
    await must("authority", words.flat());
    return key;
  }

  async #configure(config: object): Promise<string> {
    const path = join(this.#dir, "config.json");
    await writeFile(path, JSON.stringify(config));
    return path;
  }

  async #get(url: string): Promise<string> {
    return (await run(this.#place.command(["curl", "-sk", url]), { env: plainEnv() })).stdout;
  }

  async #untilReady(): Promise<void> {
    await eventually(async () => (await this.#get(this.directory)).includes("newOrder"), {
      what: "the authority answers",
    });
  }

  #run(...command: readonly string[]): void {
    const [program = "", ...args] = this.#place.command(command);
    const folders = { XDG_DATA_HOME: this.#dir, XDG_CONFIG_HOME: this.#dir };
    const env = plainEnv({ PEBBLE_VA_NOSLEEP: "1", ...folders });
    this.#programs.push(spawn(program, args, { env, stdio: "ignore", detached: true }));
  }
}
