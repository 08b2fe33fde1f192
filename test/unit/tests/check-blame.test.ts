import t from "tap";
import { checkBlame } from "../../chaos/project/core/check-blame.ts";
import { exactly } from "../../support/exactly.ts";

function findings(kind: string, blamed: string[], visits: object[] = []) {
  const span = { startMs: 0, endMs: 100_000 };
  const rounds = [{ ...span, fault: { kind }, faulty: { ...span, where: "m2" } }];
  const statuses = [{ atMs: 80_000, blamed, problems: [] }];
  return checkBlame({ rounds, visits, statuses } as never).map(({ text }) => text);
}

t.test("the sick host must be named, and no other", async t => {
  t.strictSame(findings("hung-disk", ["m2"]), []);
  t.match(findings("hung-disk", []), exactly([/status does not name it/]));
  t.match(findings("hung-disk", ["m2", "m3"]), exactly([/blames m3, which is healthy/]));
});

t.test("a hung proxy must be named only if visitors keep failing", async t => {
  const failed = Array.from({ length: 10 }, (_, i) => ({
    startMs: 1 + i * 10_000,
    error: "timeout",
  }));
  t.strictSame(findings("hung-proxy", [], failed.slice(0, 3)), []);
  t.match(findings("hung-proxy", [], failed), exactly([/status does not name it/]));
});
