import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import t from "tap";
import { extract } from "tar-stream";
import { contextFile } from "../../../cli/access/context-file.ts";
import { addAccessCommands } from "../../../cli/commands/access.ts";
import { impliedContext, tlsOfEnvironment } from "../../../cli/docker-contexts.ts";
import type { AccessGrant } from "../../../src/model/answers/access-view.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

const GRANT: AccessGrant = {
  certificatePem: "certificate",
  rootPem: "root",
  clusterId: "c1",
  hosts: ["tcp://10.0.0.1:2376", "tcp://10.0.0.2:2376"],
  expiresAtMs: Date.UTC(2027, 0, 31),
  rights: [{ role: "deploy", project: "shop" }],
};

async function entriesOf(tar: Buffer): Promise<ReadonlyMap<string, string>> {
  const entries = new Map<string, string>();
  const reading = extract();
  reading.on("entry", ({ name }, entry, next) => {
    text(entry).then(content => {
      entries.set(name, content);
      next();
    }, next);
  });
  await pipeline(Readable.from([tar]), reading);
  return entries;
}

function restore(name: string, value: string | undefined): void {
  if (value === undefined) delete process.env[name];
  else process.env[name] = value;
}

/** Where docker stores a context of the name "shop" (SHA-256). */
const STORED = "8d9001d32c6a703d95921a77115050f33dd823d3f1730bd35215dcbecad6dc20";

t.test("swarmd uses the context that docker has imported from the file", async t => {
  const folder = mkdtempSync(join(tmpdir(), "swarmd-contexts-"));
  const { DOCKER_CONFIG } = process.env;
  process.env["DOCKER_CONFIG"] = folder;
  t.teardown(() => {
    restore("DOCKER_CONFIG", DOCKER_CONFIG);
    rmSync(folder, { recursive: true });
  });
  const entries = await entriesOf(await contextFile("shop", "for ada", GRANT, "key"));
  for (const [name, content] of entries) {
    const [path, file = name] = name.split("tls/");
    const kind = path === "" && file !== name ? "tls" : "meta";
    if (content === "") continue;
    const stored = join(folder, "contexts", kind, STORED, file);
    mkdirSync(dirname(stored), { recursive: true });
    writeFileSync(stored, content);
  }
  t.strictSame(impliedContext(), {
    name: "shop",
    host: "tcp://10.0.0.1:2376",
    others: ["tcp://10.0.0.2:2376"],
    clusterId: "c1",
    tls: { ca: "root", cert: "certificate", key: "key", trustsAll: false },
  });
});

t.test("docker's variables name the certificate for -H tcp://", async t => {
  const folder = mkdtempSync(join(tmpdir(), "swarmd-certificates-"));
  for (const file of ["ca", "cert", "key"]) writeFileSync(join(folder, `${file}.pem`), file);
  const { DOCKER_TLS_VERIFY, DOCKER_CERT_PATH } = process.env;
  t.teardown(() => {
    restore("DOCKER_TLS_VERIFY", DOCKER_TLS_VERIFY);
    restore("DOCKER_CERT_PATH", DOCKER_CERT_PATH);
    rmSync(folder, { recursive: true });
  });
  process.env["DOCKER_CERT_PATH"] = folder;
  delete process.env["DOCKER_TLS_VERIFY"];
  t.strictSame(tlsOfEnvironment(), {});
  process.env["DOCKER_TLS_VERIFY"] = "1";
  t.strictSame(tlsOfEnvironment(), {
    tls: { ca: "ca", cert: "cert", key: "key", trustsAll: false },
  });
});

t.test("the private key is not sent", async t => {
  const { socket, seen } = await fakeDaemon(t, { "POST /swarmd/v1/access": GRANT });
  const add = ["access", "add", "ada", "--role", "deploy", "--project", "shop"];
  const { err, error } = await runProgram(socket, add, addAccessCommands);
  t.equal(error, null);
  t.match(err, /^ada has access until 2027-01-31: deploy in shop\./);
  const [{ body } = { body: {} }] = seen;
  t.match(body, { Name: "ada", Role: "deploy", Project: "shop", PublicKey: /BEGIN PUBLIC KEY/ });
  t.notMatch(JSON.stringify(body), /PRIVATE/);
});

t.test("people are listed with the days that their keys last", async t => {
  const key = { name: "ada", role: "view", project: "", createdAtMs: 0, usedAtMs: 0 };
  const day = 24 * 3_600_000;
  const keys = [
    { ...key, expiresAtMs: 2 * day },
    { ...key, expiresAtMs: 0 },
  ];
  const { socket } = await fakeDaemon(t, { "GET /swarmd/v1/access": keys });
  const { out } = await runProgram(socket, ["access", "ls"], addAccessCommands);
  t.match(out, /ada +view +in 2 days +never\nada +view +expired +never/);
});
