import type { Worker } from 'node:worker_threads';
import { nextIteration, sleep } from '../../system/index.js';
import { ThreadSessions } from './thread-sessions.js';

/**
 * An inspector session with a thread of this process; it opens no port. The thread answers even in an endless loop, a
 * regular expression or `Atomics.wait`, but not while it runs native code.
 */
export class ThreadInspector {
  private readonly sessions: ThreadSessions;
  private readonly sessionId: string;
  private readonly onReply = new Map<number, (reply: Reply) => void>();
  private isDebugging = false;
  private paused = Promise.withResolvers<void>();

  /** Runs `use` with a session. Resolves with false if the thread exits first, or the runtime provides no inspector. */
  static async with(thread: Worker, use: (inspector: ThreadInspector) => Promise<boolean>): Promise<boolean> {
    const exited = Promise.withResolvers<boolean>();
    const search = new AbortController();
    const onExit = (): void => {
      search.abort();
      exited.resolve(false);
    };
    let inspector: ThreadInspector | undefined;
    thread.once('exit', onExit);
    try {
      if (shared === undefined) {
        shared = new ThreadSessions();
        process.on('exit', closeAll);
      }
      inspector = new ThreadInspector(shared, await shared.find(thread.threadId, search.signal));
      return await Promise.race([use(inspector), exited.promise]);
    } catch {
      return false;
    } finally {
      thread.off('exit', onExit);
      // The last reply may still be on the stack, inside the session.
      await nextIteration();
      inspector?.close();
    }
  }

  private constructor(sessions: ThreadSessions, sessionId: string) {
    this.sessions = sessions;
    this.sessionId = sessionId;
    sessions.messages.on(sessionId, this.onMessage);
    open.add(this);
  }

  private readonly onMessage = (text: string): void => {
    const message = JSON.parse(text) as Reply;
    if (message.id !== undefined) this.onReply.get(message.id)?.(message);
    else if (message.method === 'Debugger.paused') this.paused.resolve();
  };

  /** Evaluates `expression` on top of the code that the thread is running. */
  async evaluate(expression: string): Promise<unknown> {
    const { result } = await this.request('Runtime.evaluate', { expression, silent: true, disableBreaks: true });
    return result?.result?.value;
  }

  /** Resolves when the thread is paused. The end of the session resumes it. */
  async pause(): Promise<void> {
    this.isDebugging = true;
    // Sent together, because a loop of slow native calls rarely checks for requests.
    await Promise.all([this.request('Debugger.enable'), this.request('Debugger.pause'), this.paused.promise]);
  }

  /** Resumes the thread for one step, and resolves when it is paused again. */
  async step(kind: 'stepInto' | 'stepOut'): Promise<void> {
    this.paused = Promise.withResolvers();
    await this.request(`Debugger.${kind}`);
    // A step can be endless.
    const timeout = sleep(STEP_TIMEOUT_MS, { ref: false }).then(() => 'timeout');
    if ((await Promise.race([this.paused.promise, timeout])) === 'timeout') await this.pause();
  }

  close(): void {
    open.delete(this);
    this.sessions.messages.off(this.sessionId, this.onMessage);
    if (this.isDebugging) void this.request('Debugger.disable');
  }

  private request(method: string, params?: object): Promise<Reply> {
    return new Promise((resolve) => {
      lastRequest += 1;
      this.onReply.set(lastRequest, resolve);
      this.sessions.send(this.sessionId, JSON.stringify({ id: lastRequest, method, params }));
    });
  }
}

/** `process.exit()` would wait for a paused thread forever. */
function closeAll(): void {
  for (const inspector of open) inspector.close();
  shared?.close();
}

let shared: ThreadSessions | undefined;
let lastRequest = 0;
const open = new Set<ThreadInspector>();
const STEP_TIMEOUT_MS = 100;

interface Reply {
  readonly id?: number;
  /** Set in notifications. */
  readonly method?: string;
  readonly result?: { readonly result?: { readonly value?: unknown } };
}
