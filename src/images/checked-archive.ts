import { EventEmitter } from "node:events";
import { posix } from "node:path";
import type { Readable, Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { extract, type Header, type Pack, pack } from "tar-stream";
import { errorMessage, isSwarmError, SwarmError } from "../base/errors.ts";
import type { EngineBody } from "../engine/docker-engine.ts";
import { fieldsOf } from "../model/api/untrusted.ts";
import { parseImageReference } from "../model/text/reference.ts";
import { asReadable } from "../system/files/tar-streams.ts";
import type { Descriptor } from "./archive-index.ts";
import { type ManifestItem, PartialLayout } from "./partial-layout.ts";

const MANIFEST = "manifest.json";
const MANIFEST_MAX_BYTES = 1024 * 1024;
/** An image has up to 127 layers, and old Engines save three files for each. */
const FILES_MAX = 10_000;
const NAME_MAX_CHARS = 1_024;
/** Each name is looked up in its registry. */
const TAGS_MAX = 100;

/**
 * An image's first layers, which its archive omits because this node has them. Each item is the layer's
 * blob in containerd's store, or null in the classic store, which needs no description.
 */
export type KnownLayers = readonly (Descriptor | null)[];

/**
 * Rewrites an archive of `docker save`, so that an Engine gives its images only names that `checkName`
 * has accepted. It emits an error if that rejects, or if the archive is not valid.
 *
 * Engines take names from `manifest.json`, `index.json` or `repositories`, also through links, and
 * parse tar and JSON more leniently than a check would. So no name or header of the original reaches
 * the Engine: files are renamed to numbers, and the last file is a new `manifest.json`.
 */
export class CheckedArchive extends EventEmitter implements EngineBody {
  readonly #source: Readable;
  readonly #checkName: (name: string) => Promise<void>;
  readonly #known: KnownLayers;

  constructor(
    source: Readable,
    checkName: (name: string) => Promise<void>,
    known: KnownLayers = [],
  ) {
    super();
    this.#source = source;
    this.#checkName = checkName;
    this.#known = known;
  }

  pipe(request: Writable): void {
    const target = pack();
    // If a file is cut short, the request stays open, and `rewrite` fails with the same error.
    asReadable(target)
      .on("error", () => undefined)
      .pipe(request);
    rewrite(this.#source, target, this.#checkName, this.#known).then(
      () => target.finalize(),
      (error: unknown) =>
        this.emit("error", isSwarmError(error) ? error : invalid(errorMessage(error))),
    );
  }
}

/** Copies the files under numbers as names, checks the images' names, and appends the new manifest. */
async function rewrite(
  source: Readable,
  target: Pack,
  checkName: (name: string) => Promise<void>,
  known: KnownLayers,
): Promise<void> {
  /** The new name of each file, by its name in the original. */
  const numbers = new Map<string, string>();
  const links = new Map<string, string>();
  const blobs = known.filter(blob => blob !== null);
  // If the archive omits layers that containerd has, `PartialLayout` adds the files that refer to them.
  const layout = blobs.length > 0 ? new PartialLayout(blobs) : null;
  let manifest = "";
  let count = 0;
  await eachEntry(source, async ({ name: given, type, size, linkname }, content) => {
    count += 1;
    if (count > FILES_MAX) throw invalid(`it has more than ${FILES_MAX} files`);
    if (given.length + (linkname?.length ?? 0) > NAME_MAX_CHARS)
      throw invalid("a name is too long");
    const name = posix.normalize(given);
    // Old Engines save a layer that occurs twice as a link.
    if (type === "symlink") links.set(name, posix.join(posix.dirname(name), linkname ?? ""));
    if (type !== "file") {
      content.resume();
    } else if (name === MANIFEST) {
      if (size > MANIFEST_MAX_BYTES)
        throw invalid(`its ${MANIFEST} has more than ${MANIFEST_MAX_BYTES} bytes`);
      manifest = await text(content);
    } else {
      numbers.set(name, String(count));
      layout?.observe(String(count), content);
      await pipeline(content, target.entry({ name: String(count), size }));
    }
  });
  const numberOf = (path: unknown): string => {
    const name = posix.normalize(String(path));
    const number = numbers.get(links.get(name) ?? name);
    if (number === undefined) throw invalid(`it lacks the file ${name}`);
    return number;
  };
  const items = readManifest(manifest, numberOf, known.length);
  const names = new Set(items.flatMap(({ RepoTags }) => RepoTags));
  if (names.size > TAGS_MAX) throw invalid(`it has more than ${TAGS_MAX} tags`);
  for (const name of names) await checkName(name);
  for (const [name, content] of layout?.filesFor(items) ?? []) target.entry({ name }, content);
  target.entry({ name: MANIFEST }, JSON.stringify(items));
}

/** A placeholder in the manifest for a layer that the archive omits. */
function knownName(index: number): string {
  return `known-${index}`;
}

function readManifest(
  json: string,
  numberOf: (path: unknown) => string,
  knownCount: number,
): ManifestItem[] {
  const items: unknown = json === "" ? [] : JSON.parse(json);
  if (!Array.isArray(items) || items.length === 0) throw invalid(`no ${MANIFEST} lists an image`);
  return items.map(fieldsOf).map(({ Config, RepoTags, Layers }) => {
    const tags = Array.isArray(RepoTags) ? RepoTags.map(String) : [];
    if (tags.length === 0 || tags.some(tag => parseImageReference(tag).tag === "")) {
      throw invalid("an image has no tag");
    }
    const paths: readonly unknown[] = Array.isArray(Layers) ? Layers : [];
    const layers = paths.map((path, i) => (i < knownCount ? knownName(i) : numberOf(path)));
    return { Config: numberOf(Config), RepoTags: tags, Layers: layers };
  });
}

/** Calls `take` for each entry. The source stays open after a failure, so that its sender gets the error. */
function eachEntry(
  source: Readable,
  take: (header: Header, content: Readable) => Promise<void>,
): Promise<void> {
  const entries = extract();
  return new Promise((resolve, reject) => {
    const fail = (error: unknown): void => {
      source.unpipe(entries);
      reject(error);
    };
    entries.on("error", fail).on("finish", resolve);
    entries.on("entry", (header, content, next) => {
      take(header, asReadable(content).on("error", fail)).then(() => next(), fail);
    });
    source.on("error", fail).pipe(entries);
  });
}

function invalid(reason: string): SwarmError {
  const advice = "send the uncompressed output of `docker save NAME:TAG`";
  return new SwarmError("invalid_argument", `the archive is not valid (${reason}): ${advice}`);
}
