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
  private readonly nodeScripts = new Set<string>();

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
      else if (message.params?.url?.startsWith('node:')) this.nodeScripts.add(message.params.scriptId);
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
   * Whether native code outside Node.js has called the paused code; undefined if an async function or generator hides that.
   * V8 can restart all frames above the first that calls native code or is such a function.
   */
  async hasNativeCaller(): Promise<boolean | undefined> {
    const frames = await this.paused.promise;
    const start = frames.find(({ canBeRestarted }) => !canBeRestarted)?.functionLocation;
    if (start === undefined || this.nodeScripts.has(start.scriptId)) return false;
    const { result } = await this.request('Debugger.getScriptSource', { scriptId: start.scriptId });
    const line = result?.scriptSource?.split('\n')[start.lineNumber];
    const isTopLevel = start.lineNumber === 0 && start.columnNumber === 0;
    // WebAssembly has no source.
    return !line || isTopLevel || /\basync\b|\*/.test(line) ? undefined : true;
  }

  /** Resumes the thread for one step, and resolves when it is paused again: with false if the step has not ended. */
  async step(kind: 'stepInto' | 'stepOut'): Promise<boolean> {
    this.paused = deferred();
    await this.request(`Debugger.${kind}`);
    // A step can be endless.
    const timeout = sleep(STEP_TIMEOUT_MS, 'timeout', { ref: false });
    if ((await Promise.race([this.paused.promise, timeout])) !== 'timeout') return true;
    await this.pause();
    return false;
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
  readonly params?: { readonly callFrames?: readonly CallFrame[]; readonly url?: string; readonly scriptId: string };
  readonly result?: { readonly scriptSource?: string; readonly result?: { readonly value?: unknown } };
}
