import t from "tap";
import { AcmeClient } from "../../src/features/edge/acme/client.ts";
import { newKeyPairSync } from "../../src/pki/keys.ts";
import { realClock } from "../../src/system/real.ts";
import { must, plainEnv } from "../lab/run.ts";
import { never } from "../support/control-calls.ts";
import { labUnavailable } from "../support/e2e.ts";
import { readCsr, readJws } from "../support/edge/acme-rules.ts";
import { type SeenAcmeRequest, StrictAuthority } from "../support/edge/strict-authority.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** Compares swarmd's requests to an authority with those of lego, the client in Traefik. */

const HOST = "shop.example.com";
const EMAIL = "admin@shop.example";
const SECRET = Buffer.alloc(32, 7);
/** Their values differ between any two clients. */
const OWN_VALUES = /(\.nonce|\.url|head\.kid|\.x|\.y|\.host|\.content-length|\.user-agent)$/;

t.setTimeout(NO_TIMEOUT);

function* fieldsOf(path: string, value: unknown): Generator<string> {
  if (typeof value !== "object" || value === null) {
    yield OWN_VALUES.test(path) ? path : `${path}=${value}`;
    return;
  }
  yield path;
  for (const [key, inner] of Object.entries(value))
    yield* fieldsOf(`${path}.${key}`, opened(key, inner));
}

function opened(key: string, value: unknown): unknown {
  if (key === "csr") {
    const { key: publicKey, ...csr } = readCsr(value);
    return { ...csr, key: publicKey.asymmetricKeyDetails };
  }
  if (key !== "externalAccountBinding") return value;
  const { head, payload } = readJws(value);
  return { head, payload };
}

/** One line for each field of each request. */
function linesOf(requests: readonly SeenAcmeRequest[]): Set<string> {
  return new Set(
    requests.flatMap(({ method, path, headers, jws }) => [
      ...fieldsOf(`${method} headers`, headers),
      ...fieldsOf(`${method} ${path} `, jws && { head: jws.head, payload: jws.payload }),
    ]),
  );
}

t.test("each difference from lego is deliberate", { skip: labUnavailable() ?? false }, async t => {
  const authority = await StrictAuthority.start(t);
  authority.checkReads = 1;
  authority.bindings = new Map([["id", SECRET]]);
  const key = SECRET.toString("base64url");
  const lego = [
    ["lego", "--server", authority.directory, "--path", t.testdir(), "--accept-tos"],
    ["--email", EMAIL, "--domains", HOST, "--http", "--http.port", "127.0.0.1:0"],
    ["--eab", "--kid", "id", "--hmac", key, "run"],
  ];
  await must("lego", lego.flat(), { env: plainEnv() });
  const theirs = linesOf(authority.requests.splice(0));

  authority.bindings.set("id", SECRET);
  const { keyPem } = newKeyPairSync();
  const options = { authority: authority.directory, rootPem: "", keyPem, account: "" };
  const client = new AcmeClient(options, { clock: realClock });
  await client.register(EMAIL, never, { id: "id", key });
  const url = await client.order(HOST, "", never);
  await client.finish(url, { name: HOST, keyPem: newKeyPairSync().keyPem }, never);
  const ours = linesOf(authority.requests);

  const only = (some: Set<string>, others: Set<string>) =>
    [...some].filter(line => !others.has(line)).sort();
  t.strictSame(only(ours, theirs), [
    // Requests are rare, so no connection is kept.
    "GET headers.connection=close",
    "HEAD headers.connection=close",
    // As with certbot. A common name could not hold a name above 64 bytes.
    "POST /finalize .payload.csr.commonName=",
    "POST headers.connection=close",
  ]);
  t.strictSame(only(theirs, ours), [
    // Go adds this header to every request.
    "GET headers.accept-encoding=gzip",
    `POST /finalize .payload.csr.commonName=${HOST}`,
    "POST headers.accept-encoding=gzip",
  ]);
});
