import { finished, type Readable } from "node:stream";
import { extract, type Header } from "tar-stream";
import { errorMessage, SwarmError } from "../base/errors.ts";
import { asReadable } from "../system/files/tar-streams.ts";

export interface TarEntry {
  readonly header: Header;
  readonly content: Readable;
  /** The same bytes without a stream, which costs more than a small file does. Read only one of both. */
  readonly chunks: AsyncIterable<Buffer>;
}

/** The entries of an archive. The reader takes the content of each before it asks for the next. */
export async function* tarEntries(source: Readable): AsyncGenerator<TarEntry, void> {
  const archive = extract();
  finished(source, error => {
    const reason = `the archive breaks off: ${errorMessage(error)}`;
    if (error) archive.destroy(new SwarmError("unavailable", reason, {}, error));
  });
  source.pipe(archive);
  try {
    for await (const entry of archive) {
      // The loop throws the same error, so content that nobody reads must not end the process.
      entry.on("error", () => undefined);
      let content: Readable | undefined;
      yield {
        header: entry.header,
        chunks: entry as AsyncIterable<Buffer>,
        // A stream for each entry would take longer than skipping it does.
        get content() {
          content ??= asReadable(entry).on("error", () => undefined);
          return content;
        },
      };
      (content ?? entry).resume();
    }
  } finally {
    source.destroy();
  }
}
