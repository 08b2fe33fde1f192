import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MS_PER_DAY } from "../../../src/base/units.ts";
import { StrictAuthority } from "./strict-authority.ts";

/**
 * The strict authority as a program, which can have a shifted clock. Arguments: its address, its port, and
 * a folder with `cert.pem` and `key.pem`. It writes the root of what it issues to `root.pem` there.
 */

const [addr = "", port, dir = ""] = process.argv.slice(2);
const read = (name: string): string => readFileSync(join(dir, name), "utf8");
const tls = { cert: read("cert.pem"), key: read("key.pem") };
const untilKilled = { teardown: () => undefined };
const authority = await StrictAuthority.start(untilKilled, tls, { addr, port: Number(port) });
// As Let's Encrypt suggests it.
authority.window = () => [
  59 * MS_PER_DAY + authority.issuedAtMs,
  61 * MS_PER_DAY + authority.issuedAtMs,
];
writeFileSync(join(dir, "root.pem"), authority.ca.root.certPem);
