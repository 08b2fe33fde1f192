import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Metafile } from "esbuild";

const PACKAGE_FOLDER = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/;
const LEGAL_FILE = /^(licen[cs]e|notice|copying)/i;

interface LockFile {
  readonly packages: Readonly<Record<string, { readonly dev?: boolean }>>;
}

/** The folders of the packages whose code is in these bundles. */
export function packagesIn(bundles: readonly Metafile[]): readonly string[] {
  const paths = bundles.flatMap(({ inputs }) => Object.keys(inputs));
  // The modules that plugins make have a namespace before their paths.
  const files = paths.filter(path => !path.includes(":"));
  return [...new Set(files.flatMap(path => PACKAGE_FOLDER.exec(path)?.[0] ?? []))];
}

/** Throws if `npm audit --omit=dev` would not see one of these packages. */
export function checkAudited(folders: readonly string[]): void {
  const { packages }: LockFile = JSON.parse(readFileSync("package-lock.json", "utf8"));
  const hidden = folders.filter(folder => packages[folder]?.dev);
  if (hidden.length === 0) return;
  throw new Error(
    `the build contains ${hidden.join(", ")}: list it in dependencies, or leave it out`,
  );
}

/** The licences must accompany each copy of the packages' code. */
export function licencesOf(folders: readonly string[]): string {
  return folders.map(licenceOf).sort().join("\n\n----\n\n");
}

function licenceOf(folder: string): string {
  const read = (file: string): string => readFileSync(join(folder, file), "utf8").trim();
  const { name, version, license }: Record<string, string> = JSON.parse(read("package.json"));
  const files = readdirSync(folder).filter(file => LEGAL_FILE.test(file));
  return [`${name} ${version} (${license})`, ...files.sort().map(read)].join("\n\n");
}
