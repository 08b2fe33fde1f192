import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import t from "tap";
import { finalStatus } from "../../../src/worker/docker/site-request.ts";
import { never } from "../../support/control-calls.ts";

const CHECK = {
  site: "a.test/w",
  host: "a.test",
  path: "/w/",
  port: 80,
  protocol: "http",
  otherPaths: ["/w/api"],
} as const;

for (const [location, status] of Object.entries({
  page: 500,
  "http://a.test/w/page?a=b": 500,
  "/w/apiary": 500,
  "/w/session": 200,
  "https://a.test/w/": 302,
  "deeper/": 302,
  "//b.test/w/page": 302,
  "https://a.test:8443/w/page": 302,
  "/w/api/page": 302,
  "/page": 302,
  "http://": 302,
})) {
  t.test(`a redirect to ${location} counts as ${status}`, async t => {
    const server = createServer(({ url = "", headers }, answer) => {
      if (url.endsWith("/")) answer.writeHead(302, { location, "set-cookie": "id=1; Secure" });
      else answer.writeHead(url === "/w/session" && headers.cookie === "id=1" ? 200 : 500);
      answer.end();
    }).listen(0, "127.0.0.1");
    t.teardown(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    t.equal(await finalStatus(async () => connect(port, "127.0.0.1"), CHECK, never), status);
  });
}
