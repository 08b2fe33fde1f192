import { Duplex } from "node:stream";
import { connect, createServer } from "node:tls";
import { unitOfRole } from "../pki/core/names.ts";
import { TLS_BASE } from "../rpc/listener.ts";
import type { Credentials } from "../rpc/ports.ts";

/** Uses security level 2, the default of Node.js. It refuses short keys, for example. */
const CIPHERS = `${TLS_BASE.ciphers}:@SECLEVEL=2`;

/**
 * Tries a TLS handshake between a manager and a node inside this process. Rejects with OpenSSL's
 * error if one refuses the other.
 */
export async function shakeHands(manager: Credentials, node: Credentials): Promise<void> {
  const [near, far] = pipe();
  const server = createServer({
    ...tlsOf(manager),
    requestCert: true,
    // Checked below instead, because Node.js would only report a closed connection.
    rejectUnauthorized: false,
  });
  try {
    await new Promise<void>((resolve, reject) => {
      // Both sides must accept the other.
      let accepted = 0;
      const accept = (): void => {
        accepted += 1;
        if (accepted === 2) resolve();
      };
      server.on("secureConnection", ({ authorized, authorizationError }) => {
        if (authorized) accept();
        else reject(new Error(`the node's certificate is refused (${authorizationError})`));
      });
      server.on("tlsClientError", reject);
      server.emit("connection", far);
      const client = connect({ ...tlsOf(node), socket: near, servername: unitOfRole("manager") });
      client.on("secureConnect", accept);
      client.on("error", reject);
    });
  } finally {
    near.destroy();
    far.destroy();
  }
}

function tlsOf({ certPem, keyPem, caPem }: Credentials): object {
  return { ...TLS_BASE, ciphers: CIPHERS, cert: certPem, key: keyPem, ca: caPem };
}

/** Two streams, each of which reads what is written to the other. */
function pipe(): readonly [Duplex, Duplex] {
  const near: Duplex = endOf(() => far);
  const far: Duplex = endOf(() => near);
  return [near, far];
}

function endOf(other: () => Duplex): Duplex {
  return new Duplex({
    read: () => undefined,
    write: (chunk, _encoding, done) => {
      other().push(chunk);
      done();
    },
    final: done => {
      other().push(null);
      done();
    },
  });
}
