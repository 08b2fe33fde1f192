import { CliError, EXIT_USAGE } from "../errors.ts";
import { DEFAULT_SOCKET } from "../remedies.ts";

/** A daemon's socket on another machine. */
export interface SshHost {
  /** Empty: ssh's configuration has the user. */
  readonly user: string;
  readonly host: string;
  readonly port: string;
  readonly socket: string;
  /** A jump host that ssh's configuration does not have. */
  readonly jump?: string;
}

const SSH_URL =
  /^ssh:\/\/(?:([^@/\s]+)@)?([^-:@/?\s][^:@/?\s]*)(?::(\d{1,5}))?(\/[^?\s]*)?(?:\?via=([^-\s]\S*))?$/;

/** `ssh://[USER@]HOST[:PORT][/PATH/TO/SOCKET][?via=JUMP]`. */
export function parseSshHost(text: string): SshHost {
  const match = SSH_URL.exec(text);
  if (match === null) {
    const form = "ssh://[USER@]HOST[:PORT][/PATH/TO/SOCKET]";
    throw new CliError(`invalid host '${text}': use ${form}`, EXIT_USAGE);
  }
  const [, user = "", host = "", port = "", path = "", jump] = match;
  const socket = path.length > 1 ? path : DEFAULT_SOCKET;
  return { user, host, port, socket, ...(jump !== undefined && { jump }) };
}

/** The inverse of `parseSshHost`. `docker` understands the result unless it has a jump host. */
export function sshUrl({ user, host, port, socket, jump }: SshHost): string {
  const via = jump === undefined ? "" : `?via=${jump}`;
  return `ssh://${user && `${user}@`}${host}${port && `:${port}`}${socket}${via}`;
}

/** The last words of a command of ssh that name the host. */
export function destination({ user, host, port, jump }: SshHost): string[] {
  return [
    ...(jump === undefined ? [] : ["-J", jump]),
    ...(user === "" ? [] : ["-l", user]),
    ...(port === "" ? [] : ["-p", port]),
    ...["--", host],
  ];
}
