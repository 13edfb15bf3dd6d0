import type { Profiler } from 'node:inspector';
import { cachedDataVersionTag, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { threadId } from 'node:worker_threads';

/**
 * `unsafe` if an addon has called the running JavaScript, and in any doubt. V8 shows such calls only with certain flags,
 * so each probe makes a native call of its own, and counts only if it finds that call.
 *
 * @param flagLock holds the id of the thread that is changing V8's flags, which all threads of a process share
 */
export function probeStack(flagLock: Int32Array): Verdict {
  if (!acquire(flagLock)) return 'busy';
  try {
    return mayBeInsideAddon() ? 'unsafe' : 'safe';
  } catch {
    // For example, the stack is full, or the runtime has no inspector.
    return 'unsafe';
  } finally {
    releaseFlagLock(flagLock, threadId);
  }
}

export type Verdict = 'safe' | 'unsafe' | 'busy';

function mayBeInsideAddon(): boolean {
  // Functions of V8 itself, such as `Array.map`, appear in both traces.
  const plain = withFlag('experimental-stack-trace-frames', false, captureStack);
  const full = withFlag('experimental-stack-trace-frames', true, captureStack);
  if (showsOwnCall(plain) || !showsOwnCall(full)) return true;
  if (countForeignCalls(full) > countForeignCalls(plain)) return true;
  if (!HIDES_OPTIMIZED_CALLS) return false;
  return full.length > PROFILE_FRAMES_MAX || countOptimizedCalls() > countMicrotaskRuns(full);
}

/** Call it when the thread starts. */
export function prepareStackProbe(): void {
  if (!HIDES_OPTIMIZED_CALLS) return;
  process.nextTick(async () => {
    await undefined;
    microtaskLine = captureStack().find(isTaskQueue)?.getLineNumber() ?? undefined;
  });
}

/** Does nothing unless the thread `holder` has the lock. */
export function releaseFlagLock(flagLock: Int32Array, holder: number): void {
  Atomics.compareExchange(flagLock, 0, holder, NO_HOLDER);
}

/** It cannot wait, because the probe may have interrupted an `Atomics.wait`. */
function acquire(flagLock: Int32Array): boolean {
  return Atomics.compareExchange(flagLock, 0, NO_HOLDER, threadId) === NO_HOLDER;
}

function withFlag<Result>(name: string, isOn: boolean, probe: () => Result): Result {
  const [flag, opposite] = isOn ? [`--${name}`, `--no-${name}`] : [`--no-${name}`, `--${name}`];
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

/** The calls from optimized code to native code, which a CPU profile shows without their names. */
function countOptimizedCalls(): number {
  const names = withFlag('prof-browser-mode', false, sampleStack).map(({ callFrame }) => callFrame.functionName);
  if (!names.some((name) => name.startsWith('CallApiCallback'))) return Number.POSITIVE_INFINITY;
  return names.filter((name) => name.startsWith('CallApiCallbackOptimized')).length;
}

/** The calls of `runMicrotasks` that the trace omits, because the task queue of Node.js has been optimized. */
function countMicrotaskRuns(frames: readonly NodeJS.CallSite[]): number {
  return frames.filter((frame, at) => {
    const callee = frames[at - 1]?.getFunctionName();
    if (!isTaskQueue(frame) || callee === 'runMicrotasks' || callee === 'processTicksAndRejections') return false;
    return frame.getFunctionName() === 'runNextTicks' || frame.getLineNumber() === microtaskLine;
  }).length;
}

function isTaskQueue(frame: NodeJS.CallSite): boolean {
  return frame.getFileName() === 'node:internal/process/task_queues';
}

/** A CPU profile begins with a sample of the current stack. A session with its own thread replies synchronously. */
function sampleStack(): Profiler.ProfileNode[] {
  const { Session } = process.getBuiltinModule('node:inspector');
  const session = new Session();
  let nodes: Profiler.ProfileNode[] = [];
  session.connect();
  session.post('Profiler.enable');
  session.post('Profiler.setSamplingInterval', { interval: SAMPLING_INTERVAL_US });
  session.post('Profiler.start');
  session.post('Profiler.stop', (error, result) => {
    if (error === null) nodes = result.profile.nodes;
  });
  session.disconnect();
  return nodes;
}

/** Where the task queue of Node.js runs microtasks, as opposed to the callbacks of `process.nextTick`. */
let microtaskLine: number | undefined;
/** Flags that were set already, or that V8 does not know. It prints an error for each attempt to set those. */
const ineffectiveFlags = new Set<string>();
/** In these versions of Node.js, a stack trace never shows an addon that optimized code has called. */
const HIDES_OPTIMIZED_CALLS = /^2[1-3]\./.test(process.versions.node);
/** These modules run JavaScript through native code of Node.js. Others can call an addon, such as `node:events`. */
const SCRIPT_RUNNERS = /^node:(?:vm|inspector|internal\/vm|internal\/modules\/esm)/;
/** A sample ends after 255 frames, some of which a stack trace omits. */
const PROFILE_FRAMES_MAX = 200;
const SAMPLING_INTERVAL_US = 1_000_000;
const NO_HOLDER = 0;
