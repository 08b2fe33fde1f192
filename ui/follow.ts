import { openStream } from "./access.ts";

const AGAIN_MS = 2_000;
/** The daemon has ended the stream in order (RFC 6455, section 7.4.1: no status). */
const IN_ORDER = 1005;
/** The server refuses the request with an HTTP status from 400 to 499, so it is not repeated. */
const FIRST_REFUSAL = 4_400;
const LAST_REFUSAL = 4_499;

export interface StreamReader {
  /** Called for each connection. Returns what takes its data. */
  readonly begin: () => (data: Uint8Array) => void;
  /** Called at the end of a connection. `isOver`: there will be no other. */
  readonly onEnd: (reason: string, isOver: boolean) => void;
}

export interface FollowOptions {
  /** Whether the stream can come to an end, such as the log of a task. */
  readonly canEnd: boolean;
}

/**
 * Reads a stream of the daemon's API, and opens it again after a break. Returns a function that ends
 * this.
 */
export function follow(path: string, { canEnd }: FollowOptions, reader: StreamReader): () => void {
  let timer = 0;
  let socket: WebSocket;
  const connect = (): void => {
    socket = openStream(path);
    const take = reader.begin();
    socket.onmessage = ({ data }) => take(new Uint8Array(data as ArrayBuffer));
    socket.onclose = ({ code, reason }) => {
      const isRefused = code >= FIRST_REFUSAL && code <= LAST_REFUSAL;
      const isOver = isRefused || (canEnd && code === IN_ORDER);
      if (!isOver) timer = window.setTimeout(connect, AGAIN_MS);
      reader.onEnd(reason, isOver);
    };
  };
  connect();
  return () => {
    clearTimeout(timer);
    socket.onclose = null;
    socket.onmessage = null;
    // Browsers report a failure if a connection is closed before it is open.
    if (socket.readyState === WebSocket.CONNECTING) socket.onopen = () => socket.close();
    else socket.close();
  };
}
