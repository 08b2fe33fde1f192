import { createCipheriv, createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { randomFloat, randomInt, SeededRng } from "../../../src/base/rng.ts";
import type { TarEntry } from "../../lab/tar.ts";

/** Trees of files. The same arguments give the same tree. */

const LEAST_BYTES = 100;
/** The limits of the usual files, and of the rare large ones. */
const KINDS = { mixed: [20_000, 3_000_000], small: [2_000, 2_000] } as const;
const LARGE_EVERY = 250;
const FILES_PER_DIRECTORY = 20;

/** Half of the files are text and half are noise. Any directory may get the next directory or file. */
export function* treeOf(count: number, kind: keyof typeof KINDS, top: string): Generator<TarEntry> {
  const seed = createHash("sha256").update(`${count} ${top}`).digest();
  const rng = new SeededRng(seed.readUInt32LE());
  const noise = createCipheriv("aes-256-ctr", seed, Buffer.alloc(16));
  const directories: string[] = [];
  const anyDirectory = (): string => directories[randomInt(rng, directories.length)] ?? top;
  for (let i = 0; i < count; i += 1) {
    if (i % FILES_PER_DIRECTORY === 0) {
      const path = i === 0 ? top : `${anyDirectory()}${directories.length.toString(36)}/`;
      directories.push(path);
      yield { path, kind: "directory", mode: 0o755 };
    }
    const most = KINDS[kind][randomInt(rng, LARGE_EVERY) === 0 ? 1 : 0];
    const bytes = Math.round(LEAST_BYTES * (most / LEAST_BYTES) ** randomFloat(rng));
    const data = noise.update(Buffer.alloc(bytes));
    const content = i % 2 === 0 ? data : Buffer.from(data.toString("hex", 0, bytes >> 1));
    const name = `file-${i}.${i % 2 === 0 ? "bin" : "txt"}`;
    yield { path: `${anyDirectory()}${name}`, kind: "file", mode: 0o644, content };
  }
}

export function writeTree(dir: string, count: number, kind: keyof typeof KINDS): void {
  for (const { path, content } of treeOf(count, kind, "./")) {
    if (content === undefined) mkdirSync(join(dir, path), { recursive: true });
    else writeFileSync(join(dir, path), content);
  }
}
