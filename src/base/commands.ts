/** Runs a program of the host and waits for its end. */
export interface Commands {
  /** Returns the output. If the program fails, throws failed_precondition with its error. */
  run(command: readonly string[], input?: string): Promise<string>;
}

/** A running program that reads commands line by line. */
export interface LineProgram {
  write(text: string): void;
  /** Resolves when the program has ended. */
  kill(): Promise<void>;
}

export interface LineListener {
  /** Called with its output on stderr. */
  readonly onOutput: (text: string) => void;
  /** Called once, also if the program could not be started. */
  readonly onEnded: () => void;
}

/** Starts programs that read commands. */
export interface LinePrograms {
  start(command: readonly string[], listener: LineListener): LineProgram;
}

const SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** Programs are also found outside the daemon's own path, and their output is not translated. */
export function programEnv(ownPath = ""): Readonly<Record<string, string>> {
  return { PATH: `${ownPath}:${SYSTEM_PATH}`, LC_ALL: "C" };
}
