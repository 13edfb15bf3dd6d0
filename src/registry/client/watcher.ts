import {
  Backoff,
  type Clock,
  IdleTimer,
  isPermanentRejection,
  LIMITS,
  type Logger,
  operationError,
  type Random,
  RpcError,
  type Timer,
} from '../../base/index.js';
import type { Directors, KnownDirector } from '../../discovery/index.js';
import {
  type BackoffOptions,
  CallCarrier,
  isMoved,
  methodRef,
  type NodeChannel,
  silenceLimitMs,
} from '../../rpc/index.js';
import type { WatchMessage } from '../messages.js';
import { RegistryService } from '../service.js';
import type { WorkerRecord } from '../worker-record.js';
import { WatchDecoder } from './watch-decoder.js';
import type { WorkerTable } from './worker-table.js';

export interface RegistryWatcherDependencies {
  readonly directors: Directors;
  readonly clock: Clock;
  readonly random: Random;
  /** Backoff between rounds through the directors while none can be reached. */
  readonly reconnect: BackoffOptions;
  readonly logger: Logger;
  /** The table that the watcher keeps up to date. */
  readonly table: WorkerTable;
  /** Follows only the directors, so that the table stays empty. Default false. @internal */
  readonly directorsOnly?: boolean | undefined;
  /** Receives the deny list of each director that is watched, before any worker that this director names. @internal */
  readonly onDenied?: ((fingerprints: readonly string[]) => void) | undefined;
}

/**
 * Keeps a `WorkerTable` in sync with the registry of a director. While no director can be reached, the table keeps its
 * contents, and the watcher tries the directors one by one, with backoff.
 */
export class RegistryWatcher {
  readonly directors: Directors;
  private readonly deps: RegistryWatcherDependencies;
  private readonly ended = new AbortController();
  private readonly synced = Promise.withResolvers<void>();
  private running: Promise<void> | undefined;
  private readonly backoff: Backoff;
  private connected = false;
  /** Set when a message did not fit the table, which a resumed watch would only send again. */
  private needsSnapshot = false;
  private error: RpcError | undefined;
  /** Set while no director confirms which workers are busy. */
  private busyEnd: Timer | undefined;
  /** Fires when the watched director knows all live workers. */
  private settling: Timer | undefined;

  constructor(deps: RegistryWatcherDependencies) {
    this.deps = deps;
    this.backoff = new Backoff(deps, deps.reconnect);
    this.directors = deps.directors;
    this.synced.promise.catch(() => undefined);
  }

  /** Whether a director keeps the table up to date at the moment. */
  get isConnected(): boolean {
    return this.connected;
  }

  /** Why the last attempt failed; `undefined` while a director is being watched, and before the first failure. */
  get lastError(): RpcError | undefined {
    return this.error;
  }

  /** The channel to the watched director, for calls to it. */
  get director(): NodeChannel | undefined {
    return this.connected ? this.directors.near.channel : undefined;
  }

  /** Aborted with `CLOSED` when the watcher is closed. */
  get closed(): AbortSignal {
    return this.ended.signal;
  }

  start(): void {
    this.running ??= this.run();
  }

  /**
   * Resolves with the first snapshot.
   *
   * @throws RpcError `CONNECT_FAILED` when there was none within `timeoutMs`; the watcher keeps trying
   */
  async firstSnapshot(timeoutMs: number): Promise<void> {
    const { clock } = this.deps;
    const timeout = Promise.withResolvers<void>();
    const timer = clock.setTimer(timeoutMs, () => {
      const names = String(this.directors);
      const cause = this.error === undefined ? '' : `: ${this.error.message}`;
      const message = `no director answered within ${timeoutMs} ms (tried ${names})${cause}`;
      timeout.reject(operationError('CONNECT_FAILED', message, { cause: this.error }));
    });
    try {
      await Promise.race([this.synced.promise, timeout.promise]);
    } finally {
      timer.cancel();
    }
  }

  async close(): Promise<void> {
    if (this.ended.signal.aborted) return;
    this.ended.abort(RpcError.of('CLOSED', 'the client was closed'));
    this.synced.reject(this.ended.signal.reason);
    await this.running;
  }

  private async run(): Promise<void> {
    const { clock, logger } = this.deps;
    const { directors, backoff } = this;
    while (!this.ended.signal.aborted) {
      try {
        if (directors.current === undefined || directors.near.isLost) {
          await directors.find(backoff.failures, this.ended.signal);
        }
        while (!this.ended.signal.aborted) await this.watchUntilMoved(directors.near);
      } catch (thrown) {
        if (this.ended.signal.aborted) break;
        this.error = RpcError.from(thrown);
        if (this.error.reason === 'PEER_VIOLATION' && this.connected) this.needsSnapshot = true;
        // A retry may succeed, because a certificate can be replaced, but a caller that awaits startup must get the
        // error.
        if (isPermanentRejection(this.error)) this.synced.reject(this.error);
        logger.debug({ directors: String(directors), error: this.error.message }, 'registry watch ended');
      }
      this.connected = false;
      this.busyEnd ??= clock.setTimer(BUSY_KEPT_MS, () => this.deps.table.setBusy([]), { unref: true });
      // The backoff only grows once all directors have been tried.
      await backoff.wait(this.ended.signal, Math.floor(backoff.failures / directors.size));
    }
    this.connected = false;
    this.busyEnd?.cancel();
    this.settling?.cancel();
  }

