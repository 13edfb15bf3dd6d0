import {
  deferred,
  formatAddress,
  isLoopback,
  isPermanentRejection,
  isWildcard,
  type Logger,
  linkSignals,
  pause,
  RpcError,
  type SocketAddress,
  STALL_MS,
  waitAtMost,
} from '../../base/index.js';
import {
  type BackoffOptions,
  backoffMs,
  type Carrier,
  type MethodRef,
  methodRef,
  type NodeChannel,
} from '../../rpc/index.js';
import { decodeLeaseReply } from '../messages.js';
import { RegistryService } from '../service.js';
import type { WorkerRegistration, WorkerState } from '../worker-record.js';
import { anyDirectorAt, DirectorLocator, type LocatorDependencies } from './director-locator.js';

export interface RegistrationDependencies extends LocatorDependencies {
  /** Backoff between rounds through the directors while none can be reached. */
  readonly reconnect: BackoffOptions;
  readonly logger: Logger;
  /** Returns the worker's description of itself. Called for every registration. */
  readonly self: () => WorkerRegistration;
  /** Fraction of the lease after which it is renewed. */
  readonly renewRatio: number;
  /**
   * Finds the directors when the node at a given address turned out not to be one. Resolves to an empty list when they
   * are not found in time.
   */
  readonly findDirectors?: (() => Promise<readonly string[]>) | undefined;
  /** Called with the version of the gossip keys that a director reported. */
  readonly onGossipKeys?: ((version: number) => void) | undefined;
  /** Called when a director has sent a new key for session tickets. */
  readonly onTicketKey: (key: Uint8Array) => void;
  /** Resolves when the worker can accept calls, which arrive as soon as it is registered. Default: always. */
  readonly prepare?: ((timeoutMs: number) => Promise<void>) | undefined;
}

export interface RegistrationCounters {
  registrations: number;
  renewals: number;
  /** Attempts to register or to renew that failed. */
  failures: number;
}

/**
 * Keeps a worker registered. It registers at the first director that it can reach, and renews its lease there well
 * before that expires. It registers again when that director is lost or has dropped the registration.
 *
 * The registration ends with {@link close}, or when the lease expires. `server/registration-end.ts` has the directors'
 * side.
 */
export class Registration {
  readonly counters: RegistrationCounters = { registrations: 0, renewals: 0, failures: 0 };
  /** All known directors: the seeds, and those that directors have listed. */
  readonly directors: DirectorLocator;
  private readonly deps: RegistrationDependencies;
  private readonly ended = new AbortController();
  /** Aborted when the description has changed since the last `register` call began. */
  private changed = new AbortController();
  private channel: NodeChannel | undefined;
  private ticketKeyId: string | undefined;
  private state: WorkerState = 'active';
  private registered = false;
  /** The last `register` call, which may have created a record even if it has not succeeded. */
  private registering: Promise<unknown> | undefined;
  private closing: Promise<void> | undefined;
  /** When the search for a director that accepts the registration began; `Infinity` after a warning. */
  private searchMs = 0;
  /** The lease duration that a director last granted; `undefined` before the first registration. */
  private leaseMs: number | undefined;
  /** Recent timer lag of this process. */
  private timerLagMs = 0;
  /** Consecutive calls that no director has answered in time. */
  private unanswered = 0;
  private running: Promise<void> | undefined;
  private readonly registeredOnce = deferred<void>();
  private lastError: RpcError | undefined;
  /** The connection of the last call to a director. */
  private carrier: Carrier | undefined;
  private hasWarnedOfLoopback = false;

  constructor(deps: RegistrationDependencies) {
    this.deps = deps;
    this.directors = new DirectorLocator(deps);
    this.registeredOnce.promise.catch(() => undefined);
  }

  /** Whether the last answer of a director confirmed the registration. */
  get isRegistered(): boolean {
    return this.registered;
  }

  get error(): RpcError | undefined {
    return this.lastError;
  }

  start(): void {
    this.running ??= this.run();
  }

  /**
   * Resolves when the worker is registered for the first time.
   *
   * @throws RpcError `CONNECT_FAILED` when that takes longer than `timeoutMs`, `WORKER_ID_IN_USE` when another worker
   * had the id until then, or the error of a director that rejects it
   */
  async first(timeoutMs: number): Promise<void> {
    await waitAtMost(this.deps.clock, timeoutMs, this.registeredOnce.promise);
    if (this.counters.registrations > 0) return;
    const { lastError } = this;
    if (lastError?.reason === 'WORKER_ID_IN_USE') throw lastError;
    const names = String(this.directors);
    const why = lastError === undefined ? '' : `: ${lastError.message}`;
    const message = `no director accepted the registration within ${timeoutMs} ms (tried ${names})${why}`;
    throw RpcError.of('CONNECT_FAILED', message, { cause: lastError });
  }

