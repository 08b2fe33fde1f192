import { shortened } from "../../../../base/text.ts";
import type { MessageFormat } from "../../../../model/state/receiver-rows.ts";
import type { ProblemChanges } from "./problem-changes.ts";

/** Builds the HTTP request of a notification, in the format of Slack, Discord, ntfy or plain JSON. */

export interface Message extends ProblemChanges {
  /** The host name of the manager that sends it, which also tells clusters apart. */
  readonly from: string;
  readonly atMs: number;
  readonly isTest?: true;
}

export interface WebhookRequest {
  readonly method: "GET" | "POST";
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/**
 * Discord accepts 2,000 characters, and Slack's clients show 3,000. ntfy makes an attachment of more
 * than 4,096 bytes, and a character takes up to three.
 */
const TEXT_CHARS_MAX = 1_200;
const LINE_CHARS_MAX = 300;
/** Discord's message flag SUPPRESS_EMBEDS. */
const NO_PREVIEWS = 4;

/** Makes one short line without control characters, and defuses @mentions. */
function plain(text: string): string {
  const line = text
    .replace(/(?<!\w)@/g, "@\u200b")
    .replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_C}]+/gu, " ");
  return shortened(line, LINE_CHARS_MAX).replace(/\p{Cs}/gu, "");
}

function textOf({ from, begun, ended, isTest }: Message): string {
  const paragraphs = [
    ...(isTest ? [["This is a test. Problems of the cluster will appear here."]] : []),
    ...begun.map(({ text, detail, command }) => [`Problem: ${text}`, detail, `Next: ${command}`]),
    ...ended.map(({ text }) => [`Resolved: ${text}`]),
  ].map(lines => lines.filter(line => line !== "").map(plain));
  let text = plain(`swarmd on ${shortened(from, 64)}`);
  for (const [i, lines] of paragraphs.entries()) {
    const longer = `${text}\n\n${lines.join("\n")}`;
    if (longer.length > TEXT_CHARS_MAX) {
      return `${text}\n\n${paragraphs.length - i} more. See: swarmd status`;
    }
    text = longer;
  }
  return text;
}

function json(url: string, value: object): WebhookRequest {
  const headers = { "Content-Type": "application/json" };
  return { method: "POST", url, headers, body: JSON.stringify(value) };
}

const FORMATS: Readonly<Record<MessageFormat, (url: string, message: Message) => WebhookRequest>> =
  {
    slack: (url, message) => {
      // Slack reads mentions and links in angle brackets even without `mrkdwn`.
      const escaped = textOf(message).replaceAll("&", "&amp;").replaceAll("<", "&lt;");
      const text = escaped.replaceAll(">", "&gt;");
      return json(url, { text, mrkdwn: false, unfurl_links: false, unfurl_media: false });
    },
    discord: (url, message) => {
      // Markdown cannot be turned off, but it has no effect in a code block.
      const content = `\`\`\`\n${textOf(message).replaceAll("`", "'")}\n\`\`\``;
      // Without `wait`, Discord also reports success for a message that it drops.
      const confirmed = new URL(url);
      confirmed.searchParams.set("wait", "true");
      return json(confirmed.href, { content, allowed_mentions: { parse: [] }, flags: NO_PREVIEWS });
    },
    ntfy: (url, message) => {
      const isUrgent = message.begun.some(({ level }) => level === "urgent");
      const headers = {
        "Content-Type": "text/plain; charset=utf-8",
        Priority: isUrgent ? "high" : "default",
        Tags: message.begun.length > 0 ? "warning" : "white_check_mark",
      };
      return { method: "POST", url, headers, body: textOf(message) };
    },
    json: (url, message) =>
      json(url, {
        from: message.from,
        atMs: message.atMs,
        text: textOf(message),
        begun: message.begun.map(({ link, cause, ...problem }) => problem),
        ended: message.ended.map(({ grade, ...problem }) => problem),
      }),
  };

export function requestFor(format: MessageFormat, url: string, message: Message): WebhookRequest {
  return FORMATS[format](url, message);
}
