import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { join } from "node:path";
import { Duplex } from "node:stream";

/** Puts a distance between a laptop and its server. Both ends are sockets of this machine. */

/** Delays each direction by half of `roundTripMs`. `onSent` gets the bytes of the clients. */
async function relay(
  path: string,
  roundTripMs: number,
  open: () => Duplex,
  onSent: (bytes: Buffer) => void = () => undefined,
): Promise<Server> {
  const delay = (from: Duplex, to: Duplex): void => {
    from.on("data", bytes => setTimeout(() => to.write(bytes), roundTripMs / 2));
    from.on("end", () => setTimeout(() => to.end(), roundTripMs / 2));
    from.on("error", () => to.destroy());
  };
  rmSync(path, { force: true });
  const server = createServer({ allowHalfOpen: true }, client => {
    const far = open();
    client.on("data", onSent);
    delay(client, far);
    delay(far, client);
  });
  await once(server.listen(path), "listening");
  return server;
}

/** Long enough to tell a request that has waited for an answer from one that was sent beside another. */
const COUNTED_TRIP_MS = 200;

/** Counts the HTTP requests in a row that `work` sends to `socket` through the path that it gets. */
export async function roundTrips(
  socket: string,
  work: (path: string) => Promise<unknown>,
): Promise<number> {
  let [count, lastMs] = [0, Number.NEGATIVE_INFINITY];
  const onSent = (bytes: Buffer): void => {
    const isRequest = /^(GET|HEAD|POST|PUT|DELETE) /.test(bytes.toString("latin1", 0, 8));
    if (!isRequest || performance.now() - lastMs < COUNTED_TRIP_MS) return;
    [count, lastMs] = [count + 1, performance.now()];
  };
  const path = `${socket}.far`;
  const server = await relay(
    path,
    COUNTED_TRIP_MS,
    () => connect({ path: socket, allowHalfOpen: true }),
    onSent,
  );
  await work(path).finally(() => server.close());
  return count;
}

/**
 * Writes a program `ssh` into `dir`, for which every host is an sshd of this machine that listens on no port.
 * There, `docker` uses `engineSocket`.
 */
export function distantSsh(
  dir: string,
  engineSocket: string,
  roundTripMs: number,
): Promise<Server> {
  rmSync(dir, { recursive: true, force: true });
  for (const path of [dir, "/run/sshd"]) mkdirSync(path, { recursive: true });
  const [key, socket, config] = [join(dir, "key"), join(dir, "socket"), join(dir, "sshd")];
  execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", key]);
  const settings = [
    `HostKey ${key}`,
    `AuthorizedKeysFile ${key}.pub`,
    "StrictModes no",
    "PasswordAuthentication no",
  ];
  writeFileSync(config, [...settings, `SetEnv DOCKER_HOST=unix://${engineSocket}`, ""].join("\n"));
  const options = [
    `IdentityFile=${key}`,
    `UserKnownHostsFile=${dir}/known`,
    "StrictHostKeyChecking=no",
    "LogLevel=error",
    `ProxyCommand=socat - UNIX-CONNECT:${socket}`,
  ];
  const flags = options.map(option => `-o '${option}'`).join(" ");
  writeFileSync(join(dir, "ssh"), `#!/bin/sh\nexec /usr/bin/ssh -F none ${flags} "$@"\n`, {
    mode: 0o755,
  });
  return relay(socket, roundTripMs, () => {
    const sshd = spawn("/usr/sbin/sshd", ["-i", "-f", config], {
      stdio: ["pipe", "pipe", "ignore"],
    });
    // @ts-expect-error The types of Node.js lack this documented form.
    return Duplex.from({ readable: sshd.stdout, writable: sshd.stdin });
  });
}
