import type { IncomingMessage } from "node:http";
import type { Clock } from "../../base/clock.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import { MS_PER_S } from "../../base/units.ts";
import { checkJsonBounds } from "./json-bounds.ts";

/** Room for several configs of the largest size, 1000 KiB, in base64. */
export const MAX_BODY_BYTES = 4 * 1024 * 1024;
/** A request fails if its body takes longer than this, or if no data arrives for a while. */
const BODY_TIMEOUT_MS = 30_000;
const BODY_IDLE_TIMEOUT_MS = 10_000;

/**
 * Reads the whole body, with limits of size and time. The rest of a refused body is not read here:
 * Node reads it after the answer, so the connection can be used again.
 */
export function readBody(request: IncomingMessage, clock: Clock): Promise<Buffer> {
  const declared = Number(request.headers["content-length"] ?? 0);
  if (declared > MAX_BODY_BYTES) return Promise.reject(tooLarge());
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let size = 0;
    const settle = (act: () => void): void => {
      timer.cancel();
      idle.cancel();
      request.off("data", onData).off("end", onEnd).off("close", onClose).off("error", onClose);
      act();
    };
    const onData = (chunk: Buffer): void => {
      size += chunk.length;
      idle.cancel();
      idle = clock.setTimer("api-body-idle", BODY_IDLE_TIMEOUT_MS, onSlow);
      if (size > MAX_BODY_BYTES) settle(() => reject(tooLarge()));
      else chunks.push(chunk);
    };
    const onEnd = (): void => settle(() => resolve(Buffer.concat(chunks)));
    const onClose = (): void => settle(() => reject(clientGone()));
    const onSlow = (): void => settle(() => reject(tooSlow()));
    const timer = clock.setTimer("api-body", BODY_TIMEOUT_MS, onSlow);
    let idle = clock.setTimer("api-body-idle", BODY_IDLE_TIMEOUT_MS, onSlow);
    request.on("data", onData).on("end", onEnd).on("close", onClose).on("error", onClose);
  });
}

function clientGone(): SwarmError {
  return new SwarmError("canceled", "the client disconnected");
}

function tooSlow(): SwarmError {
  const totalS = BODY_TIMEOUT_MS / MS_PER_S;
  const idleS = BODY_IDLE_TIMEOUT_MS / MS_PER_S;
  const text = `the request body did not arrive within ${totalS} s, or stalled for ${idleS} s`;
  return new SwarmError("deadline_exceeded", text, { http: 408 });
}

function tooLarge(): SwarmError {
  const text = `request body too large: more than ${MAX_BODY_BYTES} bytes`;
  return new SwarmError("invalid_argument", text, { http: 413 });
}

/** The end of a message of `JSON.parse` that quotes the text around the fault, which may be a secret. */
const QUOTED_TEXT = /, (\.\.\.)?".*/s;

/** Parses JSON. Throws invalid_argument for invalid text. */
export function parseJson(text: string): unknown {
  checkJsonBounds(text);
  try {
    return mayNamePrototype(text) ? JSON.parse(text, dropPrototypeKey) : JSON.parse(text);
  } catch (error) {
    const fault = errorMessage(error).replace(QUOTED_TEXT, "");
    throw new SwarmError("invalid_argument", `invalid JSON: ${fault}`);
  }
}

/**
 * A reviver that drops `__proto__`. In JSON this key is an ordinary property, but copied into another
 * object it would change the prototype.
 */
function dropPrototypeKey(key: string, value: unknown): unknown {
  return key === "__proto__" ? undefined : value;
}

/** Whether the text may have the key `__proto__`, perhaps escaped. Only then is the slow reviver needed. */
function mayNamePrototype(text: string): boolean {
  return text.includes("__proto__") || text.includes("\\u");
}
