import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import type { News } from "../../../src/notify/core/news.ts";
import type { Report } from "./core/history.ts";

/** Starts a webhook, which adds to `reports` what it knows after each message. Returns its URL. */
export async function startReceiver(
  addr: string,
  reports: Report[],
  say: (text: string) => void,
): Promise<string> {
  const open = new Set<string>();
  const hear = ({ begun, ended }: News): void => {
    for (const { key, text } of ended) {
      open.delete(key);
      say(`message: resolved: ${text}`);
    }
    for (const { key, text, detail } of begun) {
      open.add(key);
      say(`message: ${text}: ${detail}`);
    }
    reports.push({ atMs: Date.now(), problems: [...open] });
  };
  const server = createServer((request, response) => {
    void json(request)
      .then(
        news => hear(news as News),
        () => say("a message has broken off"),
      )
      .finally(() => response.end());
  });
  await once(server.listen(0, addr).unref(), "listening");
  return `http://${addr}:${(server.address() as AddressInfo).port}/`;
}
