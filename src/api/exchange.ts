import type { IncomingMessage, ServerResponse } from "node:http";
import type { Clock } from "../base/clock.ts";
import { SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { LoopHealth } from "../base/loop-health.ts";
import { shortened } from "../base/text.ts";
import type { ArgsOf, NameIn, OperationTable, ResultOf } from "../control/operation.ts";
import type { ControlClient, CoreOperations } from "../control/operations.ts";
import type { EngineClient } from "../engine/engine-client.ts";
import type { Person } from "../model/access/person.ts";
import { isLimited } from "../model/access/projects.ts";
import { WARNING_HEADER } from "../model/api/answer-notes.ts";
import type { ApiVersion } from "../model/api/version.ts";
import { jsonKind } from "../model/validation/decode.ts";
import type { Caller } from "./access/caller.ts";
import { onlyAdmins } from "./access/refusals.ts";
import type { EngineProxy } from "./engine/proxy.ts";
import type { SharedNetworks } from "./engine/shared-networks.ts";
import { parseJson, readBody } from "./http/json-body.ts";
import { jsonText } from "./http/json-text.ts";
import type { Params } from "./http/router.ts";
import { managerOf } from "./node-state.ts";
import type { AuditStore, LocalNode } from "./ports.ts";

/** Each warning is cut to this length, because clients accept only 16 KB of headers. */
const WARNING_CHARS_MAX = 150;

/** What every route can use. */
export interface ApiDeps extends LocalNode {
  readonly engine: EngineClient;
  readonly proxy: EngineProxy;
  readonly networks: SharedNetworks;
  readonly requests: AuditStore;
  readonly ids: { newId(): string };
  readonly rng: { uint32(): number };
  readonly clock: Clock;
  readonly logger: Logger;
  readonly loopHealth?: () => LoopHealth;
  /** Why remote users cannot connect to this manager; null if they can. */
  readonly portProblem: () => string | null;
  /** swarmd's own version. */
  readonly productVersion: string;
}

/** Gets the body of a request, so that the audit log can name the object that it creates. */
export interface BodyReader {
  read(body: unknown): void;
}

export interface OperationRunner<Ops extends OperationTable> {
  run<K extends NameIn<Ops>>(op: K, args: ArgsOf<Ops[K]>): Promise<ResultOf<Ops[K]>>;
}

type RequestPart = "request" | "response" | "params" | "query" | "caller" | "note" | "signal";

/** One HTTP request and its answer. Every route handler gets an `Exchange` as its only argument. */
export class Exchange {
  readonly deps: ApiDeps;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly params: Params;
  readonly query: URLSearchParams;
  readonly version: ApiVersion;
  /** The newest version of the API that this daemon offers. */
  readonly newestVersion: ApiVersion;
  readonly caller: Caller;
  /** Gets the request's body for the audit log. Null if the request is not logged. */
  readonly note: BodyReader | null;
  /** Aborts when the client closes the connection. */
  readonly signal: AbortSignal;

  constructor(parts: Pick<Exchange, RequestPart | "version" | "newestVersion">, deps: ApiDeps) {
    this.deps = deps;
    this.request = parts.request;
    this.response = parts.response;
    this.params = parts.params;
    this.query = parts.query;
    this.version = parts.version;
    this.newestVersion = parts.newestVersion;
    this.caller = parts.caller;
    this.note = parts.note;
    this.signal = parts.signal;
  }

  /** Returns a parameter of the path. */
  param(name: string): string {
    return this.params[name] ?? "";
  }

  /** The caller. Null for a user of the socket, who may do everything. */
  get person(): Person | null {
    return this.caller.person;
  }

  /**
   * Returns a client that runs control operations as the caller. Throws Docker's error unless this node
   * is a working manager.
   */
  control(): ControlClient {
    return managerOf(this.deps).control.as(this.caller.key);
  }

  /** Runs an operation of the core for the caller. */
  run<K extends NameIn<CoreOperations>>(
    op: K,
    args: ArgsOf<CoreOperations[K]>,
  ): Promise<ResultOf<CoreOperations[K]>> {
    return this.of<CoreOperations>().run(op, args);
  }

  /**
   * Like `run`, for another table of operations, such as a feature's: `exchange.of<Ops>().run(…)`. The
   * operations' warnings become headers of the answer.
   */
  of<Ops extends OperationTable>(): OperationRunner<Ops> {
    // The daemon's client knows the operations of every feature whose routes it serves.
    const client: unknown = this.control();
    const warn = (text: string): void => {
      // A warning from a node may contain a lone surrogate, on which `encodeURIComponent` throws.
      const wellFormed = Buffer.from(shortened(text, WARNING_CHARS_MAX)).toString();
      if (!this.response.headersSent)
        this.response.appendHeader(WARNING_HEADER, encodeURIComponent(wellFormed));
    };
    return { run: (op, args) => (client as ControlClient<Ops>).call(op, args, this.signal, warn) };
  }

  /** Like `control`, but returns null unless this node is a working manager. */
  controlOrNull(): ControlClient | null {
    return this.deps.manager()?.control.as(this.caller.key) ?? null;
  }

  /**
   * The caller if they are a limited user: a remote user who is not an admin of the whole cluster. Null
   * for admins and users of the socket, to whom no access rules apply.
   */
  get limited(): Person | null {
    return isLimited(this.person) ? this.person : null;
  }

  /** Passes the request to the local Engine; admins only. `body` is as in `EngineProxy.forward`. */
  async passToEngine(body?: Buffer): Promise<void> {
    const { request, response, limited } = this;
    if (limited !== null) throw onlyAdmins(limited, `${request.method} ${request.url}`);
    await this.deps.proxy.forward(request, response, body);
  }

  async json(): Promise<unknown> {
    const body = await readBody(this.request, this.deps.clock);
    const value = parseJson(body.toString("utf8"));
    this.note?.read(value);
    return value;
  }

  /**
   * Returns the body as an object; an empty one for null. Throws Docker's error for other values, in which
   * `what` is the name of the Go type, such as `swarm.Spec`.
   */
  async jsonObject(what: string): Promise<Readonly<Record<string, unknown>>> {
    const value = await this.json();
    if (value === null) return {};
    if (typeof value === "object" && !Array.isArray(value)) return value as Record<string, unknown>;
    const kind = jsonKind(value);
    const text = `json: cannot unmarshal ${kind} into Go value of type ${what}`;
    throw new SwarmError("invalid_argument", text);
  }

  reply(status: number, body: unknown): void {
    const text = Buffer.from(`${jsonText(body)}\n`);
    this.response.writeHead(status, {
      "Content-Type": "application/json",
      "Content-Length": text.length,
    });
    this.response.end(text);
  }

  replyEmpty(status: number): void {
    // An answer with status 204 has no body, and must not have a length (RFC 9110, 8.6).
    this.response.writeHead(status, status === 204 ? {} : { "Content-Length": 0 });
    this.response.end();
  }
}

export type Handler = (exchange: Exchange) => Promise<void>;
