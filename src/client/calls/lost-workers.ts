import type { RpcError } from '../../base/index.js';
import type { WorkerRecord } from '../../registry/index.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import type { CallView } from './pickers/picker.js';

/**
 * The guard against poison calls. It tracks the workers whose connection was lost while they may have been running one
 * call. The call may have crashed or hung them, so it may take down at most half of the workers that serve it. Two are
 * always allowed, or no call could fail over from a worker that died for another reason.
 *
 * A crash looks like a broken network path. So a worker stays on this list until the same process responds again, and
 * it has *ended* only when the registry shows that.
 */
export class LostWorkers {
  private readonly call: CallView;
  private losses: Loss[] = [];

  constructor(call: CallView) {
    this.call = call;
  }

  add({ record }: RemoteWorker): void {
    const others = this.losses.filter((loss) => !isSameProcess(loss.record, record));
    const nowMs = this.call.env.clock.nowMs();
    this.losses = [...others, { record, atMs: nowMs, registeredMs: nowMs }];
  }

  /** Pings the workers that the client still knows, so that those that are alive leave the list. */
  probe(): void {
    for (const loss of this.losses) {
      const worker = this.known(loss);
      if (worker !== undefined) this.call.env.workers.probe(worker);
    }
  }

  /**
   * Counts the workers that have not responded since.
   *
   * @param running workers that count too, because they are running the call
   */
  countSilent(running: readonly RemoteWorker[] = []): number {
    this.losses = this.losses.filter((loss) => this.known(loss)?.hasRespondedSince(loss.atMs) !== true);
    const others = running.filter((worker) => !this.losses.some(({ record }) => isSameProcess(record, worker.record)));
    return this.losses.length + others.length;
  }

  /** Counts the silent workers whose process is not registered. */
  countUnregistered(): number {
    return this.losses.filter((loss) => !this.isRegistered(loss)).length;
  }

  /** Counts the silent workers that were restarted, have left, or have been unregistered for {@link ABSENCE_MS_MAX}. */
  countEnded(): number {
    const { workers, clock } = this.call.env;
    const nowMs = clock.nowMs();
    let count = 0;
    for (const loss of this.losses) {
      const { id, state } = loss.record;
      const isRestarted = workers.get(id) !== undefined && this.known(loss) === undefined;
      if (this.isRegistered(loss)) loss.registeredMs = nowMs;
      else if (isRestarted || state === 'draining') count += 1;
      else if (nowMs - loss.registeredMs >= ABSENCE_MS_MAX) count += 1;
    }
    return count;
  }

  /** Whether a call that may have taken down this many workers may be sent to one more. */
  mayRiskAnother(lostCount = this.countSilent()): boolean {
    if (lostCount < 2) return true;
    const running = this.call.route().workers.filter(({ standing }) => standing.presence === 'running');
    return 2 * (lostCount + 1) <= running.length;
  }

  /** The error of a call that this guard stops. */
  finalError(last: RpcError): RpcError {
    const why = `${this.countSilent()} workers were lost while they ran this call, so it is not retried`;
    return last.copy({ retryable: false }, `${last.message}; ${why}`);
  }

  /** A lapsed worker that responds counts as registered. */
  private isRegistered(loss: Loss): boolean {
    return this.known(loss)?.standing.presence === 'running';
  }

  private known({ record }: Loss): RemoteWorker | undefined {
    const worker = this.call.env.workers.get(record.id);
    return worker !== undefined && isSameProcess(worker.record, record) ? worker : undefined;
  }
}

/** How long a call waits for a worker whose lease has expired. The worker may only be cut off from the directors. */
export const ABSENCE_MS_MAX = 60_000;

interface Loss {
  readonly record: WorkerRecord;
  readonly atMs: number;
  /** When the process was last seen in the registry. */
  registeredMs: number;
}

function isSameProcess(a: WorkerRecord, b: WorkerRecord): boolean {
  return a.id === b.id && a.instance === b.instance;
}
