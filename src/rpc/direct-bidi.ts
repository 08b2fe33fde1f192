import type { handleBidiStreamingCall } from "@grpc/grpc-js";
import type { CallContext, CallScope, GrpcCall } from "./call.ts";
import { toGrpcStatus } from "./status.ts";

/** A stream in both directions, for the server's handler. */
export interface DirectCall<Res> {
  /** Number of messages that were passed to `send`, but still wait in the buffer of the stream. */
  readonly backlog: number;
  /** Sends a message. Has no effect after the call has ended. */
  send(message: Res): void;
  /** Ends the call after all sent messages, with success or the error. Can be called twice. */
  end(error?: unknown): void;
}

/** The server's handler of one stream. */
export interface DirectListener<Req> {
  /** Handles a message. If it throws, the call ends with that error. */
  onMessage(message: Req): void;
  /** Called when the caller has closed its direction of the stream. */
  onHalfClose(): void;
  /** Called once, however the call has ended. */
  onEnd(): void;
}

export type DirectOpen<Req, Res> = (
  call: DirectCall<Res>,
  context: CallContext,
) => DirectListener<Req>;

/**
 * A handler for bidirectional streams that uses callbacks. Async iterators would need several promises
 * per message, which is too slow with thousands of open streams.
 */
export class DirectBidi<Req, Res> {
  readonly open: DirectOpen<Req, Res>;

  constructor(open: DirectOpen<Req, Res>) {
    this.open = open;
  }
}

/** The parts of a grpc-js call that are used here. */
interface GrpcDuplex extends GrpcCall {
  readonly destroyed: boolean;
  readonly writableLength: number;
  write(message: unknown): boolean;
  end(): void;
  emit(event: "error", error: object): boolean;
  once(event: "cancelled" | "end", listener: () => void): unknown;
  on(event: "data", listener: (message: unknown) => void): unknown;
}

/**
 * Adapts a `DirectBidi` to grpc-js. The server provides `scope`, whose `open` creates the context of a
 * call, and whose `failed` logs its error.
 */
export function toDirectHandler(
  handler: DirectBidi<unknown, unknown>,
  scope: CallScope,
): handleBidiStreamingCall<unknown, unknown> {
  return call => serve(handler, call, scope);
}

/** Runs one call. It ends once: by the handler, by an error that the handler throws, or by an abort. */
function serve(
  handler: DirectBidi<unknown, unknown>,
  call: GrpcDuplex,
  { open, failed }: CallScope,
): void {
  const isStreaming = true;
  const { context, done } = open(call, isStreaming);
  let hasEnded = false;
  let listener: DirectListener<unknown> | null = null;
  const fail = (error: unknown): void => {
    if (call.cancelled || call.destroyed) return;
    failed(call.getPath(), error);
    call.emit("error", toGrpcStatus(error));
  };
  const end = (error?: unknown): void => {
    if (hasEnded) return;
    hasEnded = true;
    context.signal.removeEventListener("abort", onAbort);
    done();
    if (error === undefined) call.end();
    else fail(error);
    listener?.onEnd();
  };
  const onAbort = (): void => end(context.signal.reason);
  context.signal.addEventListener("abort", onAbort, { once: true });
  // Runs code of the handler unless the call has ended, and ends the call if that code throws.
  const guarded = (fn: () => void): void => {
    if (hasEnded) return;
    try {
      fn();
    } catch (error) {
      end(error);
    }
  };
  guarded(() => {
    const direct: DirectCall<unknown> = {
      get backlog() {
        return call.writableLength;
      },
      send: message => {
        if (!hasEnded) call.write(message);
      },
      end,
    };
    const opened = handler.open(direct, context);
    listener = opened;
    call.on("data", message => guarded(() => opened.onMessage(message)));
    call.once("end", () => guarded(() => opened.onHalfClose()));
    // The handler may have ended the call while it was opened, when there was no listener to tell.
    if (hasEnded) opened.onEnd();
  });
}