  /** Watches a director until its connection is replaced, or the node has moved to another one. */
  private async watchUntilMoved(director: KnownDirector): Promise<void> {
    const { channel, name } = director;
    const { clock, table, directorsOnly = false } = this.deps;
    const watch = new AbortController();
    const stop = (): void => watch.abort(this.ended.signal.reason);
    this.ended.signal.addEventListener('abort', stop, { once: true });
    const onSilence = (sinceMs: number): void => {
      watch.abort(RpcError.of('CONNECTION_LOST', `director ${name} ${this.silenceText()}`));
      director.onSilence(sinceMs);
    };
    const abandon = (): void => watch.abort(null);
    director.watches.add(abandon);
    channel.connect(); // The watcher has its own backoff.
    const carrier = new CallCarrier(channel);
    const idle = new IdleTimer(clock, this.connectTimeoutMs(), onSilence, () => carrier.heardMs);
    try {
      const { onCarrier } = carrier;
      const options = { priority: 'control', signal: watch.signal, timeoutMs: 0, onCarrier } as const;
      const position = this.needsSnapshot ? { epoch: table.position?.epoch } : table.position;
      const denyList = this.deps.onDenied !== undefined;
      // Every watch begins with a deny list, but the director does not send an empty one.
      this.deps.onDenied?.([]);
      const messages = channel.serverStream(WATCH, { compact: true, directorsOnly, denyList, ...position }, options);
      const decoder = new WatchDecoder(table);
      const snapshot: WorkerRecord[] = [];
      for await (const message of messages) this.onMessage(decoder.decode(message), snapshot, idle);
      throw RpcError.of('CONNECTION_LOST', `director ${name} ended the watch`);
    } catch (thrown) {
      const error = watch.signal.aborted ? watch.signal.reason : thrown;
      if (error === null || isMoved(error)) return;
      if (!this.ended.signal.aborted) director.isLost = true;
      throw error;
    } finally {
      director.watches.delete(abandon);
      idle.stop();
      this.ended.signal.removeEventListener('abort', stop);
    }
  }

  private silenceText(): string {
    return this.connected ? 'has stopped responding' : 'does not answer';
  }

  /**
   * While there are other directors to try, one that does not answer is abandoned quickly. The timeout grows with every
   * round.
   */
  private connectTimeoutMs(): number {
    const { size } = this.directors;
    const round = Math.floor(this.backoff.failures / size);
    return size === 1 ? CONNECT_TIMEOUT_MS : Math.min(CONNECT_TIMEOUT_MS, (round + 1) * ROUND_TIMEOUT_MS);
  }

  private onMessage(message: WatchMessage, snapshot: WorkerRecord[], idle: IdleTimer): void {
    const { table, clock } = this.deps;
    idle.restart();
    switch (message.type) {
      case 'denied':
        this.deps.onDenied?.(message.fingerprints);
        return;
      case 'snapshot': {
        idle.setTimeoutMs(silenceLimitMs(message.heartbeatMs));
        this.learn(message.directors);
        // Every worker has a lease.
        if (snapshot.length + message.workers.length > LIMITS.kvLeasesMax) {
          throw RpcError.of(
            'PEER_VIOLATION',
            `the director sent a snapshot of more than ${LIMITS.kvLeasesMax} workers`,
          );
        }
        snapshot.push(...message.workers);
        table.announceLapsed(message.lapsed ?? []);
        if (message.more) return;
        const { epoch, revision, settledInMs } = message;
        const nowMs = clock.nowMs();
        table.reset({ epoch, revision, workers: snapshot.splice(0) }, nowMs + settledInMs, nowMs);
        this.needsSnapshot = false;
        this.settling?.cancel();
        if (settledInMs > 0) this.settling = clock.setTimer(settledInMs, () => this.onSettled(), { unref: true });
        this.onSynced();
        return;
      }
      case 'resumed':
        idle.setTimeoutMs(silenceLimitMs(message.heartbeatMs));
        this.learn(message.directors);
        this.onSynced();
        return;
      case 'changes':
        table.apply(message.changes);
        break;
      case 'heartbeat':
        table.advanceTo(message.revision);
        break;
      case 'directors':
        this.learn(message.directors);
        break;
      case 'liveness':
        this.busyEnd?.cancel();
        this.busyEnd = undefined;
        table.setBusy(message.busy ?? []);
        table.setDoubted(message.suspected, message.failed);
        break;
      case 'livenessChanges':
        table.applyLiveness(message);
        break;
    }
    table.removeUnconfirmed(clock.nowMs());
  }

  private onSettled(): void {
    if (this.connected) this.deps.table.removeUnconfirmed(this.deps.clock.nowMs());
  }

  private learn(directors: readonly string[] | undefined): void {
    if (directors !== undefined) this.directors.learn(directors);
  }

  private onSynced(): void {
    this.backoff.reset();
    this.directors.shuffle();
    this.connected = true;
    this.error = undefined;
    this.synced.resolve();
  }
}

const WATCH = methodRef(RegistryService, 'watch');
/** Longest time for connecting to a director and receiving its first message, before the next one is tried. */
const CONNECT_TIMEOUT_MS = 3_000;
const ROUND_TIMEOUT_MS = 1_000;
/** Long enough to find another director. After that, a busy worker cannot be distinguished from a dead one. */
const BUSY_KEPT_MS = 10_000;
