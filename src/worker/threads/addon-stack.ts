import { cachedDataVersionTag, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { threadId } from 'node:worker_threads';

/**
 * `unsafe` if an addon has called the running JavaScript, and in any doubt. V8 shows such calls only with a flag,
 * so each probe makes a native call of its own, and counts only if it finds that call.
 *
 * @param flagLock holds the id of the thread that is changing V8's flags, which all threads of a process share
 */
export function probeStack(flagLock: Int32Array): Verdict {
  if (!acquire(flagLock)) return 'busy';
  try {
    return mayBeInsideAddon() ? 'unsafe' : 'safe';
  } catch {
    // For example, the stack is full.
    return 'unsafe';
  } finally {
    releaseFlagLock(flagLock, threadId);
  }
}

export type Verdict = 'safe' | 'unsafe' | 'busy';

function mayBeInsideAddon(): boolean {
  // Functions of V8 itself, such as `Array.map`, appear in both traces.
  const plain = withNativeFrames(false, captureStack);
  const full = withNativeFrames(true, captureStack);
  return showsOwnCall(plain) || !showsOwnCall(full) || countForeignCalls(full) > countForeignCalls(plain);
}

/** Does nothing unless the thread `holder` has the lock. */
export function releaseFlagLock(flagLock: Int32Array, holder: number): void {
  Atomics.compareExchange(flagLock, 0, holder, NO_HOLDER);
}

/** It cannot wait, because the probe may have interrupted an `Atomics.wait`. */
function acquire(flagLock: Int32Array): boolean {
  return Atomics.compareExchange(flagLock, 0, NO_HOLDER, threadId) === NO_HOLDER;
}

function withNativeFrames<Result>(isOn: boolean, probe: () => Result): Result {
  const [flag, opposite] = isOn ? [`--${FLAG}`, `--no-${FLAG}`] : [`--no-${FLAG}`, `--${FLAG}`];
  // Flags cannot be read, but this tag is a hash of them.
  const tag = cachedDataVersionTag();
  if (!ineffectiveFlags.has(flag)) setFlagsFromString(flag);
  if (cachedDataVersionTag() === tag) ineffectiveFlags.add(flag);
  try {
    return probe();
  } finally {
    if (!ineffectiveFlags.has(flag)) setFlagsFromString(opposite);
  }
}

/** A new context has an `Error` that the application has not customized, and entering it is a native call. */
function captureStack(): NodeJS.CallSite[] {
  return runInNewContext(`
    Error.prepareStackTrace = (_, frames) => frames;
    Error.stackTraceLimit = Infinity;
    new Error().stack;
  `);
}

function showsOwnCall([_script, caller]: readonly NodeJS.CallSite[]): boolean {
  return caller?.getLineNumber() === null;
}

function countForeignCalls(frames: readonly NodeJS.CallSite[]): number {
  const isForeign = (frame: NodeJS.CallSite, at: number): boolean =>
    frame.getLineNumber() === null &&
    frame.getFunctionName() !== 'runMicrotasks' &&
    !SCRIPT_RUNNERS.test(frames[at + 1]?.getFileName() ?? '');
  return frames.filter(isForeign).length;
}

const FLAG = 'experimental-stack-trace-frames';
/** Flags that were set already, or that V8 does not know. It prints an error for each attempt to set those. */
const ineffectiveFlags = new Set<string>();
/** These modules run JavaScript through native code of Node.js. Others can call an addon, such as `node:events`. */
const SCRIPT_RUNNERS = /^node:(?:vm|inspector|internal\/vm|internal\/modules\/esm)/;
const NO_HOLDER = 0;
