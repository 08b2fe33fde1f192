import { isSwarmError, SwarmError } from "../base/errors.ts";
import type { ArgsOf, NameIn, OperationTable, ResultOf } from "../control/operation.ts";
import type { CoreOperations } from "../control/operations.ts";
import type { None } from "../control/views.ts";
import type { Role } from "../model/access/person.ts";
import type { Shape } from "../model/api/shape.ts";
import { decodeJson } from "../model/validation/decode.ts";
import type { Exchange, Handler } from "./exchange.ts";
import type { Route } from "./http/router.ts";

/**
 * Declares routes. `ownRoute` declares a route that Docker does not have, with typed parameters, body and
 * result. `operationRoute` is the short form for a route that only runs one control operation.
 */

/**
 * Who may send a request. Admins of the cluster and users of the socket may send all. For other users:
 *
 * - `operations`: the access rules of the operations that the route runs decide.
 * - a role: users who have that role in any project. The route must show only what belongs to them. `admin`
 *   allows only admins of the cluster.
 * - `unknown`: they get "not found" instead of a refusal, so that `docker inspect` continues with the next
 *   kind of object.
 */
export type RequestRule = Role | "operations" | "unknown";

/** What the other parts of swarmd need to know about a kind of request. */
export interface RouteTraits {
  readonly method: string;
  readonly pattern: string;
  readonly access: RequestRule;
  /** Whether accepted requests get a line in the audit log. By default all but GET and HEAD do. */
  readonly isLogged?: boolean;
  /** Whether the web UI (`swarmd ui`) may send it: `read` always, `write` only with `--write`. */
  readonly page?: "read" | "write";
  /** For the reference (`npm run docs`). Every route that Docker does not have needs it. */
  readonly help?: string;
}

export interface ApiRoute extends RouteTraits, Route<Handler> {}

/** The names in braces, such as `ref` of `/nodes/{ref}/plan`. */
type ParamsOf<Pattern extends string> = Pattern extends `${string}{${infer Name}}${infer Rest}`
  ? Readonly<Record<Name, string>> & ParamsOf<Rest>
  : None;

/** For each parameter of the query, the function that reads it. */
type QueryReaders<Query> = {
  readonly [Name in keyof Query]: (query: URLSearchParams, name: string) => Query[Name];
};

interface Input<Pattern extends string, Query, Body> {
  readonly params: ParamsOf<Pattern>;
  readonly query: Query;
  readonly body: Body;
}

interface Declared<Method extends string, Pattern extends string, Query, Body>
  extends Omit<RouteTraits, "access"> {
  readonly method: Method;
  readonly pattern: Pattern;
  readonly help: string;
  readonly query?: QueryReaders<Query>;
  /** The shape of the JSON body, a struct. Absent: the body is not read. */
  readonly body?: Shape<Body>;
  /** Default: 200. With 204 the answer is empty. */
  readonly status?: number;
}

/** One of swarmd's own routes with a JSON answer. Clients take their types from it (`own-request.ts`). */
export interface OwnRoute<Method extends string, Pattern extends string, Query, Body, Result>
  extends ApiRoute {
  readonly method: Method;
  readonly pattern: Pattern;
  /** Carries the types for clients. It is never set at run time. */
  readonly types?: Input<Pattern, Query, Body> & { readonly result: Result };
}

/** Declares a route whose `answer` function computes the result. */
export function ownRoute<
  const Method extends string,
  const Pattern extends string,
  Result,
  Query = None,
  Body = None,
>(
  route: Declared<Method, Pattern, Query, Body> & {
    readonly access: RequestRule;
    readonly answer: (input: Input<Pattern, Query, Body>, exchange: Exchange) => Promise<Result>;
  },
): OwnRoute<NoInfer<Method>, NoInfer<Pattern>, Query, Body, Result> {
  const { query: readers = {}, body: shape, status = 200, answer, ...traits } = route;
  const handler: Handler = async exchange => {
    const query = Object.entries(readers as QueryReaders<Record<string, unknown>>).map(
      ([name, read]) => [name, read(exchange.query, name)],
    );
    const body = shape === undefined ? {} : await readBody(exchange, shape);
    const input = { params: exchange.params, query: Object.fromEntries(query), body };
    const result = await answer(input as Input<Pattern, Query, Body>, exchange);
    if (status === 204) exchange.replyEmpty(status);
    else exchange.reply(status, result);
  };
  return { ...traits, handler };
}

/**
 * Declares a route that runs one operation and answers with its result. The conditional type requires `args`
 * unless the parameters of the path and the query already fit the operation.
 */
type OperationRoute<Ops extends OperationTable> = <
  const Method extends string,
  const Pattern extends string,
  K extends NameIn<Ops>,
  Query = None,
  Body = None,
>(
  route: Declared<Method, Pattern, Query, Body> & {
    readonly operation: K;
    /** Default: the parameters of the path and of the query. */
    readonly args?: (
      input: Input<Pattern, Query, Body>,
      exchange: Exchange,
    ) => NoInfer<ArgsOf<Ops[K]>>;
  } & (ParamsOf<Pattern> & NoInfer<Query> extends ArgsOf<Ops[K]>
      ? unknown
      : { readonly args: unknown }),
) => OwnRoute<NoInfer<Method>, NoInfer<Pattern>, Query, Body, ResultOf<Ops[K]>>;

/** `operationRoute` for the operations of a feature. */
export function operationRoutesOf<Ops extends OperationTable>(): OperationRoute<Ops> {
  return route =>
    ownRoute({
      ...route,
      access: "operations",
      answer: (input, exchange) => {
        const runner = exchange.of<Ops>();
        const parameters = { ...input.params, ...input.query } as ArgsOf<
          Ops[typeof route.operation]
        >;
        return runner.run(route.operation, route.args?.(input, exchange) ?? parameters);
      },
    });
}

export const operationRoute = operationRoutesOf<CoreOperations>();

const KINDS: Readonly<Record<Shape["kind"], string>> = {
  string: "a string",
  bytes: "a base64 string",
  bool: "true or false",
  float: "a number",
  integer: "an integer",
  list: "a list",
  map: "an object",
  struct: "an object",
};

/** Reads and decodes the body. Type errors get plain texts, because these clients do not expect Go's. */
async function readBody<T>(exchange: Exchange, shape: Shape<T>): Promise<unknown> {
  try {
    return decodeJson(shape, await exchange.json()) ?? {};
  } catch (error) {
    const { field, expected } = isSwarmError(error) ? error.details : {};
    const kind = Object.entries(KINDS).find(([name]) => name === expected)?.[1];
    if (kind === undefined) throw error;
    throw new SwarmError("invalid_argument", `${field || "the body"} must be ${kind}`);
  }
}

/** Returns a field that the body must have. */
export function required<T>(value: T | undefined, name: string): T {
  if (value !== undefined) return value;
  throw new SwarmError("invalid_argument", `${name} is required`);
}
