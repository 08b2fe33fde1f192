import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import { splitStreams } from "./frames.ts";

export interface Session {
  /** The request that connects, and its body. */
  readonly path: string;
  readonly body?: unknown;
  /** The request that sets the size of the terminal. */
  readonly resizePath: string;
  /** Starts the program, if the connection does not. The session ends if it rejects. */
  readonly start?: () => Promise<void>;
  readonly tty: boolean;
  /** Whether input from the terminal or a pipe is sent. */
  readonly interactive: boolean;
}

/** Connects this terminal with a command in a container until the command ends. */
export async function runSession(
  context: CliContext,
  client: ApiClient,
  { path, body, resizePath, start, tty, interactive }: Session,
): Promise<void> {
  const { stdin, stdout, stderr } = context.streams;
  const stream = await client.upgrade(path, body);
  const isRaw = tty && interactive && stdin.isTTY === true;
  let stopResizing = (): void => undefined;
  const onAbort = (): void => void stream.destroy();
  context.signal.addEventListener("abort", onAbort, { once: true });
  if (isRaw) stdin.setRawMode?.(true);
  try {
    await start?.();
    if (tty) stopResizing = keepSize(context, client, resizePath);
    if (interactive) stdin.pipe(stream);
    if (tty) await pipeline(stream, stdout, { end: false });
    else await splitStreams(stream, { stdout, stderr });
  } finally {
    if (isRaw) stdin.setRawMode?.(false);
    stopResizing();
    context.signal.removeEventListener("abort", onAbort);
    letGo(context, stream);
  }
}

/** Ends standard input, which would keep the process alive. */
function letGo(context: CliContext, stream: Duplex): void {
  const { stdin } = context.streams;
  stdin.unpipe(stream);
  stdin.pause();
  stdin.unref?.();
  stream.destroy();
}

/** Sends the size of this terminal, now and after each change. */
function keepSize(context: CliContext, client: ApiClient, path: string): () => void {
  const { stdout } = context.streams;
  const tell = (): void => {
    const { rows, columns } = stdout;
    if (rows === undefined || columns === undefined) return;
    // If the command has ended or not begun, this fails. The next change of size is sent again.
    client.post(path, undefined, { h: rows, w: columns }).catch(() => undefined);
  };
  tell();
  stdout.on("resize", tell);
  return () => void stdout.off("resize", tell);
}
