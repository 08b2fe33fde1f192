import type { IncomingMessage } from "node:http";
import { ApiClient, ApiError, NoDaemonError, type RequestOptions } from "../../../cli/client.ts";
import { unanswered } from "../../../cli/errors.ts";
import { queryString } from "../../../cli/own-request.ts";
import { toHttpError } from "../../../src/api/errors.ts";
import { type ApiDeps, Exchange, type Handler } from "../../../src/api/exchange.ts";
import { Router } from "../../../src/api/http/router.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import { RngIdSource } from "../../../src/base/ids.ts";
import { API_ROUTES } from "../../../src/daemon/routes.ts";
import { readRefusal } from "../../../src/model/api/answer-notes.ts";
import { FALLBACK_API_VERSION } from "../../../src/model/api/version.ts";
import { OUTSIDE } from "../cluster.ts";
import type { ManagerHost } from "../host.ts";
import type { SimManager } from "../manager.ts";
import type { SimProcess } from "../process.ts";
import type { Scene } from "./scene.ts";

const ROUTER = new Router<Handler>(API_ROUTES);

/** The Engine has no networks of its own. */
const ENGINE = {
  request: async (method: string) => ({
    status: method === "GET" ? 200 : 404,
    body: Buffer.from("[]"),
  }),
};

/** Takes the requests of the command line to the real routes of a manager, without HTTP. */
export class SimClient extends ApiClient {
  readonly #target: ManagerHost;
  readonly #caller: SimProcess | null;
  readonly #scene: Scene;

  constructor(target: ManagerHost, caller: SimProcess | null, scene: Scene) {
    super(`unix:///${target.name}`);
    this.#target = target;
    this.#caller = caller;
    this.#scene = scene;
  }

  override async open(): Promise<IncomingMessage> {
    throw new ApiError(501, "streams are not simulated");
  }

  override async call<T>(
    method: string,
    path: string,
    { query = {}, body = null }: RequestOptions = {},
  ): Promise<T> {
    // The timers of `realClock` outlive a killed command here.
    if (this.#caller?.alive === false) return new Promise(() => undefined);
    const { manager, id } = this.#target;
    if (manager === null) throw new NoDaemonError(this.host, "nothing listens");
    // The real answer is mostly that of the Engine.
    const Swarm = { NodeID: this.#target.nodeId, LocalNodeState: "active", ControlAvailable: true };
    if (path === "/info") return { Swarm } as T;
    const closed = new AbortController();
    const forget = this.#caller?.onKill(() =>
      manager.process.after(1, () =>
        closed.abort(new SwarmError("canceled", "the client disconnected")),
      ),
    );
    const request = { method, url: path + queryString(query), headers: {}, body };
    const answer = await this.#scene.cluster.network
      .call({ from: OUTSIDE, to: id }, { caller: this.#caller, callee: manager.process }, () =>
        this.#serve(manager, request, closed.signal).catch(toHttpError),
      )
      .catch(() =>
        Promise.reject(
          unanswered(method, Object.assign(new Error("socket hang up"), { code: "ECONNRESET" })),
        ),
      )
      .finally(forget);
    if (typeof answer === "string") return JSON.parse(answer);
    throw new ApiError(
      answer.status,
      answer.message,
      readRefusal(answer.refusal ?? undefined, answer.message),
    );
  }

  async #serve(
    manager: SimManager,
    request: { readonly method: string; readonly url: string; readonly body: unknown },
    signal: AbortSignal,
  ): Promise<string> {
    const [path = "", search] = request.url.split("?");
    const match = ROUTER.match(request.method, path);
    if (match === null) throw new SwarmError("unimplemented", `${path} is not simulated`);
    let answer = "";
    const response = {
      // The warnings of an answer are dropped.
      headersSent: true,
      writeHead: () => undefined,
      end: (text: Buffer | string = "null") => {
        answer = String(text);
      },
    };
    const {
      chance: { rng },
      cluster,
    } = this.#scene;
    const deps = {
      manager: () => manager,
      worker: () => null,
      engine: ENGINE,
      rng,
      ids: new RngIdSource(rng),
      clock: manager.process.clock,
      logger: cluster.trace.logger("api"),
    };
    const parts = {
      request,
      response,
      signal,
      params: match.params,
      query: new URLSearchParams(search),
      version: FALLBACK_API_VERSION,
      newestVersion: FALLBACK_API_VERSION,
      caller: { person: null, key: null },
      note: null,
    };
    const exchange = new Exchange(parts as unknown as Exchange, deps as unknown as ApiDeps);
    exchange.json = async () => JSON.parse(JSON.stringify(request.body));
    await match.handler(exchange).catch((error: unknown) => {
      // A bug of the route, or a part of the daemon that is missing above.
      if (error instanceof TypeError)
        cluster.witness.fail("no-broken-invariant", `${path}: ${error}`);
      throw error;
    });
    return answer;
  }
}
