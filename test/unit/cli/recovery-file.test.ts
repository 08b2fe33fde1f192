import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import t from "tap";
import {
  bodyOf,
  isRecoveryFile,
  parseRecoveryFile,
  recoveryText,
} from "../../../cli/bucket/recovery-file.ts";
import { addBackupCommands } from "../../../cli/commands/backup.ts";
import { runProgram } from "../../support/cli-rig.ts";

const ACCESS = {
  address: "s3:https://s3.example.com/shop",
  password: "p".repeat(43),
  credentials: { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: 'a/b+c= #"d"' },
};
const TEXT = recoveryText(ACCESS);
const UTF16 = Buffer.from(`\uFEFF${TEXT.replaceAll("\n", "\r\n")}`, "utf16le");

const FORMS: Readonly<Record<string, string | Buffer>> = {
  "a byte order mark": `\uFEFF${TEXT}`,
  "UTF-16": UTF16,
  "UTF-16 with the high byte first": Buffer.from(UTF16).swap16(),
  "only carriage returns": TEXT.replaceAll("\n", "\r"),
  "no line breaks": TEXT.replaceAll("\n", " "),
  "no comments and no last line break": TEXT.replace(/^#.*\n/gm, "").trim(),
  "indented lines": `\n${TEXT.replace(/^/gm, "\u00a0 ")}`,
  "a title in Latin-1": Buffer.from(`Schlüssel\n\n${TEXT}`, "latin1"),
  "wrapped lines": TEXT.replace(/^(?=.{73})(.{1,72}) /gm, "$1\n"),
  "comments after values": TEXT.replace(/'$/gm, "' # was 'old'"),
  "typographic quotes": TEXT.replace(/='(.*)'$/gm, "=‘$1’"),
};

t.test("a recovery file is read as editors and password managers save it", async t => {
  for (const [form, content] of Object.entries(FORMS)) {
    t.not(content, TEXT, form);
    t.ok(isRecoveryFile(Buffer.from(content)), form);
    t.strictSame(parseRecoveryFile(Buffer.from(content), "f"), ACCESS, form);
  }
});

t.test("a damaged recovery file is refused without a word of its content", async t => {
  const damaged: readonly (readonly [Buffer, RegExp])[] = [
    [Buffer.from(TEXT.slice(0, -6)), /^f: line \d+ is not NAME=VALUE$/],
    [Buffer.from(TEXT.replace("pppp", "pp\npp")), /^f: line \d+ is not NAME=VALUE$/],
    [Buffer.from(TEXT.replace(/='(.*)'$/gm, "=\x91$1\x92"), "latin1"), /save the file as UTF-8$/],
    [Buffer.from(TEXT.replace(/.*pppp.*/, "")), /no line export SWARMD_BUCKET_PASSWORD='…'$/],
  ];
  for (const [bytes, message] of damaged) {
    t.ok(isRecoveryFile(bytes));
    t.throws(() => parseRecoveryFile(bytes, "f"), message);
  }
});

t.test("`swarmd restore` takes both kinds of files from a pipe", async t => {
  const dir = t.testdir();
  const [socket, pipe] = [join(tmpdir(), `swarmd-restore-${process.pid}`), join(dir, "pipe")];
  let body: Buffer = Buffer.alloc(0);
  const server = createServer(async (request, response) => {
    body = await buffer(request);
    response.writeHead(200, { "Content-Type": "application/json" });
    response.end('{"atMs":0,"warnings":[]}');
  }).listen(socket);
  t.teardown(() => void server.close());
  execFileSync("mkfifo", [pipe]);
  const restore = async (content: Buffer): Promise<Buffer> => {
    const running = runProgram(socket, ["restore", pipe], addBackupCommands);
    await writeFile(pipe, content);
    t.equal((await running).error, null);
    return body;
  };
  t.match(JSON.parse(String(await restore(UTF16))), bodyOf(ACCESS));
  for (const size of [0, 1_000_000]) {
    const backup = Buffer.concat([Buffer.from(`SWMBKUP1\x10\0\0\0${TEXT}`), randomBytes(size)]);
    t.ok(backup.equals(await restore(backup)), "a backup arrives whole, whatever text it contains");
  }
});
