import { createContext } from "preact";
import { useEffect, useState } from "preact/hooks";
import { UNKNOWN_USAGE, type UsageById, usageById } from "../src/model/node/usage.ts";
import { callOwn } from "./access.ts";

const EVERY_MS = 5_000;

/** The load of hosts and tasks. */
export const UsageContext = createContext<UsageById>(UNKNOWN_USAGE);

/** Asks the nodes at regular intervals while somebody looks at the page. */
export function useUsage(): UsageById {
  const [usage, setUsage] = useState(UNKNOWN_USAGE);
  useEffect(() => {
    const read = (): void => {
      if (document.hidden) return;
      callOwn("GET /swarmd/v1/usage").then(
        answer => setUsage(usageById(answer)),
        // Without a leader nobody asks the nodes. The page says elsewhere that there is none.
        () => setUsage(UNKNOWN_USAGE),
      );
    };
    read();
    const timer = setInterval(read, EVERY_MS);
    return () => clearInterval(timer);
  }, []);
  return usage;
}
