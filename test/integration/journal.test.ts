import { join } from "node:path";
import t from "tap";
import { labUnavailable } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/**
 * Tests the last round of a copy with a journal. The checks see only their own processes, because one that
 * hides its files would rule out a journal. Their mounts end with them.
 */

t.setTimeout(NO_TIMEOUT);

t.test("journal-checks", { skip: labUnavailable() ?? false }, async t => {
  const namespaces = ["--mount-proc", "--pid", "--fork", "--kill-child"];
  const checks = join(import.meta.dirname, "../support/journal-checks.ts");
  await t.spawn("unshare", [...namespaces, process.execPath, checks], { timeout: NO_TIMEOUT });
});
