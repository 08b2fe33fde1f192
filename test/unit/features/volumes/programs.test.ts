import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { onlyFilesVanished } from "../../../../src/features/volumes/host/folders.ts";
import { runProgram, WITH_DAEMON } from "../../../../src/features/volumes/host/programs.ts";
import { eventually, NO_TIMEOUT } from "../../../support/eventually.ts";

t.setTimeout(NO_TIMEOUT);

/** Aborts a script when it has made the file `ready`. Its input is complete only after that. */
async function abortScript(script: string, cwd: string): Promise<unknown> {
  const stop = new AbortController();
  const { signal } = stop;
  const write = async (): Promise<void> => void (await once(signal, "abort"));
  const end = runProgram([...WITH_DAEMON, "sh", "-c", script], { signal, cwd, write });
  await eventually(() => existsSync(join(cwd, "ready")), { what: "the script runs" });
  stop.abort(new Error("enough"));
  return end;
}

t.test("an aborted program may clean up", async t => {
  const dir = t.testdir();
  const script = 'trap ": >cleaned; exit" INT; sleep 600 & : >ready; wait';
  await t.rejects(abortScript(script, dir), /enough/);
  t.ok(existsSync(join(dir, "cleaned")));
});

t.test("one that continues is killed, and sees no end of its input", async t => {
  const dir = t.testdir();
  await t.rejects(abortScript('trap "" INT; : >ready; cat; : >saved', dir), /enough/);
  t.notOk(existsSync(join(dir, "saved")));
});

t.test("a program and its children end with the daemon", async t => {
  const script = `import("./src/features/volumes/host/programs.ts").then(({ runProgram, WITH_DAEMON }) =>
    runProgram([...WITH_DAEMON, "sh", "-c", "sleep 600 & echo $$ $!; wait"], {
      signal: new AbortController().signal,
      read: output => output.forEach(chunk => process.stdout.write(chunk)),
    }))`;
  const daemon = spawn(process.execPath, ["-e", script]);
  const pids = String(await once(daemon.stdout, "data")).match(/\d+/g) ?? [];
  const runs = (pid: string): boolean => {
    try {
      return !readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z ");
    } catch {
      // It has ended, and was collected.
      return false;
    }
  };
  t.equal(pids.filter(runs).length, 2);
  daemon.kill("SIGKILL");
  await eventually(() => !pids.some(runs), { what: "both have ended" });
});

t.test("only files that vanished excuse a failure of find or du", async t => {
  const vanished = "du: cannot access 'a': No such file or directory\n";
  const excuses = (code: number | null, stderr: string): boolean =>
    onlyFilesVanished({ code, stdout: "", stderr });
  t.ok(excuses(1, `${vanished}du: cannot acc`));
  t.notOk(excuses(1, `${vanished}du: cannot read directory 'b': Input/output error\n`));
  t.notOk(excuses(1, ""));
  t.notOk(excuses(null, vanished));
});
