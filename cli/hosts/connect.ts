import { sleep } from "../../src/base/clock.ts";
import { realClock } from "../../src/system/real.ts";
import { CliError } from "../errors.ts";
import type { SshHost } from "../ssh/address.ts";
import { SshConnection, SshError } from "../ssh/connection.ts";
import { WHO } from "./facts-script.ts";

/** sshd drops connections at random while ten others are not yet authenticated (MaxStartups). */
const DROPPED = /kex_exchange_identification|Connection (closed|reset) by/;
const TRIES = 6;
const PAUSE_MS = 500;

/** ssh refuses these without a terminal, and may succeed when it can ask. */
const MAY_ASK = /Permission denied|Host key verification failed|passphrase|Too many authentication/;

export type Connected =
  | { readonly connection: SshConnection }
  /** `mayAsk`: another try could succeed, in which ssh asks for a password. */
  | { readonly cause: string; readonly mayAsk: boolean };

/** Connects without asking anything, so that several hosts can do it at once. */
export async function connectQuietly(host: SshHost): Promise<Connected> {
  const options = { asks: false, acceptsNewKeys: true };
  for (let left = TRIES; ; left -= 1) {
    try {
      return { connection: await SshConnection.open(host, options) };
    } catch (error) {
      if (!(error instanceof SshError)) throw error;
      const { message } = error;
      if (left <= 1 || !DROPPED.test(message)) {
        return { cause: message, mayAsk: MAY_ASK.test(message) && !/CHANGED/.test(message) };
      }
    }
    await sleep(realClock, PAUSE_MS * (TRIES - left + 1));
  }
}

/** Connects to one host, and lets ssh ask for passwords at the terminal. */
export async function connectAsking(host: SshHost): Promise<Connected> {
  const options = { asks: true, acceptsNewKeys: true };
  try {
    return { connection: await SshConnection.open(host, options) };
  } catch (error) {
    if (!(error instanceof SshError)) throw error;
    return { cause: error.message, mayAsk: false };
  }
}

/**
 * Makes sure that commands run as root. `askPassword` returns the user's password for sudo, or null if
 * nobody can be asked.
 */
export async function becomeRoot(
  connection: SshConnection,
  askPassword: () => Promise<string | null>,
): Promise<void> {
  const { code, stdout, stderr } = await connection.run(WHO);
  const answer = stdout.trim();
  if (answer === "root") return;
  if (answer === "sudo") return connection.useSudo();
  if (code !== 0) throw new CliError(`no shell starts there: ${(stderr || stdout).trim()}`);
  if (answer !== "password") throw new CliError("the user is not root there, and sudo is missing");
  const password = await askPassword();
  if (password === null) {
    throw new CliError(
      "sudo needs a password there: run this in a terminal, or allow sudo without a password",
    );
  }
  if (await connection.useSudoPassword(password)) return;
  throw new CliError("sudo does not accept the password there");
}
