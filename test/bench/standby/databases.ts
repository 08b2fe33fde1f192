import type { Lab, LabHost } from "../../lab/lab.ts";
import { untilRunning } from "../../support/e2e.ts";
import { eventually } from "../../support/eventually.ts";
import { NumberedWriter } from "../../support/standbys.ts";
import { quantile } from "../cluster/samples.ts";

export const LONG = { timeoutMs: 7_200_000 };
const CLIENT = "env PGPASSWORD=x PGCONNECT_TIMEOUT=2 psql -U postgres -At";

/** On m2 or m3, so that m1 can run the clients. */
export async function createDatabase(
  lab: Lab,
  name: string,
  data: string,
  ...flags: string[]
): Promise<void> {
  await lab
    .host("m1")
    .swarmd(
      [
        ...["service", "create", "--name", name, "--no-resolve-image", ...flags],
        ...["--label", `swarmd.data=${data}`, "--constraint", "node.hostname!=m1"],
        ...["--mount", `source=${name},target=/var/lib/postgresql/data`, "--restart-delay", "0s"],
        ...["--env", "POSTGRES_PASSWORD=x", "--env", "PGUSER=postgres", "postgres"],
      ],
      LONG,
    );
  const isReady = () => inDatabase(lab, name, "pg_isready", "-h", "127.0.0.1");
  await eventually(isReady, { what: `${name} is ready`, ...LONG, everyMs: 500 });
}

export async function inDatabase(lab: Lab, name: string, ...command: string[]): Promise<string> {
  await untilRunning(lab.host("m1"), name, 1);
  return lab.host("m1").swarmd(["exec", `${name}.1`, ...command], LONG);
}

export function writerOn(host: LabHost): Promise<NumberedWriter> {
  const sql = "CREATE TABLE IF NOT EXISTS r (n int); INSERT INTO r VALUES ($n)";
  return NumberedWriter.start(host, {
    image: "postgres",
    write: `timeout 3 ${CLIENT} -h ${host.addr} -c "${sql}"`,
  });
}

export function summary(values: readonly number[], digits: number): string {
  const [least, median, most] = [0, 0.5, 1].map(share => quantile(values, share).toFixed(digits));
  return `median ${median} (${least} to ${most})`;
}
