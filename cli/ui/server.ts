import { randomBytes } from "node:crypto";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import { type WebSocket, WebSocketServer } from "ws";
import { errorMessage, isSwarmError } from "../../src/base/errors.ts";
import { readBytes } from "../../src/base/read-bytes.ts";
import { type ApiClient, ApiError, type RequestOptions } from "../client.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { isAllowed, isOwnRequest, isToken, terminalOf } from "./access.ts";
import type { PageFile } from "./page-files.ts";
import { answerStack, stackRoute } from "./stacks.ts";
import { startShell } from "./terminal.ts";

const API = "/api";
/** A page can set no other header of a WebSocket request, so the token is sent as a protocol. */
const PROTOCOL = "swarmd";
const TOKEN_PROTOCOL = "token.";
const MAX_MESSAGE_BYTES = 64 * 1024;
/** The limit of a compose file. */
const MAX_FILE_BYTES = 4 * 1024 * 1024;
/** The close code contains the HTTP status: 4404 means 404. */
const CLOSE_CODE_BASE = 4_000;
const MAX_CLOSE_REASON_BYTES = 123;

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "style-src 'self'",
].join("; ");
const NONCE_BYTES = 16;

/** Useful on the command line, but not on the page. */
const DAEMON_PREFIX = "Error response from daemon: ";

const HEADERS = {
  "Content-Security-Policy": POLICY,
  "Cross-Origin-Opener-Policy": "same-origin",
  "Cross-Origin-Resource-Policy": "same-origin",
  "Referrer-Policy": "no-referrer",
  "X-Content-Type-Options": "nosniff",
  "Cache-Control": "no-store",
} as const;

export interface UiServerOptions {
  /** 0 chooses a free port. */
  readonly port: number;
  readonly token: string;
  readonly mayWrite: boolean;
  /** The name under which the history records the page's releases. */
  readonly user: string;
  /** The keys are URL paths. */
  readonly files: ReadonlyMap<string, PageFile>;
}

type Client = Pick<ApiClient, "open" | "post" | "upgrade" | "get" | "call" | "own">;

class Refusal extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/**
 * Serves the page on the loopback interface and passes the page's requests to the daemon. Each GET also
 * works as a WebSocket, because browsers allow only six open HTTP streams to a server.
 */
