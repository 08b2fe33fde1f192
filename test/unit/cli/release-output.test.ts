import { PassThrough } from "node:stream";
import { buffer } from "node:stream/consumers";
import t from "tap";
import type { CliContext } from "../../../cli/context.ts";
import { withHeartbeat } from "../../../cli/format/heartbeat.ts";
import { Progress } from "../../../cli/format/progress.ts";
import { SendMeter } from "../../../cli/format/send-meter.ts";
import type { Finding, ReasonCode } from "../../../cli/outcome/core/operation.ts";
import { progressLine } from "../../../cli/outcome/wait.ts";
import { ReleaseProgress } from "../../../cli/releases/release-progress.ts";
import { NOT_RUN } from "../../../src/model/answers/verdict.ts";
import { runProgram } from "../../support/cli-rig.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

/** What `compose up` shows while it works, at a terminal and in a log. */

async function outputOf(
  stdoutIsTty: boolean,
  work: (context: CliContext) => Promise<void>,
): Promise<string> {
  const { out, err, error } = await runProgram("/unused", [], (program, context) => {
    program.action(() => work({ ...context, stdoutIsTty }));
  });
  if (error !== null) throw error;
  return `${out}${err}`.replaceAll("\x1b[2K", "").replaceAll("\x1b[1A", "^");
}

function finding(name: string, code: ReasonCode): Finding {
  const state = code === "working" ? "succeeded" : "waiting";
  return { service: `shop_${name}`, state, code, text: code };
}

t.test("only changing services are shown, and a log gets only blockers and results", async t => {
  const release = async (context: CliContext): Promise<void> => {
    const progress = new Progress(context, false);
    const shown = new ReleaseProgress("shop", context.stdoutIsTty);
    for (const code of ["unplaced", "starting", "working"] as const) {
      const services = [finding("db", "working"), finding("web", code)];
      shown.show(progress, { state: "waiting", code: "deploying", services, sites: [] }, []);
    }
  };
  t.equal(await outputOf(false, release), "web: unplaced\nweb: working, ready\n");
  t.equal(await outputOf(true, release), "web: unplaced\n^web: starting\n^web: working, ready\n");
});

t.test("the bar ends with the real bytes", async t => {
  const send = async (context: CliContext): Promise<void> => {
    await buffer(new SendMeter(context, false).count(new PassThrough().end("abc"), 900));
  };
  t.match(
    await outputOf(true, send),
    /^Sending \[ +\] 0 B of 900 B\n\^Sending \[=+\] 3 B of 3 B\n$/,
  );
  t.equal(await outputOf(false, send), "");
});

t.test("a log is never silent for 10 s, unless the user is asked", async t => {
  const clock = new VirtualClock();
  const output = await outputOf(false, given =>
    withHeartbeat(given, clock, async context => {
      context.waitsFor?.("the build");
      clock.advance(8_500);
      context.warn("a step");
      clock.advance(10_000);
      new Progress(context, false).remind("the backup");
      clock.advance(20_000);
      context.waitsFor?.(null);
      clock.advance(60_000);
    }),
  );
  const waits = ["the build (18 s)", "the backup (28 s)", "the backup (37 s)"];
  t.equal(output, `a step\n${waits.map(one => `Still waiting: ${one}\n`).join("")}`);
});

t.test("a job that does not run is not called ready", async t => {
  const job = { service: "shop_migrate", state: "succeeded", code: "working" } as const;
  t.equal(progressLine("shop", { ...job, text: NOT_RUN }), "migrate: does not run");
  t.equal(progressLine("shop", { ...job, text: "completed" }), "migrate: completed, ready");
});
