import { type BigIntStats, constants } from "node:fs";
import { type FileHandle, lstat, open } from "node:fs/promises";
import { assert, orMissing } from "../../../base/errors.ts";
import { AS_DIRECTORY } from "./new-files.ts";

/** Linux: a handle that does not open the file itself, which may be a device or a pipe. */
const O_PATH = 0o10000000;
const NOT_A_DIRECTORY = ["ENOENT", "ENOTDIR", "ELOOP"];

function pathOf({ fd }: FileHandle): string {
  return `/proc/self/fd/${fd}`;
}

/**
 * An open directory of a volume. Containers can replace any name in it with a symbolic link at any
 * time, and swarmd runs as root. So every path consists of an open handle and a single name, and is
 * meant for system calls that do not follow a link in the last component.
 */
export class Directory {
  readonly handle: FileHandle;
  /** The path that `use` has opened: this directory or one above it. */
  readonly origin: string;

  private constructor(handle: FileHandle, origin: string) {
    this.handle = handle;
    this.origin = origin;
  }

  static async use<T>(path: string, work: (dir: Directory) => Promise<T>): Promise<T> {
    await using handle = await open(path, AS_DIRECTORY);
    return await work(new Directory(handle, path));
  }

  get path(): string {
    return pathOf(this.handle);
  }

  at(name: string): string {
    assert(!/^\.{0,2}$|\//.test(name), "a name stays in its directory");
    return `${this.path}/${name}`;
  }

  stat(name: string): Promise<BigIntStats | null> {
    return orMissing(lstat(this.at(name), { bigint: true }));
  }

  /** Runs `work` in a subdirectory. Returns null if the path is missing, is a file or contains a link. */
  async below<T>(path: string, work: (dir: Directory) => Promise<T>): Promise<T | null> {
    if (path === "") return work(this);
    const [name = "", ...rest] = path.split("/");
    await using handle = await orMissing(open(this.at(name), AS_DIRECTORY), NOT_A_DIRECTORY);
    if (handle === null) return null;
    return await new Directory(handle, this.origin).below(rest.join("/"), work);
  }

  /** Passes a file's content to `use`. Returns null unless it is a regular file of at most `maxBytes`. */
  async read<T>(
    name: string,
    maxBytes: number,
    use: (content: AsyncIterable<Buffer> | Buffer[]) => Promise<T>,
  ): Promise<T | null> {
    await using place = await orMissing(open(this.at(name), O_PATH | constants.O_NOFOLLOW));
    if (place === null) return null;
    const found = await place.stat();
    if (!found.isFile() || found.size > maxBytes) return null;
    if (found.size === 0) return await use([]);
    await using file = await open(pathOf(place), "r");
    const content = file.createReadStream({ end: found.size - 1, autoClose: false });
    return await use(content);
  }
}
