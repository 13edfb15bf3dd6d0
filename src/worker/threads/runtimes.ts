/** The two ways to start a runner. */
import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads';
import { clearTimeout, createThread, performance, setTimeout, sleep } from '../../system/index.js';
import { releaseFlagLock } from './addon-stack.js';
import { type Death, deathAtHeapLimit, deathByExit, deathBySignal, deathOfThread } from './death.js';
import { FatalReport } from './fatal-report.js';
import type { PoolSettings } from './in-threads.js';
import { encodeFrame, FrameReader, type FromRunner, type Link, postTo, SHARED, type ToRunner } from './messages.js';
import { inheritedEnvironment, inheritedFlags, threadEntry } from './node-flags.js';
import { childrenOf, childrenOfProcess, killTree } from './process-tree.js';
import type { Reaper } from './reaper.js';
import { ThreadStopper } from './thread-stopper.js';
import type { ThreadData } from './worker-link.js';

export interface Runtime extends Link<ToRunner> {
  /** Whether {@link stop} would interrupt a running handler now. Otherwise it waits for a native addon. */
  canInterrupt(): Promise<boolean>;
  /** Child processes to kill with the runner, including those that the runner cannot report (`execSync`). */
  children(): readonly number[];
  /** Asks an idle runner to prepare its exit. */
  beginShutdown(): void;
  /** Lets the runner exit when it has prepared that. */
  finishShutdown(): void;
  stop(): void;
}

export interface RuntimeEvents {
  onMessage(message: FromRunner): void;
  /** The runner's programs must be killed now: before a thread exits, or before the group of a dead process is killed. */
  onEnding(): void;
  /** Called once, after the last message. */
  onExit(death: Death): void;
}

export function startThread(
  { module, killPrograms, terminateWithAddons }: PoolSettings,
  { onMessage, onEnding, onExit }: RuntimeEvents,
): Runtime {
  const { port1: port, port2 } = new MessageChannel();
  const shared = new Int32Array(new SharedArrayBuffer(Object.keys(SHARED).length * Int32Array.BYTES_PER_ELEMENT));
  const workerData: ThreadData = { module, port: port2, shared, flagLock };
  const { url, argv } = threadEntry(entryPoint());
  const thread = createThread(url, { argv, workerData, transferList: [port2] });
  const { threadId } = thread;
  const outputs = [thread.stdout, thread.stderr];
  const stopper = new ThreadStopper(thread, shared, terminateWithAddons);
  let failure: Death | undefined;
  port.on('message', onMessage).unref();
  thread.on('error', (error) => {
    failure = deathOfThread(error);
  });
  thread.on('exit', (code) => {
    releaseFlagLock(flagLock, threadId);
    for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port)) onMessage(next.message);
    // Reading passes the rest to the worker's own streams, even if those are full.
    for (const output of outputs) while (output.read() !== null);
    onExit(failure ?? deathByExit(code));
  });
  return {
    sharesMemory: true,
    post(message) {
      postTo(port, message);
      Atomics.add(shared, SHARED.posted, 1);
      Atomics.notify(shared, SHARED.posted);
    },
    canInterrupt: () => stopper.canInterrupt(),
    children: () => childrenOf(process.pid, Atomics.load(shared, SHARED.systemThreadId), killPrograms),
    beginShutdown() {
      // If a stream of the worker has failed, Node.js has stopped reading that of the thread.
      for (const output of outputs) output.resume();
      this.post(['shutdown']);
    },
    async finishShutdown() {
      onEnding();
      // Only this thread can collect its killed children, which would otherwise remain as zombies.
      const endMs = performance.now() + SHUTDOWN_COLLECT_MS;
      while (this.children().length > 0 && performance.now() < endMs) await sleep(COLLECT_POLL_MS);
      this.post(['exit']);
    },
    stop() {
      this.post(['exit']);
      // The thread first collects its killed children, which would otherwise remain as zombies.
      const delayMs = this.children().length > 0 ? COLLECT_MS : 0;
      setTimeout(() => {
        for (const pid of this.children()) killTree(pid, killPrograms);
        void stopper.stop();
      }, delayMs);
    },
  };
}

