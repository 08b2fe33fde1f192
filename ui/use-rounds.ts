import { useEffect, useState } from "preact/hooks";

/** A number that grows at this interval while somebody looks at the page, for repeating requests. */
export function useRounds(everyMs: number): number {
  const [round, setRound] = useState(0);
  useEffect(() => {
    const next = (): void => setRound(before => (document.hidden ? before : before + 1));
    const timer = setInterval(next, everyMs);
    return () => clearInterval(timer);
  }, [everyMs]);
  return round;
}
