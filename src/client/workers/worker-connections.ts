import type { Clock } from '../../base/index.js';
import { HANDSHAKES_MAX } from '../../rpc/index.js';
import { ownLoadOf } from '../balancing/route.js';
import { HANDSHAKE_CHECKS_MAX, type RemoteWorker } from './remote-worker.js';

export interface WorkerConnectionsDependencies {
  readonly clock: Clock;
  /** The number of workers to which the client may be connected at a time. */
  readonly connectedMax: number;
  /** Closes a worker's channel, and calls {@link WorkerConnections.forget}. */
  readonly disconnect: (worker: RemoteWorker) => void;
}

/**
 * Decides when a client connects to a worker that a call needs, and when it disconnects. At the limit, the least recently
 * used connection makes room, and if all have calls, the new one waits. A broadcast to thousands of workers also waits
 * here, because in the dialer's queue, ordinary calls and directors would wait behind it.
 */
export class WorkerConnections {
  private readonly deps: WorkerConnectionsDependencies;
  /** The workers whose channels are connected or trying to connect. */
  private readonly connected = new Set<RemoteWorker>();
  /** The workers whose `isDialing` is set, with the number of checks since their handshakes began. */
  private readonly dialing = new Map<RemoteWorker, number>();
  /** The workers that wait for their turn to connect, the oldest first. */
  private readonly waiting = new Set<RemoteWorker>();
  /** Those of them that are in a subset. They go first, so that a broadcast does not delay ordinary calls. */
  private readonly urgent = new Set<RemoteWorker>();

  constructor(deps: WorkerConnectionsDependencies) {
    this.deps = deps;
  }

  get size(): number {
    return this.connected.size;
  }

  /** Whether a handshake is running that is not overdue. */
  get isDialing(): boolean {
    return this.dialing.size > 0;
  }

  /** Whether the client is at its limit, and all its connections are in use. */
  get isSaturated(): boolean {
    if (this.connected.size < this.deps.connectedMax) return false;
    for (const worker of this.connected) if (!isInUse(worker)) return false;
    return true;
  }

  disconnectIfUnused(worker: RemoteWorker): void {
    if (this.connected.has(worker) && !isInUse(worker)) this.deps.disconnect(worker);
  }

  /** A call needs a connection to a worker. Returns what it has to wait for, or `undefined` if it may connect now. */
  request(worker: RemoteWorker): string | undefined {
    if (this.waiting.size === 0 && this.admit(worker)) return undefined;
    this.waiting.add(worker);
    const { connectedMax, clock } = this.deps;
    if (clock.nowMs() - worker.usedMs < URGENT_MS) this.urgent.add(worker);
    return this.connected.size + this.waiting.size > connectedMax
      ? `this client is busy with ${connectedMax} other workers, which is all that its transport.connectionsMax allows`
      : 'this client is still connecting to other workers';
  }

  /** Must be called when the state of a worker's channel has changed. */
  onState(worker: RemoteWorker): void {
    const { connection } = worker;
    if (connection === 'idle' || connection === 'closed') return;
    this.connected.add(worker);
    this.waiting.delete(worker);
    this.urgent.delete(worker);
    if (connection === 'connecting' || !this.endDial(worker) || this.waiting.size === 0) return;
    // The channel first has to send the calls that have waited for it.
    void Promise.resolve().then(() => this.admitWaiting());
  }

  /** Must be called when a worker's channel is closed. */
  forget(worker: RemoteWorker): void {
    this.connected.delete(worker);
    this.waiting.delete(worker);
    this.urgent.delete(worker);
    this.endDial(worker);
  }

  /**
   * Must be called about every 100 ms.
   *
   * @param closesIdle whether the cluster is so large that unused connections are closed
   */
  check(nowMs: number, closesIdle: boolean): void {
    for (const [worker, checks] of this.dialing) {
      if (checks < HANDSHAKE_CHECKS_MAX) this.dialing.set(worker, checks + 1);
      else this.endDial(worker, true);
    }
    for (const worker of this.connected) {
      worker.handshakeChecks = worker.connection === 'connecting' ? worker.handshakeChecks + 1 : 0;
      if (isInUse(worker)) worker.usedMs = nowMs;
      else if (closesIdle && isExpendable(worker, nowMs)) this.deps.disconnect(worker);
    }
    this.admitWaiting();
  }

  private admitWaiting(): void {
    for (const queue of [this.urgent, this.waiting]) {
      for (const worker of queue) {
        if (!isInUse(worker) && !worker.standing.isDemoted) this.deps.disconnect(worker);
        else if (this.admit(worker)) worker.channel.connect();
        else return;
      }
    }
  }

  private admit(worker: RemoteWorker): boolean {
    if (this.dialing.size >= HANDSHAKES_MAX || !this.makeRoom()) return false;
    this.dialing.set(worker, 0);
    worker.isDialing = true;
    worker.isDialOverdue = false;
    worker.keep(this.deps.clock.nowMs());
    return true;
  }

  private makeRoom(): boolean {
    if (this.connected.size < this.deps.connectedMax) return true;
    let oldest: RemoteWorker | undefined;
    for (const worker of this.connected) {
      if (!isInUse(worker) && (oldest === undefined || lastUseMs(worker) < lastUseMs(oldest))) oldest = worker;
    }
    if (oldest !== undefined) this.deps.disconnect(oldest);
    return oldest !== undefined;
  }

  private endDial(worker: RemoteWorker, isOverdue = false): boolean {
    if (!this.dialing.delete(worker)) return false;
    worker.isDialing = false;
    worker.isDialOverdue = isOverdue;
    worker.refreshStanding();
    return true;
  }
}

function isInUse(worker: RemoteWorker): boolean {
  return ownLoadOf(worker) > 0 || worker.isAskedForSlots || worker.isProbed;
}

/** The channel to an unhealthy worker stays open, so that the client finds out about its recovery without risking calls. */
function isExpendable(worker: RemoteWorker, nowMs: number): boolean {
  if (worker.isReleased) return true;
  const isHealthy = worker.connection === 'ready' && !worker.suspected && worker.unready === undefined;
  return isHealthy && nowMs - lastUseMs(worker) >= IDLE_MS;
}

function lastUseMs({ usedMs, answeredMs }: RemoteWorker): number {
  return Math.max(usedMs, answeredMs);
}

/** In a large cluster, an unused connection is closed after this time. The next one resumes its TLS session. */
const IDLE_MS = 60_000;
/** A subset in use marks its workers as used more often than this. */
const URGENT_MS = 1_000;
