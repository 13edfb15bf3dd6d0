import { RpcError } from '../../../base/index.js';
import type { SlotGrant } from '../../../rpc/index.js';
import type { ClientReporter, QueueReport } from '../../client-reporter.js';
import type { WorkerLink } from '../../workers/link.js';
import type { QueuedCall } from './line.js';
import { MethodQueue, type MethodQueueDependencies } from './method-queue.js';
import { SlotStream, type SlotStreamListener } from './slot-stream.js';

export interface CallQueueDependencies extends Omit<MethodQueueDependencies, 'streamTo'> {
  /** The option `rpc.queuedCallsMax`. */
  readonly callsMax: number;
  readonly reporter: Pick<ClientReporter, 'followQueues'>;
}

/** The calls of a client that wait for a slot or for a worker, by method. */
export class CallQueue implements SlotStreamListener {
  private readonly deps: CallQueueDependencies;
  private readonly methods = new Map<string, MethodQueue>();
  private readonly streams = new WeakMap<WorkerLink, SlotStream>();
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

  /** False for a worker that is known to grant no slots. */
  mayGrant(link: WorkerLink): boolean {
    return this.streams.get(link)?.isSupported ?? true;
  }

  /** @param isNew false for a requeued call, which is exempt from the queue limit */
  add(call: QueuedCall, isNew: boolean): void {
    const { callsMax, reporter } = this.deps;
    const { name } = call.method;
    const queue = this.queueOf(name);
    if (isNew && queue.size >= callsMax) {
      call.fail(RpcError.of('QUEUE_FULL', `${callsMax} calls of ${name} are already queued (rpc.queuedCallsMax)`));
      return;
    }
    queue.add(call);
    reporter.followQueues(this);
  }

  /** Must be called when the workers have changed, or one has become usable. */
  wake(): void {
    for (const queue of this.methods.values()) queue.wake();
  }

  /** Returns the methods with waiting calls or busy slots, and forgets the others. */
  report(): QueueReport[] {
    const reports: QueueReport[] = [];
    for (const [method, queue] of this.methods) {
      const { size: waiting, busySlots } = queue;
      if (waiting + busySlots === 0) this.methods.delete(method);
      else reports.push({ method, waiting, oldestWaitMs: queue.oldestWaitMs(), busySlots });
    }
    return reports;
  }

  onGrant(link: WorkerLink, grant: SlotGrant): void {
    const { method, slots: unused } = grant;
    const queue = this.methods.get(method);
    if (queue !== undefined) queue.onGrant(link, grant);
    else this.streamTo(link).request({ method, count: 0, priority: 'data', waitedMs: 0, isProbe: false, unused });
  }

  onReset(): void {
    this.wake();
  }

  private queueOf(method: string): MethodQueue {
    let queue = this.methods.get(method);
    if (queue === undefined) {
      queue = new MethodQueue(method, { ...this.deps, streamTo: (link) => this.streamTo(link) });
      this.methods.set(method, queue);
    }
    return queue;
  }

  private streamTo(link: WorkerLink): SlotStream {
    let stream = this.streams.get(link);
    if (stream === undefined) {
      stream = new SlotStream(link, this.deps.clock, this);
      this.streams.set(link, stream);
    }
    return stream;
  }
}
