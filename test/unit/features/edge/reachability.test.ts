import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo } from "node:net";
import t, { type Test } from "tap";
import { checkReachable } from "../../../../src/features/edge/acme/reachability.ts";
import { newAccessRoot, signServer } from "../../../../src/pki/access.ts";
import { never } from "../../../support/control-calls.ts";
import { testRng } from "../../../support/test-ca.ts";

const HOST = "shop.example.com";
const [EDGE, OTHER, SILENT] = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];

const edge: RequestListener = ({ url = "", headers }, response) =>
  response.end(headers.host === HOST ? `${url.split("/").at(-1)}.thumb` : "wrong host");

async function listen(t: Test, server: Server, address: string, port = 0): Promise<number> {
  await once(server.listen(port, address), "listening");
  t.teardown(() => server.close());
  return (server.address() as AddressInfo).port;
}

t.test("every address of the name is asked", async t => {
  const httpPort = await listen(t, createServer(edge), EDGE);
  await listen(
    t,
    createServer((_, response) => response.end("parked")),
    OTHER,
    httpPort,
  );
  const selfCheck = (...addresses: string[]) =>
    checkReachable(HOST, "thumb", never, {
      addressesOf: async () => addresses,
      httpPort,
      httpsPort: 0,
    });
  t.equal(await selfCheck(EDGE), null);
  t.equal(await selfCheck(SILENT, EDGE), null, "the authority tries another address");
  t.match(await selfCheck(EDGE, OTHER), `points to ${OTHER}, where another program answers`);
  t.match(await selfCheck(SILENT), `points to ${SILENT}, where no host of this cluster answers`);
  t.match(await selfCheck(), "the name has no address");
});

t.test("only a redirect to the same name with HTTPS is followed", async t => {
  const nowMs = Date.now();
  const root = await newAccessRoot({ nowMs, rng: testRng });
  const own = signServer({ names: ["cdn"], nowMs, expiresAtMs: nowMs + 60_000 }, root, testRng);
  const httpsPort = await listen(
    t,
    createSecureServer({ cert: own.certPem, key: own.keyPem }, edge),
    EDGE,
  );
  let target = HOST;
  const redirect: RequestListener = ({ url }, response) =>
    response.writeHead(301, { Location: `https://${target}${url}` }).end();
  const httpPort = await listen(t, createServer(redirect), EDGE);
  const place = { addressesOf: async () => [EDGE], httpPort, httpsPort };
  t.equal(await checkReachable(HOST, "thumb", never, place), null);
  target = "other.example.com";
  t.match(await checkReachable(HOST, "thumb", never, place), "another program answers");
});
