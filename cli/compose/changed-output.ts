import { createHash } from "node:crypto";
import { posix } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { type Header, type Pack, pack } from "tar-stream";
import { tarEntries } from "../../src/images/tar-entries.ts";
import type { FileTree } from "../../src/model/project-files/fill-plan.ts";
import { asReadable } from "../../src/system/files/tar-streams.ts";

/** This program must read and move what it unpacks. */
const [OWN_FILE, OWN_DIRECTORY] = [0o400, 0o700];

export interface ChangedOutput {
  readonly archive: Readable;
  /** The files that it lacks, by their paths in the volume. Complete when the archive has ended. */
  readonly unchanged: ReadonlyMap<string, Buffer>;
}

/** The export of a volume without the files that are still as they were sent. Mostly that is nearly all. */
export function changedOutput(exported: Readable, sent: FileTree): ChangedOutput {
  const unchanged = new Map<string, Buffer>();
  const changed = pack();
  const archive = asReadable(changed);
  copyChanged(exported, changed, sent, unchanged).then(
    () => changed.finalize(),
    (error: Error) => archive.destroy(error),
  );
  return { archive: archive.on("close", () => exported.destroy()), unchanged };
}

async function copyChanged(
  exported: Readable,
  changed: Pack,
  sent: FileTree,
  unchanged: Map<string, Buffer>,
): Promise<void> {
  for await (const entry of tarEntries(exported)) {
    const header = withOwnRights(entry.header);
    const path = posix.normalize(header.name);
    const before = sent.get(path);
    if (header.type !== "file") {
      // A hard link needs its file in the archive.
      const linked =
        header.type === "link" && unchanged.get(posix.normalize(header.linkname ?? ""));
      if (linked) changed.entry({ ...header, type: "file", linkname: "", pax: null }, linked);
      else changed.entry(header, "");
    } else if (before?.kind === "file" && before.bytes === header.size) {
      const content = Buffer.concat(await Array.fromAsync(entry.chunks));
      const isSame = createHash("sha256").update(content).digest("hex") === before.hash;
      if (isSame) unchanged.set(path, content);
      else changed.entry(header, content);
    } else await pipeline(entry.content, changed.entry(header));
  }
}

function withOwnRights(header: Header): Header {
  return {
    ...header,
    mode: header.mode | (header.type === "directory" ? OWN_DIRECTORY : OWN_FILE),
  };
}
