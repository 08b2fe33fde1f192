import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { MS_PER_S } from "../../src/base/units.ts";
import { Lab } from "../lab/lab.ts";
import { buildSwarmd } from "../support/build.ts";
import { httpGet, must, runningOf } from "../support/e2e.ts";
import { eventually } from "../support/eventually.ts";
import { type Load, requestsDuring } from "../support/load.ts";
import { loadNow } from "./cluster/machine.ts";

const LAB_DIR = join(tmpdir(), "swarmd-pool-bench");

const HELP = `usage: npm run bench -- pool [--lab DIR]

Two hosts on this machine, as root. While clients send requests, a service grows from 2 to 8 replicas by
its load, is rebalanced onto the second host, and goes back to 2. It takes about eight minutes.
  --lab DIR   directory of the lab it makes and removes (${LAB_DIR})
`;

const PORT = 8080;
const WAIT = { timeoutMs: 600_000, everyMs: 1_000 };
/** A cheap page, and one that keeps a processor busy for some milliseconds. */
const SERVER = `echo ok >/www/cheap
cat >/www/cgi-bin/hard <<'END'
#!/bin/sh
i=0; while [ $i -lt 5000 ]; do i=$((i+1)); done
printf 'Content-Type: text/plain\\r\\n\\r\\nok\\n'
END
chmod +x /www/cgi-bin/hard; exec web`;

export async function benchPool(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const lab = Lab.open(values.lab);
  await lab.down();
  try {
    await lab.up({ managers: 1, workers: 1, swarmdBin: await buildSwarmd() });
    const loads = await growAndShrink(lab);
    const errors = loads.flatMap(load => load.errors);
    const count = (of: (load: Load) => number): number =>
      loads.reduce((sum, load) => sum + of(load), 0);
    console.log(
      `${count(load => load.answers.length)} answered, ${count(load => load.failed)} failed; ${loadNow()}`,
    );
    for (const error of errors) console.log(error);
    return errors.length === 0 ? 0 : 1;
  } finally {
    await lab.down();
  }
}

async function growAndShrink(lab: Lab): Promise<readonly Load[]> {
  const m1 = lab.host("m1");
  const url = (path: string): string => `http://${m1.addr}:${PORT}/${path}`;
  const timed = async (what: string, work: () => Promise<unknown>): Promise<void> => {
    const startMs = performance.now();
    await work();
    console.log(`${what}: ${((performance.now() - startMs) / MS_PER_S).toFixed(0)} s`);
  };
  const reach = (count: number): Promise<void> =>
    timed(`${count} replicas`, () => {
      const isThere = async (): Promise<boolean> => (await runningOf(m1, "web")).length === count;
      return eventually(isThere, { what: `${count} replicas`, ...WAIT });
    });
  await must(m1, "node", "update", "--availability", "pause", "w1");
  await must(
    m1,
    ...["service", "create", "--name", "web", "--replicas", "2", "-p", `${PORT}:80`],
    ...[
      "--reserve-cpu",
      "0.04",
      "--label",
      "swarmd.scale=2..8",
      "--label",
      "swarmd.ready=tcp://:80",
    ],
    ...["--entrypoint", "sh", "swarmd/web:1", "-c", SERVER],
  );
  const answers = async (): Promise<boolean> => (await httpGet(lab, url("cheap"))).code === 0;
  await eventually(answers, { what: "the published port", ...WAIT });
  const hard = await requestsDuring(lab, [url("cgi-bin/hard")], async () => {
    await reach(8);
    await must(m1, "node", "update", "--availability", "active", "w1");
    await timed("rebalanced", async () =>
      console.log(await must(m1, "service", "rebalance", "--yes")),
    );
  });
  return [hard, await requestsDuring(lab, [url("cheap")], () => reach(2))];
}
