import type { RpcError } from '../../../base/index.js';
import { withWorkerId } from '../../balancing/filter.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { QueuedCall, Slot } from '../queue/subqueue.js';
import type { Wait, Wake } from '../waiting-calls.js';
import type { Picker } from './picker.js';

/** The wait of a call for a slot at the owner of its partition. To the client's queue, it is a call that names that worker. */
export class OwnerSlot implements QueuedCall, Wait {
  readonly call: QueuedCall['call'];
  readonly needsSlot = true;
  readonly sequence: number;
  private readonly picker: Picker;
  private readonly isNew: boolean;
  private readonly isOwner: () => boolean;
  private wake: Wake | undefined;

  /**
   * @param previous the call's last wait, whose position in the queue it keeps
   * @param isOwner whether the call still belongs to that worker; if not, the wait ends
   */
  constructor(picker: Picker, { record }: RemoteWorker, previous: OwnerSlot | undefined, isOwner: () => boolean) {
    const { env, method, input, options, startedAtMs, deadlineMs, isExempt = false, queueBudget } = picker.call;
    const named = { ...options, filter: withWorkerId(undefined, record.id), hashKey: undefined };
    this.call = { method, input, options: named, startedAtMs, deadlineMs, isExempt, queueBudget, failedAt: undefined };
    this.sequence = previous?.sequence ?? env.queue.nextSequence();
    this.picker = picker;
    this.isNew = previous === undefined;
    this.isOwner = isOwner;
  }

  subscribe(wake: Wake): () => void {
    const { clock, queue } = this.picker.call.env;
    const check = (): void => {
      if (this.isOwner()) timer = clock.setTimer(CHECK_MS, check);
      else wake();
    };
    let timer = clock.setTimer(CHECK_MS, check);
    this.wake = wake;
    const dequeue = queue.add(this, this.isNew);
    return () => {
      timer.cancel();
      dequeue();
    };
  }

  explain(): RpcError {
    return this.picker.call.env.queue.timeoutError(this.call);
  }

  grant(worker: RemoteWorker, slot: Slot | undefined): void {
    this.picker.slot = slot;
    this.picker.isGranted = slot !== undefined;
    this.wake?.(worker);
  }

  reject(error: RpcError): void {
    this.wake?.(error);
  }
}

const CHECK_MS = 200;
