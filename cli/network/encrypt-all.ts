import type { DoctorFinding, DoctorReport } from "../../src/model/answers/data-path-status.ts";
import type { ApiClient } from "../client.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { doctorText } from "./doctor.ts";
import { settledReport } from "./settled.ts";

/** Encryption of all networks between the hosts. */

const INTERRUPTION =
  "Traffic between containers, to published ports and through the edge stops for a few seconds " +
  "while the hosts replace their tunnels. Open connections, such as uploads, may be reset. " +
  "No container restarts.\n";
const IF_BLOCKED =
  "If UDP ports 51820 and 51821 are closed between the hosts, the pause lasts about half a minute, and " +
  "the change is undone.\n";

export interface EncryptionFlags {
  readonly encryptAll?: boolean;
  readonly encryptAllOff?: boolean;
}

/** The value of `--encrypt-all`; null without the flag. */
export function chosenEncryption({ encryptAll, encryptAllOff }: EncryptionFlags): boolean | null {
  return encryptAllOff ? false : (encryptAll ?? null);
}

/** `swarmd update --encrypt-all`. */
export async function updateEncryption(
  context: CliContext,
  isOn: boolean,
  isSure: boolean,
): Promise<void> {
  const client = context.client();
  const { encryptsAll = false } = await client.own("GET /swarmd/v1/mesh");
  if (encryptsAll && isOn) return;
  if (encryptsAll !== isOn) {
    context.out(isOn ? INTERRUPTION + IF_BLOCKED : INTERRUPTION);
    if (!isSure) await confirm(context, "Continue?");
  }
  // In a cluster that is unencrypted already, this records that it is intended.
  if (!isOn) return setEncryption(client, { On: false });
  const problem = await tryEncryption(context, client);
  if (problem !== "") throw new CliError(`encryption does not work, and is off again:\n${problem}`);
}

/** Switches encryption on and tests it. If it does not work, switches it off again and returns why. */
async function tryEncryption(context: CliContext, client: ApiClient): Promise<string> {
  const keyOf = ({ what, from, to }: DoctorFinding): string => `${what} ${from} ${to}`;
  // A host that is down, for example, says nothing about WireGuard.
  const before = await settledReport(context, client, "Encryption is still off.", () => true);
  const known = new Set(before.findings.map(keyOf));
  const isNew = (finding: DoctorFinding): boolean =>
    finding.what === "wireguard" || !known.has(keyOf(finding));
  const passes = ({ findings }: DoctorReport): boolean => !findings.some(isNew);
  await setEncryption(client, { On: true });
  let works = false;
  try {
    const report = await settledReport(
      context,
      client,
      "Encryption is switched off again.",
      passes,
    );
    works = passes(report);
    return works
      ? ""
      : doctorText({ ...report, findings: report.findings.filter(isNew) }).trimEnd();
  } finally {
    if (!works) await setEncryption(client, { On: false, Undo: true });
  }
}

async function setEncryption(
  client: ApiClient,
  body: { readonly On: boolean; readonly Undo?: true },
): Promise<void> {
  await client.own("POST /swarmd/v1/mesh/encrypt-all", { body });
}
