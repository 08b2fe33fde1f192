import http from "node:http";
import { inspect } from "node:util";
import Docker from "dockerode";

/** Each followed log uses one socket. Further calls wait for a free one. */
const MAX_SOCKETS = 4096;
const STATUS_MAX = 599;
/** Accept every status, because docker-modem would add its own words to the Engine's error text. */
const EVERY_STATUS = Object.fromEntries(
  Array.from({ length: STATUS_MAX + 1 }, (_, i) => [i, true]),
);

/** A request as dockerode describes it to its modem. */
export interface EngineRequest {
  readonly method: string;
  /** Without the version prefix. It ends with `?` if `options` are its query. */
  readonly path: string;
  readonly options?: object | null;
  readonly isStream?: boolean;
}

/** The part of docker-modem that is used. */
interface DockerModem {
  dial(request: object, callback: (error: unknown, answer: unknown) => void): void;
}

/**
 * Sends dockerode's requests with docker-modem, its HTTP layer, and returns each response unread.
 * `DockerEngine` then applies its own time-outs and errors.
 */
export class Modem {
  readonly #modem: DockerModem;

  constructor(socketPath: string) {
    // A new connection for each request. An Engine that shuts down still answers on old connections, and
    // reports containers that it stops as if they had ended by themselves. It refuses new connections.
    const agent = new http.Agent({ keepAlive: false, maxSockets: MAX_SOCKETS });
    const settings = { socketPath, agent };
    const { modem } = withoutDockerHost(() => new Docker(settings));
    // docker-modem has no setting for `HTTP_OPTIONS`, so wrap its private method that makes each request.
    const send: (options: object, ...rest: unknown[]) => void = Reflect.get(modem, "buildRequest");
    Reflect.set(modem, "buildRequest", (options: object, ...rest: unknown[]) =>
      send.call(modem, { ...options, ...HTTP_OPTIONS }, ...rest),
    );
    this.#modem = modem;
  }

  /**
   * Resolves with the response's head, whatever its status. The caller reads the body, because
   * docker-modem never calls back for a body that is cut short.
   */
  send(
    prefix: string,
    request: EngineRequest,
    abortSignal: AbortSignal,
  ): Promise<http.IncomingMessage> {
    const { method, path, options } = request;
    // docker-modem sends `options` as the query only if the path has a "?". dockerode omits it when it
    // inspects an image.
    const mark = method === "GET" && options && !path.endsWith("?") ? "?" : "";
    const own = {
      path: `${prefix}${path}${mark}`,
      statusCodes: EVERY_STATUS,
      isStream: true,
      abortSignal,
    };
    return new Promise((resolve, reject) => {
      this.#modem.dial({ ...request, ...own }, (error, answer) =>
        error ? reject(error) : resolve(answer as http.IncomingMessage),
      );
    });
  }
}

const HTTP_OPTIONS = {
  // The Engine redirects a path with `..`. docker-modem would follow by TCP, and crash if that fails.
  maxRedirects: 0,
  // docker-modem formats each request's options for its debug log. Hide the sockets and credentials.
  [inspect.custom]: (): string => "a request",
};

/**
 * Runs `make` without DOCKER_HOST. docker-modem prefers it to a socket, and throws if it lacks
 * certificates.
 */
function withoutDockerHost<T>(make: () => T): T {
  const { DOCKER_HOST: host } = process.env;
  delete process.env["DOCKER_HOST"];
  try {
    return make();
  } finally {
    if (host !== undefined) process.env["DOCKER_HOST"] = host;
  }
}
