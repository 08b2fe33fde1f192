import { randomBytes } from "node:crypto";
import { lookup } from "node:dns/promises";
import { connect, type Socket } from "node:net";
import { errnoOf, errorMessage } from "../../../base/errors.ts";
import { exchange } from "./exchange.ts";

const ADDRESSES_MAX = 16;

/** How the check resolves a name, and the ports that it connects to. */
export interface CheckTarget {
  addressesOf(name: string): Promise<readonly string[]>;
  readonly httpPort: number;
  readonly httpsPort: number;
}

const INTERNET: CheckTarget = {
  addressesOf: async name => (await lookup(name, { all: true })).map(({ address }) => address),
  httpPort: 80,
  httpsPort: 443,
};

/**
 * Requests a challenge from a host name, as the certificate authority will. Returns why the proxy does
 * not answer there, or null if it does. The authority may choose any address, prefers IPv6, and tries
 * another only if it cannot connect. So a wrong response at one address fails the check, but an
 * unreachable address does not, as long as another one answers.
 */
export async function checkReachable(
  name: string,
  thumbprint: string,
  signal: AbortSignal,
  place = INTERNET,
): Promise<string | null> {
  const addresses = (await place.addressesOf(name).catch(() => [])).slice(0, ADDRESSES_MAX);
  if (addresses.length === 0) {
    return "the name has no address: add a DNS record that points to the cluster's hosts";
  }
  const token = randomBytes(16).toString("base64url");
  const answers = await Promise.allSettled(
    addresses.map(address => askChallenge({ name, address, token }, place, signal)),
  );
  const wrong = answers.findIndex(
    answer => answer.status === "fulfilled" && answer.value !== `${token}.${thumbprint}`,
  );
  if (wrong >= 0) {
    return `the name points to ${addresses[wrong]}, where another program answers on port 80`;
  }
  const failures = answers.flatMap(answer => (answer.status === "rejected" ? [answer.reason] : []));
  if (failures.length < addresses.length) return null;
  return (
    `the name points to ${addresses.toSorted().join(" and ")}, where no host of this cluster ` +
    `answers on port 80: ${errorMessage(failures[0])}`
  );
}

/**
 * Fetches the challenge from one address, and follows a CDN's redirect to HTTPS. Like the authority, it
 * accepts any certificate there.
 */
async function askChallenge(
  { name, address, token }: Readonly<Record<"name" | "address" | "token", string>>,
  { httpPort, httpsPort }: CheckTarget,
  signal: AbortSignal,
): Promise<string> {
  const place = `${name}/.well-known/acme-challenge/${token}`;
  const options = { hostname: address, headers: { Host: name }, signal };
  const plain = { ...options, port: httpPort };
  const { text, headers } = await exchange(`http://${place}`, plain).catch((error: unknown) => {
    // Retries with a PROXY header. A host that expects one from the leader's address resets the connection.
    if (errnoOf(error) !== "ECONNRESET") throw error;
    const createConnection = (): Socket => {
      const socket = connect({ host: address, port: httpPort });
      socket.write("PROXY UNKNOWN\r\n");
      return socket;
    };
    return exchange(`http://${place}`, { ...plain, createConnection });
  });
  if (headers.location !== `https://${place}`) return text;
  const secure = { ...options, port: httpsPort, servername: name, rejectUnauthorized: false };
  return (await exchange(headers.location, secure)).text;
}
