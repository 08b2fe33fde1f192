import { parentOf } from "../../../src/model/volumes/fill-plan.ts";

/** Git ignores these too, but new code must not run with the old ones. */
const GENERATED = new Set([
  ...["node_modules", "vendor", "venv", ".venv", "__pycache__"],
  ...["dist", "build", "_build", "out", "target", "bin", "assets", "static", "staticfiles"],
  ...["_site", ".next", ".nuxt", ".output"],
]);

function foldersAbove(path: string): readonly string[] {
  const parent = parentOf(path);
  return parent === "" ? [] : [...foldersAbove(parent), parent];
}

/**
 * The outermost folders in which git ignores all files, without the usual ones for dependencies and build
 * output. `ignored` is what git lists: files, and folders with a slash.
 */
export function ignoredFolders(
  files: readonly string[],
  ignored: ReadonlySet<string>,
): readonly string[] {
  const isData = (path: string): boolean =>
    !parentOf(path)
      .split("/")
      .some(name => GENERATED.has(name)) &&
    (ignored.has(path) || foldersAbove(path).some(folder => ignored.has(`${folder}/`)));
  const withCode = new Set(files.filter(path => !isData(path)).flatMap(foldersAbove));
  const outermost = files.flatMap(path => foldersAbove(path).find(one => !withCode.has(one)) ?? []);
  return [...new Set(outermost)];
}
