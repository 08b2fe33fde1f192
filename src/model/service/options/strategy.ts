import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, oneOf, type ServiceOption } from "./option.ts";

const STRATEGY_LABEL = "swarmd.placement.strategy";
const STRATEGIES = ["spread", "binpack", "random"] as const;
export type Strategy = (typeof STRATEGIES)[number];

export const STRATEGY: ServiceOption<Strategy> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: STRATEGY_LABEL,
      ...oneOf(...STRATEGIES),
      effect: "Which of the suitable nodes gets the next task. Default: spread.",
    },
  ],
  read: labels => STRATEGIES.find(strategy => strategy === labels[STRATEGY_LABEL]) ?? "spread",
};
