import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text as readText } from "node:stream/consumers";
import t from "tap";
import {
  requestFor,
  type WebhookRequest,
} from "../../../../src/features/status/notify/core/messages.ts";
import { callWebhook, deliver } from "../../../../src/features/status/notify/webhook.ts";
import type { Problem } from "../../../../src/model/answers/problem.ts";
import type { MessageFormat } from "../../../../src/model/state/receiver-rows.ts";
import { realClock } from "../../../../src/system/real.ts";

const MARKUP = "<!channel> @everyone ``` [a](http://b) *x* &\r\nProblem: app@sha256";

function request(
  format: MessageFormat,
  detail: string,
  count = 1,
  url = "http://hook/x?a=1",
): WebhookRequest {
  const names = {
    key: "k",
    text: "web keeps failing",
    command: "swarmd logs web",
    link: "",
    owner: "web",
  };
  const problem: Problem = { ...names, kind: "crash-loop", level: "urgent", detail };
  return requestFor(format, url, {
    from: "m1",
    atMs: 0,
    begun: Array(count).fill(problem),
    ended: [],
  });
}

t.test("an error cannot become markup, a mention or a line of its own", async t => {
  t.strictSame(JSON.parse(request("slack", MARKUP).body), {
    text:
      "swarmd on m1\n\nProblem: web keeps failing\n" +
      "&lt;!channel&gt; @\u200beveryone ``` [a](http://b) *x* &amp; Problem: app@sha256\n" +
      "Next: swarmd logs web",
    mrkdwn: false,
    unfurl_links: false,
    unfurl_media: false,
  });
  const discord = request("discord", MARKUP);
  const { content, ...settings } = JSON.parse(discord.body) as { readonly content: string };
  t.match(content, /^```\n[^`]+\n```$/);
  t.strictSame(settings, { allowed_mentions: { parse: [] }, flags: 4 });
  t.equal(discord.url, "http://hook/x?a=1&wait=true");
  t.strictSame(request("ntfy", MARKUP).headers, request("ntfy", "").headers);
});

t.test("messages keep the limits of their services", async t => {
  for (const detail of ["", "語".repeat(9_000), `x${"😀".repeat(9_000)}`]) {
    const { content } = JSON.parse(request("discord", detail, 200).body) as {
      readonly content: string;
    };
    t.ok(content.length <= 2_000);
    t.match(content, /\n\d+ more\. See: swarmd status\n/);
    t.notMatch(content, /\p{Cs}/u, "no character is cut in half");
    t.ok(Buffer.byteLength(request("ntfy", detail, 200).body) <= 4_096);
  }
  t.equal((JSON.parse(request("json", "", 200).body) as { begun: [] }).begun.length, 200);
});

t.test("a request to a real server", async t => {
  const seen: unknown[] = [];
  const server = createServer(async (incoming, response) => {
    const { authorization, "content-length": length } = incoming.headers;
    seen.push({ authorization, length, body: await readText(incoming) });
    const status = Number(incoming.url?.slice(1));
    response.writeHead(status, { "Retry-After": "2.5", Location: "/204" }).end(incoming.url);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const sent = (status: number) =>
    request("ntfy", "é", 1, `http://:tk@127.0.0.1:${port}/${status}`);
  const send = (status: number) =>
    deliver(sent(status), { call: callWebhook, clock: realClock }, new AbortController().signal);
  t.equal(await send(204), null);
  const { body } = sent(204);
  t.strictSame(seen, [
    { authorization: `Basic ${btoa(":tk")}`, length: `${Buffer.byteLength(body)}`, body },
  ]);
  t.strictSame(await send(429), { message: "HTTP status 429", retryAfterMs: 2_500 });
  t.match(await send(302), { message: "HTTP status 302" }, "a redirect is not followed");
  await once(server.close(), "close");
  t.match(await send(204), { message: /^connect ECONNREFUSED [\d.:]+$/ });
});
