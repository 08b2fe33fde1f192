import { execFileSync } from "node:child_process";
import { build } from "esbuild";

/** What a contributor has changed, and which files import it. */

export interface Change {
  /** The files that differ from the commit, or that git does not track yet. */
  readonly files: readonly string[];
  readonly changesImports: boolean;
}

function git(...args: readonly string[]): string {
  return execFileSync("git", args, { encoding: "utf8", maxBuffer: Number.POSITIVE_INFINITY });
}

export function changeSince(commit: string): Change {
  const names = (...args: readonly string[]): readonly string[] =>
    git(...args)
      .split("\0")
      .filter(Boolean);
  const added = names("ls-files", "-z", "--others", "--exclude-standard");
  const edited = names("diff", "-z", "--name-only", "--diff-filter=d", commit, "--");
  const withImports = names("diff", "-z", "--name-only", '-G(from |import\\()"', commit, "--");
  return {
    files: [...edited, ...added],
    changesImports: [...withImports, ...added].some(file => /\.tsx?$/.test(file)),
  };
}

/** For each file that these load, the files that import it. Imports of types do not count. */
export async function importersIn(
  entries: readonly string[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const { metafile } = await build({
    entryPoints: [...entries],
    outdir: ".",
    write: false,
    metafile: true,
    bundle: true,
    splitting: true,
    packages: "external",
    platform: "node",
    format: "esm",
  });
  const importers = new Map<string, string[]>();
  for (const [file, { imports }] of Object.entries(metafile.inputs))
    for (const { path } of imports) importers.getOrInsert(path, []).push(file);
  return importers;
}
