import { BIG_NS_PER_S, MS_PER_S } from "../../base/units.ts";

/** Returns a function that writes times with nine decimals, as in Docker's logs. */
export function logTimeWriter(): (timestampNs: bigint) => string {
  // Most lines have the same second as the one before, and a Date is slow.
  let second = -1n;
  let secondText = "";
  return timestampNs => {
    if (timestampNs / BIG_NS_PER_S !== second) {
      second = timestampNs / BIG_NS_PER_S;
      secondText = new Date(Number(second) * MS_PER_S).toISOString().replace(/\d+Z$/, "");
    }
    return `${secondText}${String(Number(timestampNs % BIG_NS_PER_S)).padStart(9, "0")}Z`;
  };
}
