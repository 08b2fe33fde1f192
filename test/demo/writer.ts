import http from "node:http";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { Backend, ClientOrder, ClientReport, StoreReport } from "./wire.ts";

/**
 * A client outside the cluster that writes to etcd, one key after the other and each until a member
 * acknowledges it. Ends with its standard input.
 */

const EVERY_MS = 25;
const REPORT_EVERY_MS = 200;
const ANSWER_TIMEOUT_MS = 500;
const READ_TIMEOUT_MS = 10_000;
const PREFIX = "write-";
/** etcd reads all keys from one to another; "." is the character after "-". */
const BEHIND_PREFIX = "write.";

let backends: readonly Backend[] = [];
let turn = 0;
let acknowledged = 0;
let isWriting = false;
let lastMs = 0;
let pauseMs = 0;
let answered = 0;
let retried = 0;
let missing: number | null = null;

const encode = (text: string): string => Buffer.from(text).toString("base64");
const decode = (text: string): string => Buffer.from(text, "base64").toString();

/** One call of etcd's API by HTTP and JSON. */
function call<T>(backend: Backend, path: string, body: object, timeoutMs: number): Promise<T> {
  return new Promise((resolve, reject) => {
    const options = { host: backend.addr, port: backend.port, path, method: "POST", agent: false };
    const request = http.request(options, response => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (part: string) => {
        text += part;
      });
      response.on("error", reject);
      response.on("end", () => {
        if (response.statusCode === 200) resolve(JSON.parse(text) as T);
        else reject(new Error(text));
      });
    });
    // The whole call, also while a member holds it back.
    const timer = setTimeout(() => request.destroy(new Error("no answer")), timeoutMs);
    request.on("close", () => clearTimeout(timer));
    request.on("error", reject);
    request.end(JSON.stringify(body));
  });
}

function next(): Backend | undefined {
  turn += 1;
  return backends[turn % Math.max(1, backends.length)];
}

async function write(): Promise<void> {
  const backend = next();
  if (isWriting || backend === undefined) return;
  isWriting = true;
  const number = acknowledged + 1;
  const body = { key: encode(`${PREFIX}${number}`), value: encode(`${number}`) };
  let tries = 1;
  for (let member = backend; ; member = next() ?? member, tries += 1) {
    const isDone = await call(member, "/v3/kv/put", body, ANSWER_TIMEOUT_MS).then(
      () => true,
      () => false, // The next member is asked.
    );
    if (isDone) break;
    await sleep(EVERY_MS);
  }
  const nowMs = performance.now();
  if (lastMs > 0) pauseMs = Math.max(pauseMs, nowMs - lastMs);
  lastMs = nowMs;
  acknowledged = number;
  answered += 1;
  retried += tries > 1 ? 1 : 0;
  isWriting = false;
}

interface Range {
  readonly kvs?: readonly { readonly key: string; readonly value: string }[];
}

/** Reads everything from a member, and counts the acknowledged writes that are not there. */
async function check(): Promise<void> {
  const count = acknowledged;
  const range = { key: encode(PREFIX), range_end: encode(BEHIND_PREFIX) };
  for (;;) {
    const member = next();
    if (member === undefined) return;
    const found = await call<Range>(member, "/v3/kv/range", range, READ_TIMEOUT_MS).catch(
      () => null, // The next member is asked.
    );
    if (found === null) continue;
    const values = new Map((found.kvs ?? []).map(({ key, value }) => [decode(key), decode(value)]));
    let lost = 0;
    for (let number = 1; number <= count; number += 1) {
      if (values.get(`${PREFIX}${number}`) !== `${number}`) lost += 1;
    }
    missing = lost;
    return;
  }
}

interface Status {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
}

async function groupStatus(): Promise<Pick<StoreReport, "members" | "leader">> {
  const members: string[] = [];
  let leader = "";
  await Promise.all(
    backends.map(async backend => {
      const status = await call<Status>(
        backend,
        "/v3/maintenance/status",
        {},
        ANSWER_TIMEOUT_MS,
      ).catch(() => null); // It does not count as a member now.
      if (status === null || (status.leader ?? "0") === "0") return;
      members.push(backend.id);
      if (status.leader === status.header.member_id) leader = backend.id;
    }),
  );
  return { members, leader };
}

async function tell(): Promise<void> {
  const { members, leader } = await groupStatus();
  // A pause that goes on counts, too.
  const openMs = lastMs > 0 ? performance.now() - lastMs : 0;
  const store: StoreReport = { members, leader, missing, pauseMs: Math.max(pauseMs, openMs) };
  const report: ClientReport = {
    answered,
    retried,
    failed: 0,
    byVersion: {},
    failedTries: [],
    store,
  };
  [answered, retried, pauseMs] = [0, 0, 0];
  process.stdout.write(`${JSON.stringify(report)}\n`);
  setTimeout(() => void tell(), REPORT_EVERY_MS);
}

createInterface({ input: process.stdin })
  .on("line", line => {
    const order = JSON.parse(line) as ClientOrder;
    ({ backends } = order);
    if (order.check) void check();
  })
  .on("close", () => process.exit(0));
// The terminal's ^C is for the demonstration, which ends its client.
process.on("SIGINT", () => undefined);
setInterval(() => void write(), EVERY_MS);
void tell();