  /**
   * Sends the worker's description to a director again, because `self` has changed. Rapid changes are coalesced, and the
   * latest one is retried until a director has accepted it. A draining worker stays draining.
   */
  publish(): void {
    this.changed.abort();
  }

  /**
   * Notifies the director that the worker accepts no new calls, now and at later registrations. Errors are only logged.
   */
  async drain(): Promise<void> {
    this.state = 'draining';
    const { id, instance } = this.deps.self();
    await this.notifyDirector(SET_STATE, { id, instance, state: 'draining' });
  }

  /** Deregisters the worker. If the director cannot be reached, the lease expires. */
  close(): Promise<void> {
    this.closing ??= this.deregister();
    return this.closing;
  }

  /** Stops renewing without notifying the director, as when the process dies. The lease then expires. */
  abandon(): void {
    this.ended.abort();
    this.registeredOnce.reject(RpcError.of('CLOSED', 'the worker was closed'));
  }

  private async deregister(): Promise<void> {
    if (this.ended.signal.aborted) return;
    const { id, instance } = this.deps.self();
    if (this.registering !== undefined && (this.registered || this.channel?.state === 'ready')) {
      // A deregistration that overtakes the registration would find nothing to remove.
      await waitAtMost(this.deps.clock, DEREGISTER_TIMEOUT_MS, Promise.allSettled([this.registering]));
      await this.notifyDirector(DEREGISTER, { id, instance });
    }
    this.abandon();
    await this.running;
  }

  private async run(): Promise<void> {
    const { clock, logger } = this.deps;
    this.searchMs = clock.nowMs();
    for (let attempt = 0; !this.ended.signal.aborted; attempt += 1) {
      const before = this.counters.registrations;
      let address: SocketAddress | undefined;
      try {
        address = await this.directors.find(attempt, this.ended.signal);
        await this.stayRegistered(address);
      } catch (thrown) {
        if (this.ended.signal.aborted || this.closing !== undefined) break;
        this.lastError = RpcError.from(thrown);
        this.counters.failures += 1;
        if (await this.findsDirectors(this.lastError)) continue;
        // A retry may succeed, because a certificate can be replaced, but a caller that awaits startup must get the
        // error.
        if (isPermanentRejection(this.lastError)) this.registeredOnce.reject(this.lastError);
        if (this.counters.registrations === before) this.logFailure(address);
      }
      if (this.counters.registrations > before && !this.ended.signal.aborted) {
        logger.warn({ director: this.nameOf(address), error: this.lastError?.message }, 'registration lost');
        attempt = 0;
        this.searchMs = clock.nowMs();
      }
      this.registered = false;
      await pause(clock, this.pauseMs(attempt), this.ended.signal);
    }
    this.registered = false;
  }

  /** Without an address, none of the directors has answered. */
  private nameOf(address: SocketAddress | undefined): string {
    return address === undefined ? String(this.directors) : formatAddress(address);
  }

  private pauseMs(attempt: number): number {
    const { random, reconnect, renewRatio } = this.deps;
    // A worker that has a lease retries as often as it would renew it. After a longer pause, directors that can accept
    // renewals again would expire the lease before the worker reaches them.
    const maxMs = Math.min(reconnect.maxMs, (this.leaseMs ?? Number.POSITIVE_INFINITY) * renewRatio);
    const pauseMs = backoffMs({ ...reconnect, maxMs }, Math.floor(attempt / this.directors.size), random.float());
    // The other worker may be this worker's predecessor, which is about to leave.
    const isWaiting = this.lastError?.reason === 'WORKER_ID_IN_USE';
    return isWaiting ? Math.min(pauseMs, ID_RETRY_MS) : pauseMs;
  }

  /**
   * Asks for the directors when the given address has no director's certificate, because it may be that of a worker.
   * Returns whether there are new ones to try.
   */
  private async findsDirectors({ reason }: RpcError): Promise<boolean> {
    const { findDirectors } = this.deps;
    if (reason !== 'UNAUTHENTICATED' || findDirectors === undefined || this.counters.registrations > 0) return false;
    const before = String(this.directors);
    this.directors.suggest(await findDirectors());
    return String(this.directors) !== before;
  }

