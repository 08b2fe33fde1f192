import t from "tap";
import { must } from "../lab/run.ts";
import { labUnavailable } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { testSealRules } from "../support/seal-rules.ts";
import { testWaitingRules } from "../support/waiting-rules.ts";

t.setTimeout(NO_TIMEOUT);

t.test(
  "connections wait in this machine's kernel",
  { skip: labUnavailable() ?? false, timeout: NO_TIMEOUT },
  t => testWaitingRules(t, line => must("rules", ["sh", "-c", line], { timeoutMs: 300_000 })),
);

t.test("a fork is sealed in this machine's kernel", { skip: labUnavailable() ?? false }, t =>
  testSealRules(t, line => must("rules", ["sh", "-c", line])),
);
