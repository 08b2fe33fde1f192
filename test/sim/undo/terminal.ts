import type { IncomingMessage } from "node:http";
import { PassThrough } from "node:stream";
import { ApiClient, ApiError, type RequestOptions } from "../../../cli/client.ts";
import { addComposeCommands } from "../../../cli/commands/compose.ts";
import { afterBackup } from "../../../cli/compose/backup.ts";
import type { CliContext } from "../../../cli/context.ts";
import { CliError } from "../../../cli/errors.ts";
import { queryString } from "../../../cli/own-request.ts";
import { newProgram } from "../../../cli/program.ts";
import { toHttpError } from "../../../src/api/errors.ts";
import { type ApiDeps, Exchange, type Handler } from "../../../src/api/exchange.ts";
import { Router } from "../../../src/api/http/router.ts";
import { SERVICE_ROUTES } from "../../../src/api/routes/services.ts";
import { isSwarmError } from "../../../src/base/errors.ts";
import { splitShell } from "../../../src/base/shell-words.ts";
import type { ControlClient } from "../../../src/control/operations.ts";
import { STACK_ROUTES } from "../../../src/features/releases/routes.ts";
import type { StackRequest } from "../../../src/model/answers/stack-request.ts";
import { readRefusal } from "../../../src/model/api/answer-notes.ts";
import { never } from "../../support/control-calls.ts";
import type { UndoWorld } from "./world.ts";

const ROUTER = new Router<Handler>([...STACK_ROUTES, ...SERVICE_ROUTES]);
/** In simulated seconds. */
const COMMAND_MAX = 600;

/** Takes requests about stacks and services to the real routes, without HTTP. */
class WorldClient extends ApiClient {
  readonly #world: UndoWorld;

  constructor(world: UndoWorld) {
    super("unix:///simulated");
    this.#world = world;
  }

  override async open(): Promise<IncomingMessage> {
    throw new ApiError(501, "there are no streams");
  }

  override async call<T>(
    method: string,
    url: string,
    { query = {}, body }: RequestOptions = {},
  ): Promise<T> {
    const [path = "", search] = (url + queryString(query)).split("?");
    const match = ROUTER.match(method, path);
    if (match === null) throw new ApiError(501, `${path} is not simulated`);
    let answer = "";
    const end = (text: unknown = "null"): void => {
      answer = String(text);
    };
    const parts = {
      request: { method, headers: {} },
      response: { writeHead: () => undefined, end },
      params: match.params,
      query: new URLSearchParams(search),
      caller: { person: null, key: null },
      note: null,
    };
    const exchange = new Exchange(
      parts as unknown as Exchange,
      { ids: this.#world } as unknown as ApiDeps,
    );
    exchange.json = async () => JSON.parse(JSON.stringify(body));
    exchange.control = () =>
      ({ call: this.#world.call.bind(this.#world) }) as unknown as ControlClient;
    await match.handler(exchange).catch((error: unknown) => {
      if (!isSwarmError(error)) throw error;
      const { status, message, refusal } = toHttpError(error);
      throw new ApiError(status, message, readRefusal(refusal ?? undefined, message));
    });
    return JSON.parse(answer);
  }
}

export interface Said {
  readonly isOk: boolean;
  readonly output: string;
}

/** Runs code of the command line. The world goes on while that waits. */
export async function atTerminal(
  world: UndoWorld,
  work: (context: CliContext) => Promise<unknown>,
): Promise<Said> {
  const [client, stream] = [new WorldClient(world), new PassThrough()];
  let [output, seconds] = ["", 0];
  const out = (text: string): void => {
    output += text;
  };
  const sleep = (): Promise<void> => {
    if (++seconds > COMMAND_MAX)
      throw new Error(`every restore ends: not this command:\n${output}`);
    return world.tick();
  };
  const streams = { stdin: stream, stdout: stream, stderr: stream };
  const input = { input: async () => Buffer.alloc(0), secret: async () => "", streams };
  const screen = {
    out,
    raw: out,
    warn: (line: string) => out(`${line}\n`),
    stdoutIsTty: false,
    columns: 80,
  };
  const time = { nowMs: () => world.clock.nowMs(), sleep, signal: never, interrupt: never };
  try {
    await work({ client: () => client, ...input, ...screen, ...time });
    return { isOk: true, output };
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    return { isOk: false, output: output + error.message };
  }
}

/** A line that begins with `swarmd compose`. There is no compose file, so it needs `-p`. */
export function typeLine(world: UndoWorld, line: string): Promise<Said> {
  return atTerminal(world, context => {
    const program = newProgram();
    addComposeCommands(program, context);
    return program.parseAsync(splitShell(line).slice(1), { from: "user" });
  });
}

/** What `up` and `run` do once they have read the files and sent the images. Returns the release. */
export async function deploySpecs(
  context: CliContext,
  body: StackRequest,
  backsUp = true,
): Promise<number> {
  const send = (query: object) =>
    context
      .client()
      .own("POST /swarmd/v1/stacks/{name}/deploy", { params: { name: "shop" }, query, body });
  const { needsBackup: isNeeded = false, wantsBackup } = await send({ plan: true });
  const outcome =
    backsUp && wantsBackup
      ? afterBackup(context, "shop", { isNeeded }, backup => send({ backup }))
      : send({});
  return (await outcome).release;
}
