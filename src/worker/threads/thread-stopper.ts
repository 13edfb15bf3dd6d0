import type { Worker } from 'node:worker_threads';
import { sleep } from '../../system/index.js';
import { CAN_INTERRUPT, PHASE, SHARED } from './messages.js';
import { ThreadInspector } from './thread-inspector.js';

/** Terminates a thread at a moment when none of its addons is active, because that could abort the process. */
export class ThreadStopper {
  private readonly thread: Worker;
  private readonly shared: Int32Array;
  private readonly terminateWithAddons: boolean;
  private hasExited = false;
  private lastInspection: Promise<boolean> = Promise.resolve(false);

  constructor(thread: Worker, shared: Int32Array, terminateWithAddons: boolean) {
    this.thread = thread;
    this.shared = shared;
    this.terminateWithAddons = terminateWithAddons;
    thread.once('exit', () => {
      this.hasExited = true;
    });
  }

  /** A thread that is inside an addon answers when that returns. */
  async canInterrupt(): Promise<boolean> {
    if (!this.hasAddon) return true;
    const isSafe = this.terminateWithAddons && (await this.inspect(askIsSafe));
    // A handler whose native call has just returned can still finish, and keep its thread.
    await sleep(RETRY_MS, { ref: false });
    return isSafe;
  }

  /** Call it after the message `exit`, on which a thread ends by itself unless its event loop is blocked. */
  async stop(): Promise<void> {
    const { thread, shared } = this;
    if (!this.hasAddon) {
      await thread.terminate();
      return;
    }
    thread.unref();
    if (!this.terminateWithAddons) return;
    for (let delayMs = RETRY_MS; !this.hasExited; delayMs = Math.min(delayMs + RETRY_MS, RETRY_MAX_MS)) {
      const checks = Atomics.load(shared, SHARED.exitChecks);
      await sleep(delayMs, { ref: false });
      const isBlocked = !this.hasExited && Atomics.load(shared, SHARED.exitChecks) === checks;
      if (isBlocked && (await this.inspect(this.terminateIfSafe))) return;
    }
  }

  /** Inspections run in turn, because V8 drops a request to pause that coincides with an evaluation. */
  private inspect(use: (inspector: ThreadInspector) => Promise<boolean>): Promise<boolean> {
    const { thread, shared } = this;
    this.lastInspection = this.lastInspection.then(async () => {
      if (this.hasExited) return false;
      if (Atomics.compareExchange(shared, SHARED.phase, PHASE.running, PHASE.inspected) !== PHASE.running) return false;
      const result = await ThreadInspector.with(thread, use);
      Atomics.store(shared, SHARED.phase, PHASE.running);
      Atomics.notify(shared, SHARED.phase);
      return result;
    });
    return this.lastInspection;
  }

  private get hasAddon(): boolean {
    return Atomics.load(this.shared, SHARED.hasAddon) === 1;
  }

  private readonly terminateIfSafe = async (inspector: ThreadInspector): Promise<boolean> => {
    await inspector.pause();
    if (!(await stepToSafety(inspector))) return false;
    void this.thread.terminate();
    // A thread that simply resumes could call an addon before it notices the termination. A step notices it first.
    await inspector.step('stepInto');
    return true;
  };
}

/** A loop that passes a callback to an addon is mostly paused in that callback, so this steps out of it. */
async function stepToSafety(inspector: ThreadInspector): Promise<boolean> {
  for (let steps = 0; steps < STEPS_OUT_MAX; steps++) {
    if (await askIsSafe(inspector)) return true;
    await inspector.step('stepOut');
  }
  return false;
}

/** Threads examine their stacks one at a time. A retry is safer than a step, which can lose a thread in an endless loop. */
async function askIsSafe(inspector: ThreadInspector): Promise<boolean> {
  for (let attempts = 0; attempts < BUSY_ATTEMPTS_MAX; attempts++) {
    const verdict = await inspector.evaluate(IS_SAFE);
    if (verdict !== 'busy') return verdict === 'safe';
    await sleep(RETRY_MS, { ref: false });
  }
  // This ends the session, and so resumes a thread that was paused while it had the lock itself.
  throw new Error('the flags of V8 are locked');
}

const IS_SAFE = `globalThis[Symbol.for('${CAN_INTERRUPT}')]()`;
const RETRY_MS = 100;
const RETRY_MAX_MS = 5_000;
const BUSY_ATTEMPTS_MAX = 10;
const STEPS_OUT_MAX = 5;
