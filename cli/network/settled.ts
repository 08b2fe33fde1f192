import type { DoctorReport } from "../../src/model/answers/data-path-status.ts";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import { follow, Pending } from "../follow.ts";
import { reminding } from "../remind.ts";

/** Nodes reconnect and exchange their keys in this time. A handshake that collides is repeated after 5 s. */
const SETTLE_MS = 20_000;
/** A slow host needs longer to settle. Its tests take longer too, so their number gives it that time. */
const TESTS_MIN = 6;
const WAIT = { timeout: "10m", quiet: true, everyMs: 500 };

/** Tests the network until `isSettled`, or until the hosts have had their time. Returns the last report. */
export function settledReport(
  context: CliContext,
  client: ApiClient,
  afterwards: string,
  isSettled: (report: DoctorReport) => boolean,
): Promise<DoctorReport> {
  const untilMs = context.nowMs() + SETTLE_MS;
  let tests = 0;
  const last = follow(context, { ...WAIT, afterwards }, async () => {
    const report = await client.own("POST /swarmd/v1/network-doctor", {
      signal: context.interrupt,
    });
    tests += 1;
    const isOver = tests >= TESTS_MIN && context.nowMs() >= untilMs;
    return isOver || isSettled(report) ? report : new Pending("all hosts must reach each other");
  });
  return reminding(last, () => context.out("Still testing the network between the hosts\n"));
}
