import { pino } from "pino";
import { isDiskFull } from "../base/errors.ts";
import type { LogFields, Logger } from "../base/logger.ts";

const LEVELS = { debug: 0, info: 1, warn: 2, error: 3 } as const;
export type LogLevel = keyof typeof LEVELS;

/** Writes lines of JSON to standard error with pino. The level may change at any time. */
export function newLogger(options: { readonly level: () => LogLevel }): Logger {
  const root = pino(
    {
      level: "debug",
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: label => ({ level: label }) },
    },
    standardError(),
  );
  return wrap(root, options.level);
}

/** If standard error is a file on a full disk, lines are lost, and the daemon continues. */
function standardError(): pino.DestinationStream {
  const open = (): pino.DestinationStream => pino.destination({ dest: 2, sync: true });
  let stream = open();
  return {
    write: line => {
      try {
        stream.write(line);
      } catch (error) {
        if (!isDiskFull(error)) throw error;
        // The old one would keep all lines in memory.
        stream = open();
      }
    },
  };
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
