import { duration } from "../../src/model/text/durations.ts";
import type { FeedPort } from "../../src/state/feed/core/objects.ts";

export { bytes, plural, rounded } from "../../src/model/text/amounts.ts";

/** Formats of numbers, times and names. */

const ORDER = new Intl.Collator("en", { numeric: true });
/** The Swedish format of dates is that of ISO 8601. */
const DATE_TIME = new Intl.DateTimeFormat("sv-SE", { dateStyle: "short", timeStyle: "medium" });
const TIME = new Intl.DateTimeFormat("sv-SE", { timeStyle: "medium" });
const SHORT_ID = 12;

/** Sorts w2 before w10. */
export const byName = ORDER.compare;

export function shortId(id: string): string {
  return id.slice(0, SHORT_ID);
}

/** `2026-12-18 17:14:28`, in the time zone of the browser. */
export function dateTime(ms: number): string {
  return DATE_TIME.format(ms);
}

/** `3 min ago`. A time that a faster clock has given counts as now. */
export function ago(ms: number, nowMs: number): string {
  return `${duration(Math.max(0, nowMs - ms))} ago`;
}

export function time(ms: number): string {
  return TIME.format(ms);
}

/** An image without its digest. */
export function imageName(image: string): string {
  return image.split("@")[0] ?? image;
}

/** `8080 → 80/tcp` */
export function portText({ published, target, protocol, mode }: FeedPort): string {
  return `${published || "any"} → ${target}/${protocol}${mode === "host" ? " (host)" : ""}`;
}