  /** Warns once, after the time of a normal start, because a wrong address must not look like a slow one. */
  private logFailure(address: SocketAddress | undefined): void {
    const { logger, clock } = this.deps;
    const isOverdue = clock.nowMs() - this.searchMs >= SEARCH_MS_USUAL;
    const level = isOverdue ? 'warn' : 'debug';
    if (isOverdue) this.searchMs = Number.POSITIVE_INFINITY;
    const fields = { director: this.nameOf(address), error: this.lastError?.message };
    logger[level](fields, 'not registered, trying again');
  }

  /** Registers at one director, and renews the lease there until that fails. */
  private async stayRegistered(address: SocketAddress): Promise<void> {
    const { channels, renewRatio, logger, random } = this.deps;
    if (this.ended.signal.aborted) return;
    const { channel, release } = channels.acquire(anyDirectorAt(address));
    channel.connect(); // The registration has its own backoff.
    this.channel = channel;
    // This notices the end of the connection before the next renewal would.
    const lost = new AbortController();
    const stopListening = channel.onState((state) => {
      if (state !== 'ready' && this.registered) lost.abort();
    });
    const stopWaiting = AbortSignal.any([this.ended.signal, lost.signal]);
    try {
      let leaseMs = await this.register(channel);
      logger.info({ director: formatAddress(address) }, 'registered');
      while (!this.ended.signal.aborted) {
        const { signal, unlink } = linkSignals(stopWaiting, this.changed.signal);
        // Jitter keeps workers that started together from renewing together.
        await this.pause(leaseMs * renewRatio * (0.9 + 0.1 * random.float()), signal);
        unlink();
        if (this.ended.signal.aborted) return;
        if (lost.signal.aborted) throw RpcError.of('CONNECTION_LOST', 'the connection to the director was lost');
        leaseMs = await (this.changed.signal.aborted ? this.register(channel) : this.renew(channel));
      }
    } finally {
      stopListening();
      this.channel = undefined;
      release();
    }
  }

  /** Sleeps, and measures how late this process resumes. A CPU-starved worker gets a longer lease. */
  private async pause(ms: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.deps;
    const dueMs = clock.nowMs() + ms;
    await pause(clock, ms, signal);
    this.timerLagMs = Math.max(0, clock.nowMs() - dueMs, this.timerLagMs * LAG_DECAY);
  }

  private async register(channel: NodeChannel): Promise<number> {
    await this.deps.prepare?.(Math.min(CONTROL.timeoutMs, (this.leaseMs ?? Number.POSITIVE_INFINITY) / 3));
    this.changed = new AbortController();
    const request = { ...this.deps.self(), ticketKeyId: this.ticketKeyId, lateMs: this.timerLagMs };
    if (this.closing !== undefined) throw RpcError.of('CLOSED', 'the worker was closed');
    this.registering = this.call(channel, REGISTER, request, this.timeoutMs);
    const leaseMs = this.applyReply(await this.registering);
    this.counters.registrations += 1;
    this.registered = true;
    this.registeredOnce.resolve();
    if (this.state === 'draining') await this.drain();
    return leaseMs;
  }

  /** @param retries how often the call is retried when its deadline has passed while this process was blocked */
  private async renew(channel: NodeChannel, retries = BLOCKED_RETRIES): Promise<number> {
    const { clock, logger } = this.deps;
    const { id, instance } = this.deps.self();
    const { ticketKeyId, timerLagMs, leaseMs } = this;
    const request = { id, instance, ticketKeyId, lateMs: timerLagMs, leaseMs };
    // After the event loop was blocked, the reply takes longer: this process has a backlog, and the directors store a
    // longer lease.
    const timeoutMs = Math.max(this.timeoutMs, Math.min(timerLagMs, (leaseMs ?? 0) / 2, CONTROL.timeoutMs));
    const dueMs = clock.nowMs() + timeoutMs;
    try {
      const renewed = this.applyReply(await this.call(channel, RENEW, request, timeoutMs));
      this.counters.renewals += 1;
      return renewed;
    } catch (error) {
      const { reason } = RpcError.from(error);
      const overdueMs = clock.nowMs() - dueMs;
      if (reason === 'DEADLINE' && overdueMs > STALL_MS && retries > 0 && channel.state === 'ready') {
        // The director is not at fault: the request may not even have left this process.
        this.timerLagMs = Math.max(timerLagMs, overdueMs);
        return await this.renew(channel, retries - 1);
      }
      if (reason !== 'LEASE_UNKNOWN' || this.closing !== undefined) throw error;
      logger.warn({ worker: id }, 'the director has dropped the registration: registering again');
      return await this.register(channel);
    }
  }