export function startProcess(
  { module, killPrograms }: PoolSettings,
  { onMessage, onEnding, onExit }: RuntimeEvents,
  reaper: Reaper,
): Runtime {
  const report = FatalReport.open();
  const child = spawnRunner([module, killPrograms], report);
  const { pid } = child;
  // Without free file descriptors, there is no `stdio`.
  const [input, output] = (child.stdio?.slice(3) ?? []) as Socket[];
  const frames = new FrameReader((message: FromRunner) => {
    // `process.exit()` waits for Node's own threads, which can be blocked or deadlocked.
    if (message[0] === 'exiting') exitTimer ??= setTimeout(onExitOverdue, EXIT_TIMEOUT_MS, message[2]).unref();
    onMessage(message);
  });
  let failure: Death | undefined;
  let exitTimer: NodeJS.Timeout | undefined;
  let isKilled = false;
  let lastChildren: readonly number[] = [];
  const stop = (): void => {
    if (pid === undefined || isKilled) return;
    isKilled = true;
    killTree(pid, killPrograms);
    reaper.delete(pid);
  };
  const onExitOverdue = (code: number): void => {
    const summary = `hung while it exited with code ${code}`;
    failure ??= { summary, cause: new Error(`it ${summary}`) };
    stop();
  };
  if (pid !== undefined) reaper.add(pid, killPrograms);
  input?.on('error', () => undefined);
  output?.on('error', stop).on('data', (chunk: Buffer) => {
    try {
      frames.push(chunk);
    } catch (error) {
      // Native code can write to any file descriptor.
      failure = { summary: 'was killed, because it sent invalid data to its worker', cause: error };
      output.destroy(error as Error);
    }
  });
  child.on('error', (error) => {
    failure = { summary: 'could not be started', cause: error };
  });
  // Descendants outside the group can be found only until the group is killed.
  child.on('exit', onEnding).on('exit', stop);
  child.on('close', (code, signal) => {
    clearTimeout(exitTimer);
    const bySignal = report?.showsHeapLimit() ? deathAtHeapLimit : deathBySignal;
    report?.close();
    onExit(failure ?? (signal === null ? deathByExit(Number(code)) : bySignal(signal)));
  });
  return {
    post: (message) => void input?.write(encodeFrame(message)),
    canInterrupt: async () => true,
    children: () => lastChildren,
    beginShutdown() {
      this.post(['shutdown']);
    },
    finishShutdown() {
      // After the exit, nothing leads to the detached programs that an addon or a nested thread has started.
      if (pid !== undefined) lastChildren = childrenOfProcess(pid, killPrograms);
      this.post(['exit']);
    },
    stop,
  };
}

/** Closes `report` if it throws. */
function spawnRunner(runnerArgs: readonly string[], report: FatalReport | undefined): ChildProcess {
  const args = [...inheritedFlags(process.execArgv), fileURLToPath(entryPoint()), ...runnerArgs];
  // Not Node's IPC channel, which works only while the event loop runs.
  const stdio: StdioOptions = ['ignore', 'inherit', 'inherit', 'pipe', 'pipe'];
  if (report !== undefined) {
    args.push(`/dev/fd/${stdio.length}`);
    stdio.push(report.fd);
  }
  try {
    return spawn(process.execPath, args, {
      stdio,
      // A process group holds all that the handlers start, and does not receive the worker's Ctrl-C.
      detached: process.platform !== 'win32',
      windowsHide: true,
      env: inheritedEnvironment(process.env),
    });
  } catch (error) {
    report?.close();
    throw error;
  }
}

/** The CommonJS build uses this file too: runners use the Node.js loader, which loads the ES modules. */
function entryPoint(): URL {
  return new URL('./handler-main.js', import.meta.url);
}

const flagLock = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
const COLLECT_MS = 200;
const SHUTDOWN_COLLECT_MS = 1_000;
const COLLECT_POLL_MS = 5;
/** Leaves time for the module's `exit` listeners. */
export const EXIT_TIMEOUT_MS = 3_000;
