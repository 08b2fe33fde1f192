import { cp, mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import packageJson from "../package.json" with { type: "json" };
import { homeFolder } from "./home.ts";
import { placeNativePackages } from "./native.ts";
import { type Compression, filesBelow, tarGz } from "./tar.ts";

export const NPM_FILE_NAME = `swarmd-${packageJson.version}.tgz`;
const CONTENT = ["dist", "docs", "examples", "CHANGELOG.md", "LICENSE", "README.md"];

/**
 * Makes the file for `npm install` and `npm publish`. `npm pack` would keep the install scripts of the
 * native packages, so the checkout itself stays private.
 */
export async function makeNpmPackage(file: string, compression: Compression): Promise<void> {
  const home = homeFolder();
  await using root = await mkdtempDisposable(join(tmpdir(), "swarmd-npm-"));
  const folder = join(root.path, "package");
  for (const name of CONTENT) await cp(join(home, name), join(folder, name), { recursive: true });
  await placeNativePackages(home, folder, "all");
  const { private: _private, scripts: _scripts, devDependencies: _tools, ...rest } = packageJson;
  // The code of all other dependencies is in `dist`, so an installation fetches nothing.
  const native = Object.entries(rest.dependencies).filter(([name]) =>
    rest.bundleDependencies.includes(name),
  );
  const manifest = { ...rest, dependencies: Object.fromEntries(native), files: CONTENT };
  await writeFile(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
  await writeFile(file, await tarGz(root.path, compression, await filesBelow(root.path)));
}
