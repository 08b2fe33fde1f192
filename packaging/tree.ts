import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { chmod, cp, mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { PRODUCT_VERSION } from "../src/base/version.ts";
import { homeFolder } from "./home.ts";
import { placeNativePackages } from "./native.ts";
import { type Architecture, findRuntime } from "./node.ts";
import { startLine } from "./node-flags.ts";

const DOCS = ["LICENSE", "copyright", "CHANGELOG.md", "README.md", "docs"];
/** Templates of units and of Debian's control files, in the built program. */
const TEMPLATES = "dist/packaging";
/** The place of each template in the folder of systemd's units. */
const UNIT_FILES = {
  "swarmd.service": "swarmd.service",
  "swarmd.socket": "swarmd.socket",
  "swarmd-vpn.service": "swarmd-vpn.service",
  "wg-quick.conf": "wg-quick@.service.d/swarmd.conf",
};

/** The places of an installation's files on a host. */
export interface Layout {
  readonly prefix: string;
  /** The folder of systemd's units. */
  readonly units: string;
  /** The files below the prefix. */
  readonly completions: Readonly<Record<"bash" | "zsh" | "fish", string>>;
}

/** Starts swarmd with the Node.js in the same folder, at any place. */
const LAUNCHER = `#!/bin/sh
lib=$(readlink -f "$0")
lib=\${lib%/bin/swarmd}
${startLine('"$lib/bin/node"', '"$lib/dist/swarmd.js"')}
`;

/** Places all files of swarmd for one architecture below `root`, as on a host. */
export async function placeFiles(
  root: string,
  layout: Layout,
  architecture: Architecture,
): Promise<void> {
  const prefix = join(root, layout.prefix);
  const home = homeFolder();
  await placeProgram(home, join(prefix, "lib/swarmd"), architecture);
  await mkdir(join(prefix, "bin"), { recursive: true });
  await symlink("../lib/swarmd/bin/swarmd", join(prefix, "bin/swarmd"));
  for (const [name, path] of Object.entries(UNIT_FILES)) {
    const unit = await readFile(template(name), "utf8");
    await write(join(root, layout.units, path), unit.replaceAll("/usr/local", layout.prefix));
  }
  const documents = existsSync(join(home, "docs")) ? home : join(home, "../../share/doc/swarmd");
  for (const doc of DOCS.filter(name => existsSync(join(documents, name)))) {
    await cp(join(documents, doc), join(prefix, "share/doc/swarmd", doc), { recursive: true });
  }
  for (const [shell, path] of Object.entries(layout.completions)) {
    const words = [join(home, "dist/swarmd.js"), "completion", shell];
    await write(join(prefix, path), execFileSync(process.execPath, words, { encoding: "utf8" }));
  }
}

export function template(name: string): string {
  return join(homeFolder(), TEMPLATES, name);
}

async function placeProgram(home: string, lib: string, architecture: Architecture): Promise<void> {
  await placeNativePackages(home, lib, architecture);
  const runtime = await findRuntime(home, architecture);
  await write(join(lib, "bin/node"), runtime.program);
  await write(join(lib, "bin/LICENSE.node"), runtime.licence);
  await write(join(lib, "bin/swarmd"), LAUNCHER);
  for (const program of ["node", "swarmd"]) await chmod(join(lib, "bin", program), 0o755);
  const description = { name: "swarmd", version: PRODUCT_VERSION, type: "module" };
  await write(join(lib, "package.json"), `${JSON.stringify(description)}\n`);
  await cp(join(home, "dist"), join(lib, "dist"), { recursive: true });
}

async function write(path: string, content: string | Buffer): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, content);
}
