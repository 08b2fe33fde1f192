import type { MethodDefinition, sendUnaryData, UntypedHandleCall } from "@grpc/grpc-js";
import { SwarmError } from "../base/errors.ts";
import type { CallContext, CallScope, GrpcCall } from "./call.ts";
import { DirectBidi, toDirectHandler } from "./direct-bidi.ts";
import { toGrpcStatus } from "./status.ts";
import { type GrpcReadable, pump, readAll } from "./streams.ts";

/**
 * Adapts swarmd's handlers, which are async functions and generators, to the callbacks and streams of
 * grpc-js.
 */

export type UnaryHandler<Req, Res> = (request: Req, context: CallContext) => Promise<Res>;
export type ServerStreamHandler<Req, Res> = (
  request: Req,
  context: CallContext,
) => AsyncIterable<Res>;
export type ClientStreamHandler<Req, Res> = (
  requests: AsyncIterable<Req>,
  context: CallContext,
) => Promise<Res>;
/**
 * Reads requests and returns responses. The call ends after the last response, or when either side
 * throws.
 */
export type BidiHandler<Req, Res> = (
  requests: AsyncIterable<Req>,
  context: CallContext,
) => AsyncIterable<Res>;

/** One method of a generated service definition. */
export interface Method<Req, Res> {
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly requestSerialize: (value: Req) => Buffer;
  readonly requestDeserialize: (bytes: Buffer) => Req;
  readonly responseSerialize: (value: Res) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Res;
}

type RequestOf<M> = M extends { requestDeserialize: (bytes: Buffer) => infer Req } ? Req : never;
type ResponseOf<M> = M extends { responseDeserialize: (bytes: Buffer) => infer Res } ? Res : never;

type HandlerOf<M> = M extends { requestStream: true; responseStream: true }
  ? BidiHandler<RequestOf<M>, ResponseOf<M>> | DirectBidi<RequestOf<M>, ResponseOf<M>>
  : M extends { requestStream: true }
    ? ClientStreamHandler<RequestOf<M>, ResponseOf<M>>
    : M extends { responseStream: true }
      ? ServerStreamHandler<RequestOf<M>, ResponseOf<M>>
      : UnaryHandler<RequestOf<M>, ResponseOf<M>>;

/** The handlers of a generated service definition `S` (`typeof CAService`). */
export type Handlers<S> = { readonly [K in keyof S]: HandlerOf<S[K]> };

/** A handler without its types, as the wrapper calls it. */
export type AnyHandler = (first: unknown, context: CallContext) => unknown;

export function isHandler(value: unknown): value is AnyHandler | DirectBidi<unknown, unknown> {
  return typeof value === "function" || value instanceof DirectBidi;
}

interface GrpcWritableCall extends GrpcCall {
  readonly destroyed: boolean;
  write(message: unknown): boolean;
  end(): void;
  emit(event: "error", error: object): boolean;
  once(event: "cancelled" | "drain", listener: () => void): unknown;
  off(event: "drain", listener: () => void): unknown;
}

/** The members of all kinds of call. The method's kind determines which of them exist. */
type AnyCall = GrpcWritableCall & GrpcReadable & { readonly request: unknown };
/** Calls the handler. The result is a promise of one response, or an async iterable of several. */
type Answer = (call: AnyCall, context: CallContext) => unknown;

/**
 * Adapts a handler to grpc-js, and converts its errors. The server provides `scope`, whose `open` creates
 * the context of a call, and whose `failed` logs its error.
 */
export function toGrpcHandler(
  method: Pick<MethodDefinition<unknown, unknown>, "requestStream" | "responseStream">,
  handler: AnyHandler | DirectBidi<unknown, unknown>,
  scope: CallScope,
): UntypedHandleCall {
  if (handler instanceof DirectBidi) return toDirectHandler(handler, scope);
  const answer: Answer = (call, context) =>
    handler(method.requestStream ? readAll(call, context.signal) : call.request, context);
  if (method.responseStream) return (call: unknown) => stream(answer, call as AnyCall, scope);
  return (given: unknown, callback: sendUnaryData<unknown>) => {
    const call = given as AnyCall;
    const { context, done } = scope.open(call, method.requestStream);
    void reportingFailure(async () => answer(call, context), call, scope)
      .then(
        value => callback(null, value),
        (error: unknown) => callback(toGrpcStatus(error)),
      )
      .finally(done);
  };
}

/** Runs a call that has a stream of responses. */
function stream(answer: Answer, call: AnyCall, scope: CallScope): void {
  const isStreaming = true;
  const { context, done } = scope.open(call, isStreaming);
  const run = async (): Promise<void> => {
    const responses = answer(call, context);
    if (!isAsyncIterable(responses)) {
      throw new SwarmError("internal", `${call.getPath()} returned no stream`);
    }
    await pump(responses, call, context.signal);
  };
  void reportingFailure(run, call, scope)
    .then(
      () => call.end(),
      (error: unknown) => {
        if (!call.cancelled && !call.destroyed) call.emit("error", toGrpcStatus(error));
      },
    )
    .finally(done);
}

async function reportingFailure<T>(
  run: () => Promise<T>,
  call: GrpcCall,
  scope: CallScope,
): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!call.cancelled) scope.failed(call.getPath(), error);
    throw error;
  }
}

function isAsyncIterable(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === "object" && value !== null && Symbol.asyncIterator in value;
}
