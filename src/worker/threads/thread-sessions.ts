import { EventEmitter, once } from 'node:events';
import type { Session } from 'node:inspector';
import { isMainThread } from 'node:worker_threads';

/**
 * The inspector's connection to all threads of this process. It is opened once and stays open, because Node.js can crash
 * if a thread exits while `NodeWorker.enable` lists the threads, and hung threads tend to end together.
 */
export class ThreadSessions {
  /** Emits each message from a thread under the id of its session. */
  readonly messages = new EventEmitter().setMaxListeners(0);
  private readonly session: Session;
  /** The title of the thread for each session id. */
  private readonly titles = new Map<string, string>();

  /** @throws if the runtime has no inspector */
  constructor() {
    const inspector = process.getBuiltinModule('node:inspector');
    const session = new inspector.Session().setMaxListeners(0);
    this.session = session;
    if (isMainThread) session.connect();
    else session.connectToMainThread();
    session.on('NodeWorker.attachedToWorker', ({ params }) =>
      this.titles.set(params.sessionId, params.workerInfo.title),
    );
    session.on('NodeWorker.detachedFromWorker', ({ params }) => this.titles.delete(params.sessionId));
    session.on('NodeWorker.receivedMessageFromWorker', ({ params }) =>
      this.messages.emit(params.sessionId, params.message),
    );
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
  }

  /** Resolves with the id of the thread's session. */
  async find(threadId: number, signal: AbortSignal): Promise<string> {
    for (;;) {
      for (const [sessionId, title] of this.titles) if (title.startsWith(`[worker ${threadId}]`)) return sessionId;
      await once(this.session, 'NodeWorker.attachedToWorker', { signal });
    }
  }

  send(sessionId: string, message: string): void {
    this.session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
  }

  close(): void {
    this.session.disconnect();
  }
}
