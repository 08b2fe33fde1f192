import http from "node:http";
import type { Duplex } from "node:stream";
import { buffer } from "node:stream/consumers";
import { request } from "../lab/http.ts";

const FRAME_HEADER_BYTES = 8;

/** Runs a command like `docker exec`, through a socket with Docker's API. */
export async function runInContainer(
  socketPath: string,
  containerId: string,
  command: readonly string[],
): Promise<{ readonly output: string; readonly exitCode: number }> {
  const options = { AttachStdout: true, AttachStderr: true, Cmd: command };
  const created = await request(socketPath, "POST", `/containers/${containerId}/exec`, options);
  if (created.status !== 201) throw new Error(`exec: ${created.status} ${created.text}`);
  const { Id: id } = created.body as { readonly Id: string };
  const output = unframed(await buffer(await startExec(socketPath, id)));
  const { body } = await request(socketPath, "GET", `/exec/${id}/json`);
  return { output, exitCode: (body as { readonly ExitCode: number }).ExitCode };
}

function startExec(socketPath: string, id: string): Promise<Duplex> {
  const body = JSON.stringify({ Detach: false, Tty: false });
  const headers = {
    "Content-Type": "application/json",
    "Content-Length": Buffer.byteLength(body),
    Connection: "Upgrade",
    Upgrade: "tcp",
  };
  return new Promise((resolve, reject) => {
    const call = http.request({
      socketPath,
      method: "POST",
      path: `/exec/${id}/start`,
      headers,
      agent: false,
    });
    call.on("upgrade", (_answer, socket, head) => {
      socket.unshift(head);
      resolve(socket);
    });
    call.on("response", answer => reject(new Error(`exec start: ${answer.statusCode}`)));
    call.on("error", reject);
    call.end(body);
  });
}

/** Returns the text of both streams (Docker API, `ContainerAttach`). */
function unframed(frames: Buffer): string {
  const parts: Buffer[] = [];
  for (let at = 0; at < frames.length;) {
    const end = at + FRAME_HEADER_BYTES + frames.readUInt32BE(at + 4);
    parts.push(frames.subarray(at + FRAME_HEADER_BYTES, end));
    at = end;
  }
  return Buffer.concat(parts).toString();
}
