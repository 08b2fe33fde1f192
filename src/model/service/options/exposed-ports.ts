import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

/** Stores the key `expose` of compose files, for which Docker's services have no field. */
export const EXPOSE_LABEL = "swarmd.compose.expose";

export interface PortRange {
  readonly first: number;
  readonly last: number;
}

const RANGE = /^(\d+)(?:-(\d+))?$/;

export const EXPOSED_PORTS: ServiceOption<readonly PortRange[]> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: EXPOSE_LABEL,
      allowed: "TCP ports and ranges, such as 80,9000-9003",
      effect: "The ports in `expose`, for which a start-first update waits. Set by swarmd compose.",
      accepts: value => value.split(",").every(range => RANGE.test(range)),
    },
  ],
  read: ({ [EXPOSE_LABEL]: text }) =>
    (text?.split(",") ?? []).flatMap(range => {
      const [, first, last = first] = RANGE.exec(range) ?? [];
      return first === undefined ? [] : { first: Number(first), last: Number(last) };
    }),
};
