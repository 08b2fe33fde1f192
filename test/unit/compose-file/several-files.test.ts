import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t from "tap";
import { loadStackFiles } from "../../../cli/compose-file/files.ts";

t.test("what a later file takes away from a network or volume is named", async t => {
  const cwd = mkdtempSync(join(tmpdir(), "swarmd-files-"));
  t.teardown(() => rmSync(cwd, { recursive: true }));
  const told = async (...texts: string[]): Promise<string> => {
    const lines: string[] = [];
    const files = texts.map((text, i) => {
      writeFileSync(join(cwd, `${i}.yml`), text);
      return `${i}.yml`;
    });
    const input = async (): Promise<Uint8Array> => new Uint8Array();
    const deps = { environment: {}, cwd, input, warn: (line: string) => void lines.push(line) };
    await loadStackFiles({ files, verb: "config" }, deps);
    return lines.join("\n");
  };
  const base = `networks: {n: {attachable: true, driver_opts: {encrypted: ""}}}
volumes: {v: {driver: local}}`;
  t.match(
    await told(base, "networks: {n: {attachable: true}}\nvolumes: {v: }"),
    /This is lost: networks.n.driver_opts, volumes.v.driver$/,
  );
  t.equal(await told(base, base), "");
  t.equal(await told(base, "networks: {n: }", base), "");
  t.equal(await told(base, "networks: {n: {external: true}}"), "", "another network is meant");
});
