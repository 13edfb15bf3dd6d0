import type { Clock, Timer } from '../../../base/index.js';
import {
  isSlotGrant,
  methodRef,
  type SlotGrant,
  SlotOutbox,
  type SlotRequest,
  SlotService,
} from '../../../rpc/index.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';

export interface SlotStreamListener {
  onGrant(worker: RemoteWorker, grant: SlotGrant): void;
  /** A worker has discarded all slot requests. */
  onReset(worker: RemoteWorker): void;
}

/** The stream over which a client requests slots from one worker, for all methods. It is open only while needed. */
export class SlotStream {
  private readonly worker: RemoteWorker;
  private readonly clock: Clock;
  private readonly listener: SlotStreamListener;
  private outbox: SlotOutbox<SlotRequest> | undefined;
  /** Whether the stream has ended and may not be opened again yet. */
  private isBackingOff = false;
  /** The methods with a request that the worker may not have fulfilled. */
  private readonly requested = new Set<string>();
  private usedMs = 0;
  private idleTimer: Timer | undefined;

  constructor(worker: RemoteWorker, clock: Clock, listener: SlotStreamListener) {
    this.worker = worker;
    this.clock = clock;
    this.listener = listener;
  }

  /** Replaces the request for a method. */
  request(request: SlotRequest): void {
    const { method, count, unused } = request;
    if (count === 0 && !this.requested.delete(method) && unused.length === 0) return;
    this.worker.isAskedForSlots = this.requested.size > 0 || (count > 0 && !this.isBackingOff);
    if (count > 0 && this.outbox === undefined && !this.isBackingOff) void this.runExchange();
    if (this.outbox === undefined) return;
    if (count > 0) this.requested.add(method);
    unused.push(...(this.outbox.get(method)?.unused ?? []));
    this.outbox.put(request);
    this.usedMs = this.clock.nowMs();
  }

  private async runExchange(): Promise<void> {
    const { worker, clock, listener } = this;
    const outbox = new SlotOutbox<SlotRequest>();
    this.outbox = outbox;
    let pauseMs = PAUSE_MS;
    const abandoned = new AbortController();
    // A connection that was replaced stays open until its last call has ended. If it has expired, the worker ends none.
    const stopListening = worker.channel.onReplaced(() => {
      pauseMs = 0;
      abandoned.abort();
    });
    this.closeWhenIdle(outbox);
    try {
      for await (const grant of worker.channel.bidiStream(EXCHANGE, outbox, { signal: abandoned.signal, ...OPTIONS })) {
        if (!isSlotGrant(grant)) break;
        listener.onGrant(worker, grant);
      }
    } catch {
      // However the stream has ended, `onReset` repeats the requests.
    }
    stopListening();
    outbox.close();
    this.idleTimer?.cancel();
    this.outbox = undefined;
    this.requested.clear();
    worker.isAskedForSlots = false;
    this.isBackingOff = true;
    const resume = (): void => {
      this.isBackingOff = false;
      listener.onReset(worker);
    };
    clock.setTimer(pauseMs, resume, { unref: true });
  }

  private closeWhenIdle(outbox: SlotOutbox<SlotRequest>): void {
    const check = (): void => {
      if (this.requested.size === 0 && this.clock.nowMs() - this.usedMs >= IDLE_MS) outbox.close();
      else this.closeWhenIdle(outbox);
    };
    this.idleTimer = this.clock.setTimer(IDLE_MS, check, { unref: true });
  }
}

const EXCHANGE = methodRef(SlotService, 'exchange');
const OPTIONS = { priority: 'control', waitForReady: true, timeoutMs: 0 } as const;
const PAUSE_MS = 50;
const IDLE_MS = 10_000;
