import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Metafile } from "esbuild";

const PACKAGE_FOLDER = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/;
const LEGAL_FILE = /^(licen[cs]e|notice|copying)/i;

/** The licences of the packages in these bundles. They must accompany each copy of their code. */
export function licencesOf(bundles: readonly Metafile[]): string {
  const paths = bundles.flatMap(({ inputs }) => Object.keys(inputs));
  // The modules that plugins make have a namespace before their paths.
  const files = paths.filter(path => !path.includes(":"));
  const folders = new Set(files.flatMap(path => PACKAGE_FOLDER.exec(path)?.[0] ?? []));
  return [...folders].map(licenceOf).sort().join("\n\n----\n\n");
}

function licenceOf(folder: string): string {
  const read = (file: string): string => readFileSync(join(folder, file), "utf8").trim();
  const { name, version, license }: Record<string, string> = JSON.parse(read("package.json"));
  const files = readdirSync(folder).filter(file => LEGAL_FILE.test(file));
  return [`${name} ${version} (${license})`, ...files.sort().map(read)].join("\n\n");
}
