import { pino } from "pino";
import type { LogFields, Logger } from "../base/logger.ts";
import { standardError } from "./log-output.ts";

const LEVELS = { debug: 0, info: 1, warn: 2, error: 3 } as const;
export type LogLevel = keyof typeof LEVELS;

/** Writes lines of JSON to standard error with pino. The level may change at any time. */
export function newLogger(
  options: { readonly level: () => LogLevel },
  output = standardError(),
): Logger {
  const root = pino(
    {
      level: "debug",
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: label => ({ level: label }) },
    },
    output,
  );
  return wrap(root, options.level);
}

function wrap(log: pino.Logger, lowest: () => LogLevel): Logger {
  const writer = (level: LogLevel) => {
    return (message: string, fields: LogFields = {}): void => {
      if (LEVELS[level] >= LEVELS[lowest()]) log[level](fields, message);
    };
  };
  return {
    debug: writer("debug"),
    info: writer("info"),
    warn: writer("warn"),
    error: writer("error"),
    child: (fields: LogFields) => wrap(log.child(fields), lowest),
  };
}
