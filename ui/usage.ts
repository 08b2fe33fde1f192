import { createContext } from "preact";
import { UNKNOWN_USAGE, type UsageById, usageById } from "../src/model/node/usage.ts";
import { callOwn } from "./access.ts";
import { useRenewed } from "./use-answer.ts";

/** The load of hosts and tasks. */
export const UsageContext = createContext<UsageById>(UNKNOWN_USAGE);

/** Without a leader nobody asks the nodes. The page says elsewhere that there is none. */
export function useUsage(): UsageById {
  const read = (): Promise<UsageById> => callOwn("GET /swarmd/v1/usage").then(usageById);
  return useRenewed("usage", read).value ?? UNKNOWN_USAGE;
}
