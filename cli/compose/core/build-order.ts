import type { Build } from "./sources.ts";

/**
 * Whether a build may start from the result of another one. In doubt it does, which only costs time.
 *
 * @param dockerfile - its text; null if it is unknown.
 */
export function mayNeed(build: Build, dockerfile: string | null, other: Build): boolean {
  if (dockerfile === null || /^\s*FROM\s.*\$|from=\S*\$/im.test(dockerfile)) return true;
  const text = [dockerfile, ...build.flags, ...Object.values(build.environment)].join("\n");
  return other.tags.some(tag => text.includes(tag.replace(/:[^:/]*$/, "")));
}

/** The value of `--file` among the flags; null if there is none. */
export function dockerfileFlag({ flags }: Build): string | null {
  for (const [i, flag] of flags.entries()) {
    if (flag === "--file" || flag === "-f") return flags[i + 1] ?? null;
    if (flag.startsWith("--file=")) return flag.slice("--file=".length);
  }
  return null;
}

/**
 * Whether two builds, such as two targets, have the same Dockerfile and context. If they ran at once, the
 * classic builder would make each shared stage twice, and the next build of either could get the other's
 * copy from the cache. That gives a new image without any change.
 */
export function mayShareStages(a: Build, b: Build): boolean {
  return (
    a.context === b.context &&
    a.dockerfile === b.dockerfile &&
    dockerfileFlag(a) === dockerfileFlag(b)
  );
}