export class UiServer {
  readonly #options: UiServerOptions;
  readonly #client: Client;
  readonly #server: Server;
  readonly #sockets = new WebSocketServer({
    noServer: true,
    perMessageDeflate: false,
    maxPayload: MAX_MESSAGE_BYTES,
    handleProtocols: () => PROTOCOL,
  });

  constructor(options: UiServerOptions, client: Client) {
    this.#options = options;
    this.#client = client;
    this.#server = createServer((request, response) => {
      this.#answer(request, response).catch((error: unknown) => refuse(response, error));
    });
    this.#server.on("upgrade", (request: IncomingMessage, socket: Duplex, head: Buffer) =>
      this.#upgrade(request, socket, head),
    );
  }

  /** Returns the port. */
  async listen(): Promise<number> {
    const { port } = this.#options;
    await new Promise<void>((resolve, reject) => {
      this.#server.once("error", (error: NodeJS.ErrnoException) => {
        const isTaken = error.code === "EADDRINUSE";
        const text = `port ${port} is in use: choose another with --port`;
        reject(isTaken ? new CliError(text, EXIT_USAGE) : error);
      });
      this.#server.listen(port, "127.0.0.1", resolve);
    });
    return this.#port();
  }

  close(): void {
    for (const socket of this.#sockets.clients) socket.terminate();
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    for (const [name, value] of Object.entries(HEADERS)) response.setHeader(name, value);
    this.#checkOwn(request);
    const { method = "", url = "" } = request;
    const file = this.#options.files.get(url.split("?")[0] ?? "");
    if (file !== undefined) {
      if (method !== "GET" && method !== "HEAD")
        throw new Refusal(405, "the web UI's files are read-only");
      const bytes = file.type.startsWith("text/html") ? this.#fill(file, response) : file.bytes;
      response.writeHead(200, { "Content-Type": file.type, "Content-Length": bytes.length });
      response.end(method === "HEAD" ? undefined : bytes);
      return;
    }
    const path = this.#checked(method, url, request.headers.authorization?.replace("Bearer ", ""));
    const { user } = this.#options;
    const stack = stackRoute(path);
    if (stack !== null) {
      const body = await readBytes(request, MAX_FILE_BYTES, () => {
        return new Refusal(413, "the file is too large");
      });
      const answer = await answerStack(this.#client, { ...stack, ...fileIn(body), user });
      response.writeHead(200, { "Content-Type": "application/json" });
      response.end(JSON.stringify(answer));
      return;
    }
    const answer = await this.#ask(
      method,
      method === "POST" ? withUser(path, user) : path,
      response,
      {
        ...(method === "POST" && { stream: request, headers: bodyHeaders(request) }),
      },
    );
    response.writeHead(answer.statusCode ?? 200, {
      "Content-Type": answer.headers["content-type"] ?? "application/octet-stream",
    });
    await pipeline(answer, response).catch(() => response.destroy());
  }

  /** Fills in a nonce for the style elements that the terminal creates, and whether changes are allowed. */
  #fill({ bytes }: PageFile, response: ServerResponse): Buffer {
    const nonce = randomBytes(NONCE_BYTES).toString("base64");
    response.setHeader("Content-Security-Policy", `${POLICY} 'nonce-${nonce}'`);
    const text = bytes.toString("utf8").replace("{nonce}", nonce);
    return Buffer.from(text.replace("{mode}", this.#options.mayWrite ? "write" : "read"));
  }

  #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    socket.on("error", () => socket.destroy());
    try {
      this.#checkOwn(request);
      const protocols = (request.headers["sec-websocket-protocol"] ?? "").split(/\s*,\s*/);
      const token = protocols.find(name => name.startsWith(TOKEN_PROTOCOL));
      const path = this.#checked("GET", request.url ?? "", token?.slice(TOKEN_PROTOCOL.length));
      this.#sockets.handleUpgrade(request, socket, head, client => {
        this.#stream(client, path).catch((error: unknown) => closeWith(client, error));
      });
    } catch (error) {
      const { status, message } = refusalOf(error);
      socket.end(`HTTP/1.1 ${status} Refused\r\nConnection: close\r\n\r\n${message}\n`);
    }
  }

  #checkOwn({ headers }: IncomingMessage): void {
    if (!isOwnRequest(headers, this.#port())) {
      throw new Refusal(403, "this server only accepts requests from its own page");
    }
  }

  /** Returns the daemon's path of an allowed request and throws for others. */
  #checked(method: string, url: string, token = ""): string {
    if (!url.startsWith(`${API}/`)) throw new Refusal(404, "no such page");
    if (!isToken(token, this.#options.token)) {
      throw new Refusal(401, "invalid token: open the address that `swarmd ui` printed");
    }
    const path = url.slice(API.length);
    if (!isAllowed(method, path.split("?")[0] ?? "", this.#options.mayWrite)) {
      throw new Refusal(403, "`swarmd ui` does not forward this request (--write allows changes)");
    }
    return path;
  }

  /** Sends a request to the daemon and aborts it when the reader closes its connection. */
  #ask(
    method: string,
    path: string,
    reader: { once(event: "close", listener: () => void): unknown },
    options: RequestOptions = {},
  ): Promise<IncomingMessage> {
    const gone = new AbortController();
    reader.once("close", () => gone.abort());
    return this.#client.open(method, path, {
      ...options,
      signal: gone.signal,
      ownConnection: true,
    });
  }

  async #stream(client: WebSocket, path: string): Promise<void> {
    client.on("error", () => client.terminate());
    const container = terminalOf(path);
    const source =
      container === null
        ? await this.#ask("GET", path, client)
        : await startShell(this.#client, container, client);
    for await (const chunk of source) {
      await new Promise<void>((resolve, reject) => {
        client.send(chunk as Buffer, error => (error ? reject(error) : resolve()));
      });
    }
    client.close();
  }
}

/** Names the user in a change of a stack, as the commands do. */
function withUser(path: string, user: string): string {
  if (!path.startsWith("/swarmd/v1/stacks/")) return path;
  return `${path}${path.includes("?") ? "&" : "?"}${new URLSearchParams({ user })}`;
}

/** Reads `{"file": TEXT, "prune": BOOLEAN}`. */
function fileIn(body: Buffer): { readonly file: string; readonly prune: boolean } {
  const { file, prune } = JSON.parse(body.toString("utf8")) as Record<string, unknown>;
  if (typeof file !== "string") throw new Refusal(400, "expected the content of a compose file");
  return { file, prune: prune === true };
}

function bodyHeaders({ headers }: IncomingMessage): Record<string, string> {
  const length = headers["content-length"];
  return {
    "Content-Type": "application/json",
    ...(length !== undefined && { "Content-Length": length }),
  };
}

function refusalOf(error: unknown): { readonly status: number; readonly message: string } {
  const text = errorMessage(error);
  const message = text.replace(DAEMON_PREFIX, "");
  if (error instanceof ApiError || error instanceof Refusal)
    return { status: error.status, message };
  return { status: isSwarmError(error) ? 400 : 502, message };
}

function refuse(response: ServerResponse, error: unknown): void {
  if (response.headersSent) {
    response.destroy();
    return;
  }
  const { status, message } = refusalOf(error);
  response.writeHead(status, { "Content-Type": "application/json" });
  response.end(JSON.stringify({ message }));
}

function closeWith(client: WebSocket, error: unknown): void {
  const { status, message } = refusalOf(error);
  const reason = Buffer.from(message).subarray(0, MAX_CLOSE_REASON_BYTES);
  // Removes a character that the limit has cut in two.
  const text = reason.toString("utf8").replace(/\uFFFD$/, "");
  client.close(CLOSE_CODE_BASE + status, text);
}
