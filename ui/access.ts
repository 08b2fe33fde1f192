import {
  type OwnArguments,
  type OwnResult,
  type OwnRouteName,
  ownRequest,
} from "../cli/own-request.ts";

/** Requests to the page's server. */

const KEY = "token";
const TOKEN = /^#([A-Za-z0-9_-]{43})$/;

/**
 * A manager that says nothing for this long counts as silent. Its feed has a line every 10 s. Reads end
 * then too, because a browser has only six connections to a server.
 */
export const SILENCE_MS = 25_000;
export const SILENT_TEXT = "The manager does not answer.";
const NO_SERVER_TEXT = "`swarmd ui` does not answer: is it still running?";

/**
 * Takes the token from the URL's fragment, which browsers never send. It moves to the storage of this
 * origin, where new tabs find it, because people can see the address and browsers sync it.
 */
export function takeToken(): void {
  const token = TOKEN.exec(location.hash)?.[1];
  if (token === undefined) return;
  localStorage.setItem(KEY, token);
  history.replaceState(null, "", "#/");
}

/** Whether `swarmd ui --write` serves this page. */
export function mayWrite(): boolean {
  return document.documentElement.dataset["mode"] === "write";
}

const token = (): string => localStorage.getItem(KEY) ?? "";

/** Opens a GET of the daemon's API as a stream. */
export function openStream(path: string): WebSocket {
  const url = `ws://${location.host}/api${path}`;
  const socket = new WebSocket(url, ["swarmd", `token.${token()}`]);
  socket.binaryType = "arraybuffer";
  return socket;
}

/** Sends a request, and throws the server's message if it is refused. */
async function send(method: string, path: string, body?: unknown): Promise<Response> {
  const response = await fetch(`/api${path}`, {
    method,
    headers: { Authorization: `Bearer ${token()}` },
    ...(method === "GET" && { signal: AbortSignal.timeout(SILENCE_MS) }),
    ...(body !== undefined && { body: JSON.stringify(body) }),
  }).catch((error: Error) => {
    throw new Error(error.name === "TimeoutError" ? SILENT_TEXT : NO_SERVER_TEXT, { cause: error });
  });
  if (response.ok) return response;
  throw new Error(((await response.json()) as { readonly message: string }).message);
}

export async function call<T>(method: string, path: string, body?: unknown): Promise<T> {
  const text = await (await send(method, path, body)).text();
  return (text === "" ? null : JSON.parse(text)) as T;
}

/**
 * Why a stream is refused, or an empty string if it is not. Browsers hide the reason of a refused
 * WebSocket, and that of a closed one is cut after 123 bytes, so this asks by a plain request.
 */
export function whyRefused(path: string): Promise<string> {
  return send("GET", path)
    .then(response => response.body?.cancel())
    .then(
      () => "",
      (error: Error) => error.message,
    );
}

/** Calls one of swarmd's own routes. */
export function callOwn<N extends OwnRouteName>(
  name: N,
  ...[input]: OwnArguments<N>
): Promise<OwnResult<N>> {
  const { method, path, body } = ownRequest(name, input);
  return call(method, path, body);
}
