import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import packageJson from "../package.json" with { type: "json" };
import { ARCHIVE_LAYOUT, makeArchive } from "../packaging/archive.ts";
import { DEBIAN_LAYOUT, debianFileName, makeDebianPackage } from "../packaging/debian.ts";
import { withFiles } from "../packaging/make.ts";
import { ARCHITECTURES, type Architecture } from "../packaging/node.ts";
import { makeNpmPackage, NPM_FILE_NAME } from "../packaging/npm.ts";

const ROOT = resolve(import.meta.dirname, "..");

const USAGE = `npm run release [-- --arch x64|arm64] [--out FOLDER] [--fast]

Makes what users download, and publishes nothing: the npm package, an archive and a Debian package
for each architecture, and SHA256SUMS. The same sources give the same files.

  --arch   only this architecture (may be repeated)
  --out    where the files go (release/)
  --fast   compress less
`;

interface Order {
  readonly architectures: readonly Architecture[];
  readonly out: string;
  readonly fast: boolean;
}

function readOrder(): Order {
  const { values } = parseArgs({
    options: {
      arch: { type: "string", multiple: true },
      out: { type: "string", default: join(ROOT, "release") },
      fast: { type: "boolean", default: false },
    },
  });
  const asked = values.arch ?? ARCHITECTURES;
  const architectures = ARCHITECTURES.filter(known => asked.includes(known));
  const unknown = asked.find(wanted => !architectures.some(known => known === wanted));
  if (unknown !== undefined) {
    throw new Error(`no packages for '${unknown}': use ${ARCHITECTURES.join(" or ")}`);
  }
  return { architectures, out: resolve(values.out), fast: values.fast };
}

async function release({ architectures, out, fast }: Order): Promise<void> {
  const compression = fast ? "fast" : "best";
  await mkdir(out, { recursive: true });
  execFileSync(process.execPath, ["scripts/build.ts"], { cwd: ROOT });
  const sums: string[] = [];
  const add = async (name: string, make: (file: string) => Promise<void>): Promise<void> => {
    const file = join(out, name);
    await make(file);
    const content = await readFile(file);
    sums.push(`${createHash("sha256").update(content).digest("hex")}  ${name}\n`);
    process.stdout.write(`${file}\n`);
  };
  await add(NPM_FILE_NAME, file => makeNpmPackage(file, compression));
  for (const architecture of architectures) {
    await add(`swarmd-${packageJson.version}-linux-${architecture}.tar.gz`, file =>
      withFiles(ARCHIVE_LAYOUT, architecture, root => makeArchive(root, file, compression)),
    );
    await add(debianFileName(architecture), file =>
      withFiles(DEBIAN_LAYOUT, architecture, root =>
        makeDebianPackage(root, architecture, file, compression),
      ),
    );
  }
  await writeFile(join(out, "SHA256SUMS"), sums.join(""));
}

let order: Order;
try {
  order = readOrder();
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n\n${USAGE}`);
  process.exit(2);
}
await release(order);
