/** Why a runner has ended. */
export interface Death {
  /** Completes "its process ...". Callers receive it, so it never contains text from the application. */
  readonly summary: string;
  /** For the log and for administrators. */
  readonly cause: unknown;
  /** Set if the runner has exited without an error or a signal. */
  readonly exitCode?: number;
}

export function deathByExit(exitCode: number): Death {
  return { summary: `exited with code ${exitCode}`, cause: new Error(`exit code ${exitCode}`), exitCode };
}

export function deathBySignal(signal: NodeJS.Signals): Death {
  const hint = SIGNAL_HINTS[signal];
  return { summary: `was killed by ${signal}${hint === undefined ? '' : `, ${hint}`}`, cause: new Error(signal) };
}

/** Programs may look for the signal, so both texts begin like those of {@link deathBySignal}. */
export function deathAtHeapLimit(signal: NodeJS.Signals): Death {
  const why =
    'reached the heap limit: use less memory, or raise --max-old-space-size in the NODE_OPTIONS of the worker';
  return { summary: `was killed by ${signal}, because it ${why}`, cause: new Error(`${signal}, because it ${why}`) };
}

export function deathByError(cause: unknown, origin: NodeJS.UncaughtExceptionOrigin): Death {
  const what = origin === 'unhandledRejection' ? 'an unhandled promise rejection' : 'an uncaught exception';
  return { summary: `crashed with ${what}`, cause };
}

/** @param cause what the `error` event of the thread has reported */
export function deathOfThread(cause: unknown): Death {
  if (Object(cause).code === 'ERR_WORKER_OUT_OF_MEMORY') return { summary: 'reached the heap limit', cause };
  return deathByError(cause, 'uncaughtException');
}

const NATIVE_CRASH = 'probably after a crash in native code';
/** Not every process can write a `FatalReport`, so the lack of one proves nothing. */
const FATAL_ERROR = 'probably at the heap limit or after a fatal error in native code';
const SIGNAL_HINTS: Partial<Record<NodeJS.Signals, string>> = {
  SIGKILL: 'possibly by the OOM killer',
  SIGABRT: FATAL_ERROR,
  SIGTRAP: FATAL_ERROR,
  SIGSEGV: NATIVE_CRASH,
  SIGBUS: NATIVE_CRASH,
  SIGILL: NATIVE_CRASH,
  SIGFPE: NATIVE_CRASH,
};
