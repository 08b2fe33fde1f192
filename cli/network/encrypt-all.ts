import type { DoctorFinding, DoctorReport } from "../../src/model/answers/data-path-status.ts";
import type { ApiClient } from "../client.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending } from "../follow.ts";
import { doctorText } from "./doctor.ts";

/** Encryption of all networks between the hosts. */

/** The hosts exchange their keys in this time. A handshake that collides is repeated after 5 s. */
const MESH_TIMEOUT_MS = 20_000;
const POLL_MS = 500;

const INTERRUPTION =
  "Connections between containers, to published ports and through the edge pause for a few seconds " +
  "while the hosts replace their tunnels. No container restarts.\n";
const IF_BLOCKED =
  "If UDP ports 51820 and 51821 are closed between the hosts, the pause lasts about half a minute, and " +
  "the change is undone.\n";

/** `swarmd update --encrypt-all`. */
export async function updateEncryption(
  context: CliContext,
  isOn: boolean,
  isSure: boolean,
): Promise<void> {
  const client = context.client();
  const { encryptsAll = false } = await client.own("GET /swarmd/v1/mesh");
  if (encryptsAll === isOn) return;
  context.out(isOn ? INTERRUPTION + IF_BLOCKED : INTERRUPTION);
  if (!isSure) await confirm(context, "Continue?");
  if (!isOn) return setEncryption(client, false);
  const problem = await tryEncryption(context, client);
  if (problem !== "") throw new CliError(`encryption does not work, and is off again:\n${problem}`);
}

/** Switches encryption on and tests it. If it does not work, switches it off again and returns why. */
export async function tryEncryption(context: CliContext, client: ApiClient): Promise<string> {
  const test = (): Promise<DoctorReport> => client.own("POST /swarmd/v1/network-doctor");
  const keyOf = ({ what, from, to }: DoctorFinding): string => `${what} ${from} ${to}`;
  // A host that is down, for example, says nothing about WireGuard.
  const known = new Set((await test()).findings.map(keyOf));
  await setEncryption(client, true);
  const untilMs = context.nowMs() + MESH_TIMEOUT_MS;
  let works = false;
  try {
    const wait = { afterwards: "Encryption is switched off again.", quiet: true, everyMs: POLL_MS };
    return await follow(context, wait, async () => {
      const report = await test();
      const findings = report.findings.filter(
        one => one.what === "wireguard" || !known.has(keyOf(one)),
      );
      works = findings.length === 0;
      if (!works && context.nowMs() < untilMs) return new Pending("the hosts must exchange keys");
      return works ? "" : doctorText({ ...report, findings }).trimEnd();
    });
  } finally {
    if (!works) await setEncryption(client, false);
  }
}

async function setEncryption(client: ApiClient, On: boolean): Promise<void> {
  await client.own("POST /swarmd/v1/mesh/encrypt-all", { body: { On } });
}