  /** Makes a call that ends with the registration. If the director stays silent, the next call makes a new connection. */
  private async call(channel: NodeChannel, method: MethodRef, request: unknown, timeoutMs: number): Promise<unknown> {
    const askedMs = this.deps.clock.nowMs();
    const options = { ...CONTROL, timeoutMs, signal: this.ended.signal, onCarrier: this.onCarrier };
    try {
      const reply = await channel.unary(method, request, options);
      this.unanswered = 0;
      return reply;
    } catch (thrown) {
      const error = RpcError.from(thrown);
      if (error.reason === 'DEADLINE') {
        this.unanswered += 1;
        channel.onSilence(askedMs);
      } else this.unanswered = 0;
      throw error;
    }
  }

  /**
   * The timeout of a call to a director. It is short enough to try two others before the lease expires. After every
   * second call without an answer it is doubled, because the whole cluster may be slow.
   */
  private get timeoutMs(): number {
    const shortestMs = this.leaseMs === undefined ? FIRST_ANSWER_MS : this.leaseMs / 6;
    return Math.min(CONTROL.timeoutMs, shortestMs * 2 ** (this.unanswered >> 1));
  }

  /** Applies a director's reply. Returns how long the lease lasts. */
  private applyReply(reply: unknown): number {
    const { leaseMs, ticketKey, directors, gossipKeysVersion } = decodeLeaseReply(reply);
    if (gossipKeysVersion !== undefined) this.deps.onGossipKeys?.(gossipKeysVersion);
    if (directors !== undefined) {
      this.directors.learn(directors);
      this.warnOfLoopback();
    }
    if (ticketKey !== undefined) {
      this.ticketKeyId = ticketKey.id;
      this.deps.onTicketKey(ticketKey.key);
    }
    this.leaseMs = leaseMs;
    return leaseMs;
  }

  private readonly onCarrier = (carrier: Carrier): void => {
    this.carrier = carrier;
  };

  /** Warns once if the cluster spans machines, but this worker or the directors are known by a loopback address. */
  private warnOfLoopback(): void {
    const via = this.carrier?.remote?.host;
    if (via === undefined || this.hasWarnedOfLoopback) return;
    const { host } = this.deps.self().address;
    const directors = this.directors.named();
    const areLocal = directors.every((director) => isLoopback(director.host));
    const isLocal = isLoopback(isWildcard(host) ? via : host);
    if (areLocal ? isLoopback(via) : !isLocal) return;
    this.hasWarnedOfLoopback = true;
    const message = areLocal
      ? 'the directors are known by loopback addresses, which other machines cannot reach: set advertise there'
      : 'this worker is registered at a loopback address, which other machines cannot reach: set listen and advertise';
    this.deps.logger.warn({ directors: directors.map(formatAddress).join(', ') }, message);
  }

  private async notifyDirector(method: MethodRef, request: unknown): Promise<void> {
    try {
      await this.channel?.unary(method, request, { ...CONTROL, timeoutMs: DEREGISTER_TIMEOUT_MS });
    } catch (error) {
      this.deps.logger.debug(
        { method: method.name, error: RpcError.from(error).message },
        'the director could not be notified',
      );
    }
  }
}

const REGISTER = methodRef(RegistryService, 'register');
const RENEW = methodRef(RegistryService, 'renew');
const SET_STATE = methodRef(RegistryService, 'setState');
const DEREGISTER = methodRef(RegistryService, 'deregister');
const CONTROL = { priority: 'control', timeoutMs: 3_000 } as const;
/**
 * The timeout of the very first call, when the lease duration is unknown. The director may have to find out that a
 * former process with the same id is gone.
 */
const FIRST_ANSWER_MS = 2_000;
/**
 * The event loop may be blocked several times in a row. A process that is always late must still be able to leave a
 * dead director.
 */
const BLOCKED_RETRIES = 2;
const DEREGISTER_TIMEOUT_MS = 1_000;
/** Workers often start together with their directors, which then elect a leader first. */
const SEARCH_MS_USUAL = 3_000;
/** The fraction of the measured timer lag that still counts at the next renewal, because it varies. */
const LAG_DECAY = 0.9;
/** Longest pause before the next attempt while another worker has the id. */
const ID_RETRY_MS = 1_000;
