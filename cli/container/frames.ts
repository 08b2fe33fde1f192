import { once } from "node:events";
import type { Readable, Writable } from "node:stream";
import { FrameDecoder, type StreamFrame } from "../../src/model/text/stream-frames.ts";
import { CliError } from "../errors.ts";

/**
 * Yields the frames of each chunk together. Throws the error that the daemon reports inside the stream, in
 * docker's words.
 */
export async function* frames(source: Readable): AsyncGenerator<readonly StreamFrame[], void> {
  const decoder = new FrameDecoder();
  for await (const chunk of source) {
    const batch: StreamFrame[] = [];
    for (const frame of decoder.push(chunk as Buffer)) {
      if (frame.isError) {
        yield batch;
        const text = Buffer.from(frame.data).toString("utf8").trim();
        throw new CliError(`error from daemon in stream: ${text}`);
      }
      batch.push(frame);
    }
    yield batch;
  }
  if (decoder.isInFrame) throw new CliError("the connection was lost: the output is incomplete");
}

/**
 * Writes each part to its stream, and waits if the reader of the output is slower. Rejects if the reader
 * has closed the output.
 */
export async function splitStreams(
  source: Readable,
  to: { readonly stdout: Writable; readonly stderr: Writable },
): Promise<void> {
  for await (const batch of frames(source)) {
    for (const { stderr, data } of batch) {
      const target = stderr ? to.stderr : to.stdout;
      if (!target.write(data)) await once(target, "drain");
    }
  }
}
