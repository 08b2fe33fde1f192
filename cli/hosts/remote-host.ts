import { ApiClient } from "../client.ts";
import { CliError } from "../errors.ts";
import { DEFAULT_SOCKET } from "../remedies.ts";
import type { SshHost } from "../ssh/address.ts";
import { lastLine, type SshConnection } from "../ssh/connection.ts";
import { type HostFacts, parseFacts } from "./core/facts.ts";
import { FACTS_SCRIPT } from "./facts-script.ts";

/** A host that is connected by ssh. Its commands run as root. */
export class RemoteHost {
  /** As the user typed it. */
  readonly name: string;
  readonly ssh: SshHost;
  readonly connection: SshConnection;
  readonly #clients = new Map<string, ApiClient>();

  constructor(name: string, ssh: SshHost, connection: SshConnection) {
    this.name = name;
    this.ssh = ssh;
    this.connection = connection;
  }

  async gatherFacts(): Promise<HostFacts> {
    return parseFacts(await this.run(FACTS_SCRIPT), Date.now());
  }

  /** Runs a script and returns its output. The error has the last line that it printed. */
  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.connection.run(script);
    if (code === 0) return stdout;
    throw new CliError(lastLine(stderr) || `a command failed with exit code ${code}`);
  }

  /** The host's architecture, as `uname -m` prints it. */
  async machine(): Promise<string> {
    return (await this.run("uname -m")).trim();
  }

  upload(file: string, path: string): Promise<void> {
    return this.connection.upload(file, path);
  }

  /** The API of the host's own daemon, or of another at this socket. */
  async client(socket = DEFAULT_SOCKET): Promise<ApiClient> {
    const client =
      this.#clients.get(socket) ?? new ApiClient(`unix://${await this.connection.reach(socket)}`);
    this.#clients.set(socket, client);
    return client;
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
    this.connection.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
