import { existsSync } from "node:fs";
import {
  chmod,
  cp,
  mkdtempDisposable,
  readdir,
  readFile,
  rename,
  stat,
  writeFile,
} from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { KIB } from "../src/base/units.ts";
import { PRODUCT_VERSION } from "../src/base/version.ts";
import { PREVIOUS_VERSION } from "../src/model/state/versions.ts";
import { buildId } from "./build-id.ts";
import type { Architecture } from "./node.ts";
import { PAUSE_FILE } from "./pause-file.ts";
import { type Compression, hasXz, tarGz, tarXz } from "./tar.ts";
import { type Layout, template } from "./tree.ts";

export const DEBIAN_LAYOUT: Layout = {
  prefix: "/usr",
  units: "/lib/systemd/system",
  completions: {
    bash: "share/bash-completion/completions/swarmd",
    zsh: "share/zsh/vendor-completions/_swarmd",
    fish: "share/fish/vendor_completions.d/swarmd.fish",
  },
};
const DEBIAN_NAMES = { x64: "amd64", arm64: "arm64" } as const;
const CONFFILES = {
  "swarmd.yaml": "/etc/swarmd/swarmd.yaml",
  "needrestart.conf": "/etc/needrestart/conf.d/swarmd.conf",
};
const SCRIPTS = ["preinst", "postinst", "prerm", "postrm"];

/** Debian sorts `~rc.1` before the release, as npm sorts `-rc.1`. */
const VERSION = PRODUCT_VERSION.replace("-", "~");

export function debianFileName(architecture: Architecture): string {
  return `swarmd_${VERSION}_${DEBIAN_NAMES[architecture]}.deb`;
}

/** Makes a Debian package of the files below `root`, and adds those that only Debian needs. */
export async function makeDebianPackage(
  root: string,
  architecture: Architecture,
  file: string,
  compression: Compression,
): Promise<void> {
  const docs = join(root, "usr/share/doc/swarmd");
  if (existsSync(join(docs, "LICENSE"))) {
    await rename(join(docs, "LICENSE"), join(docs, "copyright"));
  }
  for (const [name, path] of Object.entries(CONFFILES)) {
    await cp(template(`debian/${name}`), join(root, path));
  }
  await using control = await mkdtempDisposable(join(tmpdir(), "swarmd-control-"));
  await writeControl(control.path, architecture, await bytesBelow(root));
  const data =
    compression === "best" && hasXz()
      ? { name: "data.tar.xz", content: await tarXz(root) }
      : { name: "data.tar.gz", content: await tarGz(root, compression) };
  const members = [
    { name: "debian-binary", content: Buffer.from(VERSION_MEMBER) },
    { name: "control.tar.gz", content: await tarGz(control.path, "best") },
    data,
  ];
  await writeFile(file, Buffer.concat([Buffer.from(AR_START), ...members.flatMap(arMember)]));
}

const AR_START = "!<arch>\n";
const AR_HEADER_BYTES = 60;
const AR_SIZE_FIELD = 48;
const VERSION_MEMBER = "2.0\n";

/** Returns the build in a package that `makeDebianPackage` has made. Null for others. */
export async function buildOf(
  file: string,
): Promise<{ readonly version: string; readonly id: string } | null> {
  const bytes = await readFile(file);
  const header = AR_START.length + AR_HEADER_BYTES + VERSION_MEMBER.length;
  const start = header + AR_HEADER_BYTES;
  const size = Number(bytes.toString("latin1", header + AR_SIZE_FIELD, start - 2));
  if (!bytes.toString("latin1", header, start).startsWith("control.tar.gz")) return null;
  const control = gunzipSync(bytes.subarray(start, start + size)).toString();
  const version = /^Version: (\S+)$/m.exec(control)?.[1];
  const id = /^Build-Id: (\w+)$/m.exec(control)?.[1] ?? "";
  return version === undefined ? null : { version: version.replace("~", "-"), id };
}

/** A file in an archive of ar(5), which is what a Debian package is (deb(5)). */
function arMember({
  name,
  content,
}: {
  readonly name: string;
  readonly content: Buffer;
}): Buffer[] {
  const fields = [
    [name, 16],
    ["0", 12],
    ["0", 6],
    ["0", 6],
    ["100644", 8],
    [content.length, 10],
  ];
  const header = fields.map(([value, width]) => String(value).padEnd(Number(width))).join("");
  return [Buffer.from(`${header}\`\n`), content, Buffer.from(content.length % 2 === 0 ? "" : "\n")];
}

async function writeControl(
  folder: string,
  architecture: Architecture,
  bytes: number,
): Promise<void> {
  const values = {
    VERSION,
    PREVIOUS_VERSION,
    PAUSE_FILE,
    ARCHITECTURE: DEBIAN_NAMES[architecture],
    BUILD_ID: await buildId(),
    INSTALLED_KIB: String(Math.ceil(bytes / KIB)),
  };
  for (const name of ["control", ...SCRIPTS]) {
    let text = await readFile(template(`debian/${name}`), "utf8");
    for (const [key, value] of Object.entries(values)) text = text.replaceAll(`@${key}@`, value);
    await writeFile(join(folder, name), text);
    if (name !== "control") await chmod(join(folder, name), 0o755);
  }
  await writeFile(join(folder, "conffiles"), `${Object.values(CONFFILES).join("\n")}\n`);
}

async function bytesBelow(folder: string): Promise<number> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const files = entries.filter(entry => entry.isFile());
  const sizes = await Promise.all(
    files.map(async entry => (await stat(join(entry.parentPath, entry.name))).size),
  );
  return sizes.reduce((sum, size) => sum + size, 0);
}
