import { cleanPath } from "../../../src/model/text/clean-path.ts";

/** The absolute form of `path`. `workingDir` is absolute. */
export function absolutePath(workingDir: string, path: string): string {
  return path.startsWith("/") ? path : cleanPath(`${workingDir}/${path}`);
}

/** The directory that has the absolute path. */
export function parentOf(path: string): string {
  return cleanPath(`${path}/..`);
}

/** Whether `path` is `directory` or lies below it. Both are absolute and clean. */
export function isWithin(directory: string, path: string): boolean {
  return directory === "/" || path === directory || path.startsWith(`${directory}/`);
}

/** The way from one absolute, clean path to another. Empty if they are the same. */
export function relativePath(from: string, to: string): string {
  if (!isWithin(from, to)) return `../${relativePath(parentOf(from), to)}`.replace(/\/$/, "");
  return to.slice(from.length).replace(/^\//, "");
}

/** Whether the path would be absolute on Windows: "C:\…" or "\\server\share\…". */
export function isWindowsAbsolute(path: string): boolean {
  return (
    /^[a-zA-Z]:[\\/]/.test(path) || /^[\\/]{2}[^\\/.][^\\/]*[\\/][^\\/.][^\\/]*[\\/]/.test(path)
  );
}
