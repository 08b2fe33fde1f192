import * as fs from "node:fs";
import * as fc from "fast-check";
import koffi from "koffi";
import type { ValueOf } from "./properties.ts";

/** Generated changes of a volume and of a directory beside it. Paths have one character for each byte. */

const library = koffi.load(null);
const mmap = library.func("void *mmap(void *, size_t, int, int, int, long)");
const munmap = library.func("int munmap(void *, size_t)");
const memset = library.func("void *memset(void *, int, size_t)");
const mkfifo = library.func("int mkfifo(void *, int)");
const renameat2 = library.func("int renameat2(int, void *, int, void *, int)");
const lsetxattr = library.func("int lsetxattr(void *, str, void *, size_t, int)");
const lgetxattr = library.func("long lgetxattr(void *, str, void *, size_t)");
const [READ_WRITE, SHARED, AT_FDCWD, EXCHANGE] = [3, 1, -100, 2];

const ATTRIBUTES = ["trusted.note", "system.posix_acl_access", "system.posix_acl_default"] as const;
/** The steps leave this directory of the volume alone, and it is not described. */
export const STILL = "still";

const raw = (path: string): Buffer => Buffer.from(path, "latin1");
const cString = (path: string): Buffer => raw(`${path}\0`);
const isBelow = (dir: string, path: string): boolean => `${path}/`.startsWith(`${dir}/`);

/** An access list that lets one more user read. */
function aclFor(uid: number): Buffer {
  const entries = [1, 2, 4, 0x10, 0x20].flatMap(tag => [tag | (5 << 16), tag === 2 ? uid : -1]);
  return Buffer.from(new Int32Array([2, ...entries]).buffer);
}

function entriesOf(path: string): readonly (readonly [string, fs.BigIntStats])[] {
  const found = fs.lstatSync(raw(path), { bigint: true });
  const names = found.isDirectory() ? fs.readdirSync(raw(path), "latin1").sort() : [];
  const below = names.filter(name => name !== STILL).flatMap(name => entriesOf(`${path}/${name}`));
  return [[path, found], ...below];
}

/** All that a full copy of the directory has. */
export function describeTree(dir: string): readonly string[] {
  const entries = entriesOf(dir);
  return entries.map(([path, found]) => {
    const [firstName = ""] = entries.find(([, { ino }]) => ino === found.ino) ?? [];
    const attributes = ATTRIBUTES.map(name => {
      const value = Buffer.alloc(64);
      return value.toString("hex", 0, Math.max(0, lgetxattr(cString(path), name, value, 64)));
    });
    const target = found.isSymbolicLink() ? fs.readlinkSync(raw(path)) : "";
    const content = found.isFile() ? fs.readFileSync(raw(path), "hex") : target;
    const names = JSON.stringify([path, firstName].map(name => name.slice(dir.length)));
    const { mode, uid, gid, mtimeNs } = found;
    return [names, mode.toString(8), uid, gid, mtimeNs, ...attributes, content].join(" ");
  });
}

/** What a step works on. */
interface Choice {
  /** A regular file. */
  readonly file: string;
  /** Any entry, also one of the two top directories. */
  readonly any: string;
  /** Two entries below the top directories, and two such directories. */
  readonly entries: readonly [string, string];
  readonly directories: readonly [string, string];
  /** A name in some directory, which may be taken. */
  readonly place: string;
  readonly byte: number;
  readonly writer: Writer | undefined;
  readonly tree: Tree;
}

interface Writer {
  fd: number | null;
  page: unknown;
}

function clear(path: string): Buffer {
  for (const [entry, found] of fs.lstatSync(raw(path), { throwIfNoEntry: false })
    ? entriesOf(path).toReversed()
    : [])
    (found.isDirectory() ? fs.rmdirSync : fs.unlinkSync)(raw(entry));
  return raw(path);
}

/** All new files have the same size and mtime, as in a reproducible build. */
function create(path: string, byte: number): void {
  fs.writeFileSync(clear(path), Buffer.alloc(2, byte));
  fs.utimesSync(raw(path), 1, 1);
}

function swap([a, b]: readonly [string, string]): void {
  if (!isBelow(a, b) && !isBelow(b, a))
    renameat2(AT_FDCWD, cString(a), AT_FDCWD, cString(b), EXCHANGE);
}

function move(from: string, to: string): void {
  if (!isBelow(from, to) && !isBelow(to, from)) fs.renameSync(raw(from), clear(to));
}

function close(writer: Writer | undefined): void {
  if (typeof writer?.fd === "number") fs.closeSync(writer.fd);
  if (writer) writer.fd = null;
}

function unmap(writer: Writer | undefined): void {
  if (writer?.page) munmap(writer.page, 1);
  if (writer) writer.page = null;
}

