import { type IncomingMessage, request } from "node:http";
import { parseArgs } from "node:util";
import { MS_PER_S } from "../../src/base/units.ts";
import { bodyLines, logLines } from "./api-output.ts";

const USAGE = `usage: DOCKER_HOST=unix://SOCKET api [flags] METHOD PATH [BODY]

Sends one request, and prints the status and the body of the response.

  -r          do not put the API's version before PATH
  -H 'K: V'   send this header
  -i NAME     print this header of the response
  -q          do not print the body
  -p PATHS    print only these parts, such as Spec.Name,[].ID
  -e          print only the message of an error
  -s SECONDS  stop reading after this time
  -m          the body is a multiplexed log
  -T          the body is text`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    raw: { type: "boolean", short: "r" },
    header: { type: "string", short: "H", multiple: true, default: [] },
    include: { type: "string", short: "i", multiple: true, default: [] },
    quiet: { type: "boolean", short: "q" },
    pick: { type: "string", short: "p" },
    error: { type: "boolean", short: "e", default: false },
    seconds: { type: "string", short: "s" },
    multiplexed: { type: "boolean", short: "m" },
    text: { type: "boolean", short: "T" },
  },
});

function send(): Promise<IncomingMessage> {
  const [method, path, body] = positionals;
  const [, socketPath] = /^unix:\/\/(.+)/.exec(process.env["DOCKER_HOST"] ?? "") ?? [];
  if (path === undefined || socketPath === undefined) throw new Error(USAGE);
  const headers = {
    ...(body !== undefined && {
      "Content-Type": "application/json",
      "Content-Length": Buffer.byteLength(body),
    }),
    ...Object.fromEntries(values.header.map(header => header.split(": "))),
  };
  const options = { socketPath, method, headers, path: values.raw ? path : `/v1.41${path}` };
  return new Promise((resolve, reject) => request(options, resolve).on("error", reject).end(body));
}

async function read(response: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  await new Promise((resolve, reject) => {
    response
      .on("data", chunk => chunks.push(chunk))
      .on("end", resolve)
      .on("error", reject);
    if (values.seconds !== undefined)
      setTimeout(resolve, Number(values.seconds) * MS_PER_S).unref();
  });
  response.destroy();
  return Buffer.concat(chunks);
}

function linesOf(body: Buffer, isError: boolean): readonly string[] {
  if (values.quiet) return [];
  if (values.multiplexed) return logLines(body);
  if (values.text) return [body.toString().trimEnd()];
  const paths = isError ? undefined : values.pick?.split(",");
  return bodyLines(body.toString(), { paths, onlyMessage: isError && values.error });
}

const response = await send();
const { statusCode = 0, headers } = response;
const lines = [
  `HTTP ${statusCode}`,
  ...values.include.map(name => `${name}: ${headers[name.toLowerCase()]}`),
  ...linesOf(await read(response), statusCode >= 400),
];
console.log(lines.join("\n"));
