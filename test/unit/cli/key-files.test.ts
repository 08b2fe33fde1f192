import { execFileSync } from "node:child_process";
import {
  createWriteStream,
  existsSync,
  openSync,
  readdirSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import t, { type Test } from "tap";
import { contextFile } from "../../../cli/access/context-file.ts";
import { recoveryText } from "../../../cli/bucket/recovery-file.ts";
import { addBackupCommands } from "../../../cli/commands/backup.ts";
import { addBucketCommands } from "../../../cli/commands/bucket.ts";
import { withoutKeys } from "../../../cli/compose/build-context.ts";
import { packFiles } from "../../../cli/compose/files-image.ts";
import { checkKeyOutput, checkKeyPlace } from "../../../cli/keys/key-place.ts";
import { formatJoinToken } from "../../../src/pki/core/join-token.ts";
import { encodeBackup } from "../../../src/recovery/backup-file.ts";
import { newUnlockKey } from "../../../src/tls/unlock-key.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { writeProject } from "../../support/project-files.ts";
import { filesIn } from "../../support/project-host.ts";

const RECOVERY = recoveryText({ address: "/b", credentials: {}, password: "p".repeat(43) });
const TOKEN = formatJoinToken({ rootDigestHex: "ab", secret: "s".repeat(25) });

async function keyFiles(): Promise<Readonly<Record<string, string | Buffer>>> {
  const grant = {
    hosts: ["tcp://m1:2376"],
    clusterId: "c",
    rootPem: "",
    certificatePem: "",
    rights: [],
    expiresAtMs: 0,
  };
  const facts = {
    clusterId: "c",
    index: 1,
    term: 1,
    takenAtMs: 0,
    nodeId: "n",
    productVersion: "",
  };
  return {
    recovery: RECOVERY,
    "recovery of Windows": Buffer.from(`\uFEFF${RECOVERY.replaceAll("\n", "\r\n")}`, "utf16le"),
    "recovery of a password manager": RECOVERY.replaceAll("\n", " ").replaceAll("'", '"'),
    access: await contextFile(
      "shop",
      "swarmd cluster, for ada",
      grant,
      "-----BEGIN PRIVATE KEY-----",
    ),
    backup: await buffer(encodeBackup(facts, Readable.from([Buffer.alloc(100_000)]), "")),
    token: `${TOKEN}\n`,
    join: `To add a worker:\n\n    swarmd join --token ${TOKEN} 10.0.0.1:2377\n`,
    unlock: `provide the following key:\r\n\r\n    ${newUnlockKey()}\r\n`,
  };
}

const LOOK_ALIKES = {
  "shop.recovery": "how to recover an account",
  "restore.sh": '. ~/shop.recovery\nSWARMD_BUCKET_PASSWORD="$1"\necho "$SWARMD_BUCKET_PASSWORD"\n',
  "blog.md": `${"Swarm mode is simple. ".repeat(100)}\n${TOKEN}\n`,
  "join.sh": 'swarmd join --token "$TOKEN" m1 # SWMTKN-1-…\n',
  "site.key": "-----BEGIN PRIVATE KEY-----\n",
  empty: "",
};

t.test("a mounted directory is sent without key files, whatever their names", async t => {
  const [dir, keys] = [writeProject(t, LOOK_ALIKES), await keyFiles()];
  const pack = () => packFiles({ name: "n", path: dir, shown: "./", covered: [] }, dir, "amd64");
  const healthy = await pack();
  t.strictSame([...healthy.tree().keys()], Object.keys(LOOK_ALIKES).sort());
  for (const [name, content] of Object.entries(keys)) writeFileSync(join(dir, name), content);
  const packed = await pack();
  t.strictSame(packed.keys, Object.keys(keys).sort());
  t.equal(packed.image, healthy.image);
});

function aBuild(context: string, ...flags: string[]) {
  return { context, flags, environment: {}, tags: [] };
}

t.test("a build gets a copy of a context that has key files", async t => {
  const rules = "Dockerfile\n.dockerignore\nprivate\n!private/public\n";
  const sent = {
    ".dockerignore": rules,
    Dockerfile: "",
    "private/public": "",
    "node_modules/a": "",
    ...LOOK_ALIKES,
  };
  const dir = writeProject(t, { ...sent, "private/key": RECOVERY, "docs/notes": RECOVERY });
  const other = writeProject(t, { a: "", token: TOKEN });
  const clean = withoutKeys(
    aBuild(dir, "--build-context", `more=${other}`, "--label", `a=${other}`),
  );
  const { context, flags } = clean.build;
  t.strictSame(clean.keys, ["docs/notes", "token"]);
  t.strictSame([...filesIn(context).keys()].sort(), Object.keys(sent).sort());
  t.strictSame(readdirSync(flags[1]?.slice("more=".length) ?? ""), ["a"]);
  t.equal(flags[3], `a=${other}`);
  clean[Symbol.dispose]();
  t.notOk(existsSync(context));
  t.ok(existsSync(join(dir, "docs/notes")));
});

t.test("any other build stays as it is", async t => {
  const dir = writeProject(t, { ...LOOK_ALIKES, ".dockerignore": "**/*.txt", "a/b.txt": RECOVERY });
  for (const build of [aBuild(dir), aBuild("https://example.com/shop.git"), aBuild(`${dir}/none`)])
    t.strictSame(withoutKeys(build).build, build);
  writeFileSync(join(dir, "Dockerfile.dockerignore"), "other");
  using clean = withoutKeys(aBuild(dir));
  t.strictSame(clean.keys, ["a/b.txt"], "BuildKit would follow the Dockerfile's own rules");
});

/** A home directory that is a checkout of dotfiles. */
function aHome(t: Test): string {
  const home = writeProject(t, {
    "keys/": "",
    "shop/compose.yaml": 'services: {web: {volumes: [".:/www"]}}',
    "shop/docs/": "",
    "plain/compose.yaml": "services: {web: {image: nginx:1.29}}",
    "library/.gitignore": "*.recovery\n/scratch\n",
    "library/scratch/": "",
  });
  for (const cwd of [home, join(home, "library")]) execFileSync("git", ["init", "-q"], { cwd });
  symlinkSync("shop/docs", join(home, "link"));
  const { HOME } = process.env;
  Object.assign(process.env, { HOME: home });
  t.teardown(() => Object.assign(process.env, { HOME }));
  return home;
}

t.test("a key file is written neither into a project nor into a checkout", async t => {
  const home = aHome(t);
  const check = (folder: string) => () => checkKeyPlace(join(home, folder, "a.recovery"));
  for (const folder of ["shop", "shop/docs", "link", "plain"])
    t.throws(check(folder), /must not lie in the project .*Name ~\/a.recovery instead/, folder);
  t.throws(check("library"), /the git checkout .*library\./);
  for (const folder of ["", "keys", "library/scratch"]) t.doesNotThrow(check(folder), folder);
});

t.test("the same holds for redirected output", async t => {
  const home = aHome(t);
  const check = (folder: string) => () => {
    const stdout = createWriteStream("", { fd: openSync(join(home, folder, "ada.tar"), "w") });
    t.teardown(() => stdout.close());
    checkKeyOutput({ streams: { stdin: Readable.from([]), stdout, stderr: stdout } });
  };
  for (const folder of ["shop", "library"]) t.throws(check(folder), /with > ~\/ada.tar instead/);
  for (const folder of ["", "plain"]) t.doesNotThrow(check(folder));
});

t.test("commands refuse the place before any request", async t => {
  const [path, { socket, seen }] = [join(aHome(t), "shop/key"), await fakeDaemon(t, {})];
  const results = [
    await runProgram(socket, ["bucket", "set", "/b", "--recovery-file", path], addBucketCommands),
    await runProgram(socket, ["bucket", "recovery-file", path], addBucketCommands),
    await runProgram(socket, ["backup", path], addBackupCommands),
  ];
  for (const { error } of results) t.match(error?.message, /must not lie in the project/);
  t.strictSame([seen, existsSync(path)], [[], false]);
});

t.test("a bucket's credentials must not lie where a deployment sends them", async t => {
  const [home, { socket, seen }] = [aHome(t), await fakeDaemon(t, {})];
  const set = async (folder: string) => {
    const path = join(home, folder, "s3.env");
    writeFileSync(path, "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\n");
    const files = ["--credentials-file", path, "--recovery-file", join(home, "a.recovery")];
    const args = ["bucket", "set", "s3:https://s3.test/b", ...files];
    return (await runProgram(socket, args, addBucketCommands)).error?.message;
  };
  t.match(await set("shop"), /s3.env is secret, .* project .*Move it to ~\/s3.env/);
  t.equal(seen.length, 0);
  for (const folder of ["", "plain", "library"]) await set(folder);
  t.equal(seen.length, 3);
});
