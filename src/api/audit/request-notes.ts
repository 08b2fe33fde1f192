import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { Clock } from "../../base/clock.ts";
import type { LoggedRequest, RequestLine } from "../../model/access/audit-log.ts";
import { boundedText, fieldsOf } from "../../model/api/untrusted.ts";
import { FALLBACK_API_VERSION, splitVersion } from "../../model/api/version.ts";
import type { BodyReader } from "../exchange.ts";
import type { AuditStore, LocalNode } from "../ports.ts";
import type { KnownRequests, LoggedRoute } from "../routes/known-requests.ts";

/** An identical read or refusal is logged again only after this time. Some clients ask every second. */
const REPEAT_MS = 10 * 60_000;
const MAX_REMEMBERED = 1_000;
const REFUSALS: ReadonlySet<number> = new Set([401, 403]);
/** The status that is logged if the client disconnects before the answer. */
const CLIENT_CLOSED = 499;

export interface RequestNotesDeps extends Pick<LocalNode, "lifecycle" | "manager"> {
  readonly requests: Pick<AuditStore, "add">;
  readonly known: KnownRequests;
  readonly clock: Clock;
}

/** A pending entry of the audit log, for a request that has not been answered yet. */
export interface RequestNote extends BodyReader {
  /** Writes the line. Only the first call counts. */
  answered(status: number): void;
}

/**
 * Decides which requests to this manager go to the audit log, and writes their lines. It logs changes,
 * shells, reads of logs and secrets, and refused requests of remote users.
 */
export class RequestNotes {
  readonly #deps: RequestNotesDeps;
  /** When each distinct read or refusal was last logged. */
  readonly #lastLoggedAtMs = new Map<string, number>();

  constructor(deps: RequestNotesDeps) {
    this.#deps = deps;
  }

  /**
   * Call this before the request is carried out. Returns null if the request is not logged, whatever its
   * answer.
   */
  begin(socket: Socket, method: string, url: string): RequestNote | null {
    const [pathname = "", search = ""] = url.split("?", 2);
    const { path } = splitVersion(pathname, FALLBACK_API_VERSION);
    const client = clientOf(socket);
    // A refusal is logged for any route, but only remote users can be refused.
    const mayBeRefused = client.person !== undefined;
    if (!mayBeRefused && this.#deps.known.isPlainRead(method, path)) return null;
    const route = this.#deps.known.logged(method, path);
    if (!mayBeRefused && !route.isLogged) return null;
    const { requests, lifecycle } = this.#deps;
    const wasManager = lifecycle.state().isManager;
    const lookedUpName = this.#nameOf(route, path);
    let newObjectName = new URLSearchParams(search).get("name") ?? "";
    let isAnswered = false;
    const write = async (status: number): Promise<void> => {
      // Without an object in the path, the request may create one, and name it in its query or body.
      const object = route.ref === null ? newObjectName : await lookedUpName;
      const line = { ...client, method, route: route.route, object, status };
      if (!this.#isRepeated(line)) requests.add(line);
    };
    return {
      read: body => {
        newObjectName ||= boundedText(fieldsOf(body)["Name"]);
      },
      answered: status => {
        if (isAnswered) return;
        isAnswered = true;
        // Only managers keep an audit log. The role is checked before and after the request, so that the
        // requests that join or leave the cluster are logged too.
        const isOnManager = wasManager || lifecycle.state().isManager;
        if (isOnManager && (route.isLogged || REFUSALS.has(status))) void write(status);
      },
    };
  }

  /** Looks up the object's name for the log. This runs before the request, which may remove the object. */
  async #nameOf({ ref, isLogged }: LoggedRoute, path: string): Promise<string> {
    const control = this.#deps.manager()?.control.as(null) ?? null;
    if (ref === null) return "";
    if (!isLogged || control === null) return ref;
    const [, kind = ""] = path.split("/");
    const { signal } = new AbortController();
    return control.call("object.name", { kind, ref }, signal).catch(() => ref);
  }

  /**
   * Whether an identical read or failed request was logged within `REPEAT_MS`. If not, remembers this one.
   * Successful changes never count as repeated.
   */
  #isRepeated(line: RequestLine): boolean {
    const isAcceptedChange = line.method !== "GET" && line.status < 400;
    if (isAcceptedChange) return false;
    const nowMs = this.#deps.clock.monoMs();
    const key = JSON.stringify(line);
    const lastMs = this.#lastLoggedAtMs.get(key) ?? Number.NEGATIVE_INFINITY;
    if (nowMs - lastMs < REPEAT_MS) return true;
    // Move the key to the end of the map, so that the first entry is the oldest.
    this.#lastLoggedAtMs.delete(key);
    this.#lastLoggedAtMs.set(key, nowMs);
    const [oldest] = this.#lastLoggedAtMs.keys();
    if (this.#lastLoggedAtMs.size > MAX_REMEMBERED && oldest !== undefined)
      this.#lastLoggedAtMs.delete(oldest);
    return false;
  }
}

/** The user name from the client's certificate, and its address. Empty for a user of the socket. */
function clientOf(socket: Socket): Pick<LoggedRequest, "person" | "address"> {
  if (!(socket instanceof TLSSocket)) return {};
  const person = socket.getPeerX509Certificate()?.subject.replace(/^CN=/, "") ?? "";
  return { person, address: socket.remoteAddress?.replace(/^::ffff:/, "") ?? "" };
}

/** Calls `answered` as soon as the answer begins. Its end may be days away, as for `docker logs -f`. */
export function noteAnswer(response: ServerResponse, note: RequestNote): void {
  const writeHead = response.writeHead.bind(response) as (...args: unknown[]) => ServerResponse;
  response.writeHead = (status: number, ...rest: unknown[]) => {
    note.answered(status);
    return writeHead(status, ...rest);
  };
  response.once("close", () => note.answered(CLIENT_CLOSED));
}