const ACTIONS = {
  create: ({ place, byte }) => create(place, byte),
  mkdir: ({ place, byte }) => {
    fs.mkdirSync(clear(place));
    create(`${place}/a`, byte);
  },
  rewrite: ({ file, byte }) => {
    fs.writeFileSync(raw(file), Buffer.alloc(2, byte), { flag: "r+" });
    fs.utimesSync(raw(file), 1, 1);
  },
  replace: ({ file, byte, tree }) => {
    create(`${tree.outside}/new`, byte);
    fs.renameSync(`${tree.outside}/new`, raw(file));
  },
  append: ({ file, byte }) => fs.appendFileSync(raw(file), Buffer.of(byte)),
  truncate: ({ file }) => fs.truncateSync(raw(file), 1),
  remove: ({ entries }) => void clear(entries[0]),
  rename: ({ entries, place }) => move(entries[0], place),
  renameDirectory: ({ directories, place }) => move(directories[0], place),
  swap: ({ entries }) => swap(entries),
  swapDirectories: ({ directories }) => swap(directories),
  link: ({ file, place }) => void (isBelow(place, file) || fs.linkSync(raw(file), clear(place))),
  toSymlink: ({ directories, tree }) => fs.symlinkSync(tree.outside, clear(directories[0])),
  fifo: ({ place }) => {
    clear(place);
    mkfifo(cString(place), 0o600);
  },
  chown: ({ any, byte }) => fs.lchownSync(raw(any), byte, byte),
  chmod: ({ file, directories, byte }) =>
    fs.chmodSync(raw(byte % 2 ? file : directories[0]), 0o400 + byte),
  touch: ({ any, byte }) => fs.lutimesSync(raw(any), byte, byte),
  xattr: ({ any, byte }) => void lsetxattr(cString(any), ATTRIBUTES[0], Buffer.of(byte), 1, 0),
  acl: ({ any, byte }) => {
    const acl = aclFor(byte);
    lsetxattr(cString(any), ATTRIBUTES[1 + (byte % 2)], acl, acl.length, 0);
  },
  map: ({ file, tree }) => tree.map(file),
  writeMapped: ({ tree, byte }) => {
    for (const { page } of tree.writers) if (page) memset(page, byte, 1);
  },
  close: ({ writer }) => close(writer),
  unmap: ({ writer }) => unmap(writer),
} satisfies Record<string, (choice: Choice) => void>;

type Action = keyof typeof ACTIONS;

const step = fc.record({
  action: fc.constantFrom<Action>(...(Object.keys(ACTIONS) as Action[]), "writeMapped", "link"),
  first: fc.nat(59),
  second: fc.nat(59),
  name: fc.constantFrom("a", "b", "#*\xff\n", "-x"),
});

export type Step = ValueOf<typeof step>;
export const steps = fc.array(step, { maxLength: 5 });

export class Tree implements Disposable {
  readonly writers: Writer[] = [];
  readonly volume: string;
  readonly outside: string;
  #byte = 0;

  /** Both directories get files with equal names, hard links, and mappings. */
  constructor(volume: string, outside: string) {
    this.volume = volume;
    this.outside = outside;
    for (const dir of [`${volume}/a`, `${volume}/a/b`, `${volume}/b`, `${outside}/a`]) {
      fs.mkdirSync(dir);
      create(`${dir}/a`, this.#nextByte());
    }
    fs.linkSync(`${volume}/a/a`, `${volume}/linked`);
    fs.linkSync(`${volume}/b/a`, `${outside}/linked`);
    create(`${volume}/mapped`, this.#nextByte());
    for (const path of [`${volume}/mapped`, `${outside}/linked`]) this.map(path);
  }

  map(path: string): void {
    const fd = fs.openSync(raw(path), "r+");
    this.writers.push({ fd, page: mmap(null, 1, READ_WRITE, SHARED, fd, 0) });
  }

  apply({ action, first, second, name }: Step): void {
    const tops = [this.volume, this.outside];
    const all = tops.flatMap(entriesOf);
    const pick = (n: number, fits: (found: fs.BigIntStats, path: string) => boolean): string => {
      const fitting = all.filter(([path, found]) => fits(found, path));
      return fitting[n % fitting.length]?.[0] ?? "";
    };
    const inner = (n: number): string => pick(n, (_, path) => !tops.includes(path));
    const directory = (n: number): string =>
      pick(n, (found, path) => found.isDirectory() && !tops.includes(path));
    const choice: Choice = {
      file: pick(first, found => found.isFile()),
      any: pick(first, () => true),
      entries: [inner(first), inner(second)],
      directories: [directory(first), directory(second)],
      place: `${pick(second, found => found.isDirectory())}/${name}`,
      byte: this.#nextByte(),
      writer: this.writers[first % this.writers.length],
      tree: this,
    };
    ACTIONS[choice.file && choice.directories[0] ? action : "mkdir"](choice);
  }

  #nextByte(): number {
    this.#byte += 1;
    return this.#byte;
  }

  [Symbol.dispose](): void {
    for (const writer of this.writers) {
      unmap(writer);
      close(writer);
    }
    for (const top of [this.volume, this.outside])
      for (const name of fs.readdirSync(top, "latin1")) if (name !== STILL) clear(`${top}/${name}`);
  }
}
