import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { Command } from "commander";
import type { Test } from "tap";
import { plainSwitches } from "../../cli/argv.ts";
import { ApiClient, ApiError } from "../../cli/client.ts";
import type { CliContext } from "../../cli/context.ts";
import { visible } from "../../cli/format/visible.ts";
import { REFUSAL_HEADER } from "../../src/model/api/answer-notes.ts";
import { reporting } from "./cli-answers.ts";

/** Runs the command line against a daemon that answers from a table. */

export interface Seen {
  readonly method: string;
  readonly url: string;
  readonly body: unknown;
  /** The X-Registry-Auth header. */
  readonly auth: string | undefined;
}

/** What many commands ask beside their own work. A table may have other answers. */
const BACKGROUND: Readonly<Record<string, unknown>> = {
  ...reporting([]),
  "GET /swarmd/v1/volumes": [],
};

/**
 * A daemon that answers from a table and keeps the requests. A function makes a new answer, and an
 * `ApiError` gives its status.
 */
export async function fakeDaemon(
  test: Test,
  answers: Readonly<Record<string, unknown>>,
): Promise<{ readonly socket: string; readonly seen: Seen[]; readonly server: Server }> {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-cli-"));
  const socket = join(dir, "s");
  const seen: Seen[] = [];
  const server: Server = createServer(async (request: IncomingMessage, response) => {
    let text = "";
    for await (const chunk of request) text += String(chunk);
    const path = (request.url ?? "").replace(/^\/v[\d.]+/, "");
    const method = request.method ?? "";
    const auth = request.headers["x-registry-auth"]?.toString();
    seen.push({ method, url: path, body: text === "" ? undefined : JSON.parse(text), auth });
    const route = `${method} ${path.split("?")[0]}`;
    const entry = route in answers ? answers[route] : BACKGROUND[route];
    const answer: unknown = typeof entry === "function" ? await entry(seen.at(-1)) : entry;
    response.statusCode = answer === undefined ? 404 : 200;
    if (answer instanceof ApiError) response.statusCode = answer.status;
    if (answer instanceof ApiError && answer.refusal !== null)
      response.setHeader(REFUSAL_HEADER, answer.refusal);
    response.end(
      JSON.stringify(answer === undefined ? { message: `no such thing: ${path}` } : answer),
    );
  });
  await new Promise<void>(resolve => server.listen(socket, resolve));
  test.teardown(() => {
    server.close();
    rmSync(dir, { recursive: true, force: true });
  });
  return { socket, seen, server };
}

/** For `fakeDaemon`: the hosts have each image that a project names. */
export const ALL_IMAGES = {
  "POST /swarmd/v1/images/resolve": ({ body }: Seen) => ({
    Found: { Image: (body as { Image: string }).Image, Platforms: [], Volumes: [] },
    Reason: "",
  }),
};

export interface Ran {
  readonly out: string;
  readonly err: string;
  readonly error: Error | null;
}

export async function runProgram(
  socket: string,
  args: readonly string[],
  addTo: (program: Command, context: CliContext) => void | Promise<void>,
  input: Uint8Array = new Uint8Array(),
): Promise<Ran> {
  let [out, err, nowMs] = ["", "", 0];
  const client = new ApiClient(`unix://${socket}`);
  const context: CliContext = {
    client: () => client,
    out: text => {
      out += visible(text);
    },
    raw: (text, stream = "stdout") => {
      if (stream === "stdout") out += text;
      else err += text;
    },
    input: () => Promise.resolve(input),
    secret: () => Promise.resolve(Buffer.from(input).toString()),
    warn: line => {
      err += `${visible(line)}\n`;
    },
    streams: {
      stdin: Readable.from([input]),
      stdout: new PassThrough(),
      stderr: new PassThrough(),
    },
    stdoutIsTty: false,
    columns: 80,
    nowMs: () => nowMs,
    sleep: ms => {
      nowMs += ms;
      return Promise.resolve();
    },
    signal: new AbortController().signal,
    interrupt: new AbortController().signal,
  };
  const program = new Command().exitOverride().enablePositionalOptions();
  await addTo(program, context);
  let error: Error | null = null;
  try {
    await program.parseAsync(plainSwitches(program, args), { from: "user" });
  } catch (thrown) {
    error = thrown as Error;
  }
  client.close();
  return { out, err, error };
}

/** An answer of `fakeDaemon` that changes after the first request. */
export const inTurn = (first: unknown, later: unknown) => {
  const answers = [first];
  return () => answers.pop() ?? later;
};
