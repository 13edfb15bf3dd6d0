import type { Debugger, Session } from 'node:inspector';
import { setImmediate as nextIteration, setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, type Worker } from 'node:worker_threads';
import { deferred } from '../../base/index.js';

/**
 * An inspector session with a thread of this process; it opens no port. The thread answers even in an endless loop, a
 * regular expression or `Atomics.wait`, but not while it runs native code.
 */
export class ThreadInspector {
  private readonly session: Session;
  private readonly attached = deferred<void>();
  private sessionId: string | undefined;
  /** The index is the id of the request. */
  private readonly onReply: ((reply: Reply) => void)[] = [];
  private paused = deferred<readonly CallFrame[]>();

  /** Runs `use` with a session. Resolves with false if the thread exits first, or the runtime provides no inspector. */
  static async with(thread: Worker, use: (inspector: ThreadInspector) => Promise<boolean>): Promise<boolean> {
    const exited = deferred<boolean>();
    const onExit = (): void => exited.resolve(false);
    let inspector: ThreadInspector | undefined;
    thread.once('exit', onExit);
    try {
      const { Session } = await import('node:inspector');
      inspector = new ThreadInspector(new Session(), thread.threadId);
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

  private constructor(session: Session, threadId: number) {
    this.session = session;
    if (isMainThread) session.connect();
    else session.connectToMainThread();
    session.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
      if (!workerInfo.title.startsWith(`[worker ${threadId}]`)) return;
      this.sessionId = sessionId;
      this.attached.resolve();
    });
    session.on('NodeWorker.receivedMessageFromWorker', ({ params }) => {
      const message = JSON.parse(params.message) as Reply;
      if (message.id !== undefined) this.onReply[message.id]?.(message);
      else if (message.method === 'Debugger.paused') this.paused.resolve(message.params?.callFrames ?? []);
    });
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
    if (open.add(this).size === 1) process.on('exit', closeAll);
  }

  /** Evaluates `expression` on top of the code that the thread is running. */
  async isTrue(expression: string): Promise<boolean> {
    const { result } = await this.request('Runtime.evaluate', { expression, silent: true, disableBreaks: true });
    return result?.result?.value === true;
  }

  /** Resolves when the thread is paused. The end of the session resumes it. */
  async pause(): Promise<void> {
    // Sent together, because a loop of slow native calls rarely checks for requests.
    await Promise.all([this.request('Debugger.enable'), this.request('Debugger.pause'), this.paused.promise]);
  }

  /**
   * Whether native code may have called the paused code during a property access. V8 can restart all frames above the first
   * that calls native code, or is an async function or generator.
   */
  async mayBeInNativeAccessor(): Promise<boolean> {
    const frames = await this.paused.promise;
    const caller = frames.find(({ canBeRestarted }) => !canBeRestarted);
    if (caller === undefined || caller === frames[0]) return false;
    const start = caller.location;
    const end = { ...start, columnNumber: (start.columnNumber ?? 0) + 1 };
    const { result } = await this.request('Debugger.getPossibleBreakpoints', { start, end });
    return result?.locations?.[0]?.type !== 'call';
  }

  /** Resumes the thread for one step, and resolves when it is paused again. */
  async step(kind: 'stepInto' | 'stepOut'): Promise<void> {
    this.paused = deferred();
    await this.request(`Debugger.${kind}`);
    // A step can be endless.
    const timeout = sleep(STEP_TIMEOUT_MS, 'timeout', { ref: false });
    if ((await Promise.race([this.paused.promise, timeout])) === 'timeout') await this.pause();
  }

  close(): void {
    if (open.delete(this) && open.size === 0) process.off('exit', closeAll);
    // Disconnecting alone can leave the thread paused.
    void this.request('Debugger.disable');
    this.session.disconnect();
  }

  private async request(method: string, params?: object): Promise<Reply> {
    while (this.sessionId === undefined) await this.attached.promise;
    const { sessionId } = this;
    return await new Promise((resolve) => {
      const message = JSON.stringify({ id: this.onReply.length, method, params });
      this.onReply.push(resolve);
      this.session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
    });
  }
}

/** `process.exit()` would wait for a paused thread forever. */
function closeAll(): void {
  for (const inspector of open) inspector.close();
}

const open = new Set<ThreadInspector>();
const STEP_TIMEOUT_MS = 100;

type CallFrame = Debugger.CallFrame & { readonly canBeRestarted?: boolean };

interface Reply {
  readonly id?: number;
  /** Set in notifications. */
  readonly method?: string;
  readonly params?: { readonly callFrames?: readonly CallFrame[] };
  readonly result?: {
    readonly locations?: readonly Debugger.BreakLocation[];
    readonly result?: { readonly value?: unknown };
  };
}
