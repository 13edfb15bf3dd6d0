import type { RpcError } from '../../../base/index.js';
import { readUnready, type SlotGrant } from '../../../rpc/index.js';
import type { ClientReporter, QueueReport } from '../../client-reporter.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import { MethodQueue, type MethodQueueDependencies } from './method-queue.js';
import { SlotStream, type SlotStreamListener } from './slot-stream.js';
import { type QueuedCall, QueueEntry } from './subqueue.js';

export interface CallQueueDependencies extends Omit<MethodQueueDependencies, 'streamTo'> {
  /** The option `rpc.queuedCallsMax`. */
  readonly callsMax: number;
  readonly reporter: Pick<ClientReporter, 'reportQueues'>;
}

/** The calls of a client that wait for a slot or for a worker, by method. */
export class CallQueue implements SlotStreamListener {
  private readonly deps: CallQueueDependencies;
  private readonly methods = new Map<string, MethodQueue>();
  private readonly streams = new WeakMap<RemoteWorker, SlotStream>();
  private lastSequence = 0;

  constructor(deps: CallQueueDependencies) {
    this.deps = deps;
  }

  nextSequence(): number {
    this.lastSequence += 1;
    return this.lastSequence;
  }

  hasWaiting(method: string): boolean {
    return this.methods.size > 0 && (this.methods.get(method)?.size ?? 0) > 0;
  }

  /**
   * Queues a call, and returns a function that removes it if it still waits.
   *
   * @param isNew false for a requeued call, which is exempt from the queue limit
   */
  add(queued: QueuedCall, isNew: boolean): () => void {
    const { callsMax, reporter } = this.deps;
    const queue = this.queueOf(queued.call.method.name);
    const entry = new QueueEntry(queued);
    if (isNew) queue.sendOrAdd(entry, callsMax);
    else queue.add(entry, Number.POSITIVE_INFINITY);
    reporter.reportQueues(this);
    return () => queue.dequeue(entry);
  }

  /** The error of a call whose deadline passes in the queue. */
  timeoutError(call: QueuedCall['call']): RpcError {
    return this.queueOf(call.method.name).timeoutError(call);
  }

  /** Must be called when a worker has changed, or has become usable. */
  wake(worker: RemoteWorker): void {
    for (const queue of this.methods.values()) queue.wake(worker);
  }

  /** Returns the methods with waiting calls or busy slots, and forgets the others unless they are overloaded. */
  report(): QueueReport[] {
    return [...this.methods].flatMap(([method, queue]) => {
      const reports = queue.report();
      if (reports.length === 0 && !queue.groups.isOverloaded(this.deps.clock.nowMs())) this.methods.delete(method);
      return reports;
    });
  }

  onGrant(worker: RemoteWorker, grant: SlotGrant): void {
    const { method, slots: unused } = grant;
    if (grant.unready !== undefined) worker.setUnready(readUnready(grant));
    const queue = this.methods.get(method);
    if (queue !== undefined) queue.onGrant(worker, grant);
    else this.streamTo(worker).request({ method, count: 0, priority: 'data', waitedMs: 0, isProbe: false, unused });
  }

  onReset(worker: RemoteWorker): void {
    this.wake(worker);
  }

  private queueOf(method: string): MethodQueue {
    let queue = this.methods.get(method);
    if (queue === undefined) {
      queue = new MethodQueue(method, {
        ...this.deps,
        streamTo: (worker) => this.streamTo(worker),
      });
      this.methods.set(method, queue);
    }
    return queue;
  }

  private streamTo(worker: RemoteWorker): SlotStream {
    let stream = this.streams.get(worker);
    if (stream === undefined) {
      stream = new SlotStream(worker, this.deps.clock, this);
      this.streams.set(worker, stream);
    }
    return stream;
  }
}
