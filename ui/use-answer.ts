import { useLayoutEffect, useRef, useState } from "preact/hooks";
import {
  type OwnInput,
  type OwnResult,
  type OwnRouteName,
  ownRequest,
} from "../cli/own-request.ts";
import { call } from "./access.ts";

/** The usual pause between two requests, and the longest one after a failure. */
const EVERY_MS = 5_000;
/** How soon a page that was hidden notices that somebody looks at it again. */
const HIDDEN_MS = 500;

export interface Answer<T> {
  /** Null until the answer arrives, and after a failure. */
  readonly value: T | null;
  /**
   * The last answer, also after a failure. Forms and plans must depend on this one: without it, a failed
   * request would remove them, with the user's input and the outcome of a change. Show `Stale` beside it.
   */
  readonly last: T | null;
  /** The error message, or an empty string. */
  readonly error: string;
}

export interface Renewal {
  /** The pause between an answer and the next request. */
  readonly everyMs?: number;
  /** A change of it repeats the request at once. */
  readonly version?: unknown;
}

/**
 * Asks again and again while somebody looks at the page, so that nothing on it grows old. The last answer
 * stays until the next one arrives, unless `subject` has changed.
 */
export function useRenewed<T>(
  subject: string,
  read: () => Promise<T>,
  { everyMs = EVERY_MS, version }: Renewal = {},
): Answer<T> {
  const [state, setState] = useState<Answer<T> & { readonly subject: string }>();
  const { current: requests } = useRef({ read, sent: 0, answered: 0 });
  requests.read = read;
  // With `useEffect`, the request would wait until the browser has painted the page.
  useLayoutEffect(() => {
    let timer = 0;
    let isRepeated = true;
    const askAfter = (ms: number): void => {
      if (isRepeated) timer = window.setTimeout(() => void ask(), ms);
    };
    const ask = async (): Promise<void> => {
      if (document.hidden) return askAfter(HIDDEN_MS);
      requests.sent += 1;
      const number = requests.sent;
      const answer = await requests.read().then(
        value => ({ value, error: "" }),
        (error: Error) => ({ value: null, error: error.message }),
      );
      askAfter(answer.error === "" ? everyMs : Math.min(everyMs, EVERY_MS));
      // A later request was answered first.
      if (number < requests.answered) return;
      requests.answered = number;
      setState(before => {
        const earlier = before?.subject === subject ? before.last : null;
        return { subject, ...answer, last: answer.value ?? earlier };
      });
    };
    void ask();
    return () => {
      isRepeated = false;
      clearTimeout(timer);
    };
  }, [subject, version]);
  return state?.subject === subject ? state : { value: null, last: null, error: "" };
}

/** The daemon's answer to a GET. */
export function useAnswer<T>(path: string, renewal?: Renewal): Answer<T> {
  return useRenewed(path, () => call<T>("GET", path), renewal);
}

/** The same for one of swarmd's own routes. */
export function useOwnAnswer<N extends OwnRouteName & `GET ${string}`>(
  name: N,
  input: OwnInput<N>,
  renewal?: Renewal,
): Answer<OwnResult<N>> {
  return useAnswer(ownRequest(name, input).path, renewal);
}
