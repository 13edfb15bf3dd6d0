import {
  eitherSignal,
  formatAddress,
  isPermanentRejection,
  type Logger,
  type ProcessHealth,
  pause,
  processHealth,
  RpcError,
  type SocketAddress,
  waitAtMost,
} from '../../base/index.js';
import type { Directors } from '../../discovery/index.js';
import { type BackoffOptions, backoffMs, type MethodRef, methodRef } from '../../rpc/index.js';
import { decodeLeaseReply } from '../messages.js';
import { RegistryService } from '../service.js';
import type { WorkerRegistration } from '../worker-record.js';
import { Departure } from './departure.js';
import { DirectorLink, type LinkDependencies } from './director-link.js';
import type { DirectorAnswer } from './hedged-call.js';
import { RegisteredAddress } from './registered-address.js';
import { type RegistrationCounters, RegistrationStatus } from './registration-status.js';

export interface RegistrationDependencies extends LinkDependencies {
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

/**
 * Keeps a worker registered. It registers once, and then renews its lease at whichever director answers;
 * {@link DirectorLink} chooses them. It registers again only when the directors have dropped the registration, or when its
 * description has changed.
 *
 * The registration ends with {@link close}, or when the lease expires. `server/registration-end.ts` has the directors'
 * side.
 */
export class Registration {
  readonly counters: RegistrationCounters;
  readonly directors: Directors;
  private readonly deps: RegistrationDependencies;
  private readonly link: DirectorLink;
  private readonly status: RegistrationStatus;
  private readonly health: ProcessHealth;
  /** Resolved and replaced whenever a director has accepted the worker's description. */
  nextAccepted = Promise.withResolvers<void>();
  private readonly departure: Departure;
  private readonly address: RegisteredAddress;
  private readonly ended = new AbortController();
  /** Ends the pause before the next renewal. */
  private wakeUp = new AbortController();
  /** Whether a director has granted a lease, and none has reported its end. */
  private hasLease = false;
  /** The lease duration that a director last granted; `undefined` before the first registration. */
  private leaseMs: number | undefined;
  /** The shortest lease so far. Longer ones were granted because this process was late. */
  private usualLeaseMs = Number.POSITIVE_INFINITY;
  /** When the next renewal is due. */
  private renewAtMs: number;
  /** Whether the description has changed since a director last accepted it. */
  private isChanged = false;
  /** The last `register` call, which may have created a record even if it has not succeeded. */
  private registering: Promise<unknown> | undefined;
  private ticketKeyId: string | undefined;
  /** How late this process has recently been. A CPU-starved worker gets a longer lease. */
  private lateMs = 0;
  private running: Promise<void> | undefined;
  private closing: Promise<void> | undefined;

  constructor(deps: RegistrationDependencies) {
    const { id, instance, address } = deps.self();
    this.deps = deps;
    this.health = processHealth(deps.clock);
    this.renewAtMs = deps.clock.nowMs();
    this.link = new DirectorLink(deps, id, () => this.wakeUp.abort());
    this.directors = deps.directors;
    // The survivor of a recovery may still have the lease, with an outdated description.
    this.directors.onNewHistory(() => this.publish());
    this.address = new RegisteredAddress(address.host, deps.logger);
    this.status = new RegistrationStatus(deps);
    this.counters = this.status.counters;
    this.departure = new Departure(this.link, { id, instance }, deps.clock, deps.logger);
  }

  /** Whether a director has confirmed the lease. False once it has run out, or while no director can be reached. */
  get isRegistered(): boolean {
    return this.status.isRegistered && !this.ended.signal.aborted;
  }

  get error(): RpcError | undefined {
    return this.status.lastError;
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
  first(timeoutMs: number): Promise<void> {
    return this.status.first(timeoutMs, this.directors);
  }

  /**
   * Sends the worker's description to a director again, because `self` has changed. Rapid changes are coalesced, and the
   * latest one is retried until a director has accepted it. A draining worker stays draining.
   */
  publish(): void {
    this.isChanged = true;
    this.wakeUp.abort();
  }

  /**
   * Notifies the directors that the worker accepts no new calls, and gives them time to tell the clients. Waits for at
   * most 1 s, and keeps trying afterwards. Errors are only logged.
   */
  async drain(): Promise<void> {
    const notified = this.departure.drain(this.hasLease);
    if (this.mayReachDirector) await waitAtMost(this.deps.clock, NOTIFY_MS, notified);
  }

  /** Deregisters the worker. If no director can be reached, the lease expires. */
  close(): Promise<void> {
    this.closing ??= this.deregister();
    return this.closing;
  }

  /** Stops renewing without notifying the director, as when the process dies. The lease then expires. */
  abandon(): void {
    this.ended.abort();
    this.departure.close();
    this.link.close();
    this.status.failStart(RpcError.of('CLOSED', 'the worker was closed'));
  }

  private get isActive(): boolean {
    return !this.ended.signal.aborted && this.closing === undefined;
  }

  /** Whether a shutdown should wait for a director. */
  private get mayReachDirector(): boolean {
    return this.link.isConnected || (this.isRegistered && this.directors.members().length > 1);
  }

  private async deregister(): Promise<void> {
    const { clock } = this.deps;
    if (this.ended.signal.aborted) return;
    if (this.registering !== undefined && this.mayReachDirector) {
      // A deregistration that overtakes the registration would find nothing to remove.
      await waitAtMost(clock, NOTIFY_MS, Promise.allSettled([this.registering]));
      await waitAtMost(clock, NOTIFY_MS, this.departure.deregister());
    }
    this.abandon();
    await this.running;
  }

  private async run(): Promise<void> {
    let failures = 0;
    while (this.isActive) {
      let found: SocketAddress | undefined;
      try {
        if (failures > 0 || this.leaseMs === undefined) found = await this.directors.find(failures, this.ended.signal);
        await this.refresh(found, failures > 0);
        failures = 0;
        await this.awaitRenewal();
      } catch (thrown) {
        if (!this.isActive) break;
        await this.onFailure(RpcError.from(thrown), failures, found);
        failures += 1;
      }
    }
  }

  /** Resolves when the next attempt is due. */
  private async onFailure(error: RpcError, earlierFailures: number, found: SocketAddress | undefined): Promise<void> {
    this.countDelay();
    // One failure may only be a broken connection. The search that follows shows whether a director can be reached.
    if (earlierFailures === 0 && this.isRegistered) this.status.onSetback(error);
    else this.status.onFailure(error, found === undefined ? String(this.directors) : formatAddress(found));
    if (await this.findsDirectors(error)) return;
    // A retry may succeed, because a certificate can be replaced, but a caller that awaits startup must get the error.
    if (isPermanentRejection(error)) this.status.failStart(error);
    await pause(this.deps.clock, this.pauseMs(earlierFailures), this.ended.signal);
  }

  /** Extends the lease, or gets one. */
  private async refresh(found: SocketAddress | undefined, isRetry: boolean): Promise<void> {
    if (this.wakeUp.signal.aborted) this.wakeUp = new AbortController();
    if (!this.hasLease) return await this.register(found);
    if (this.isChanged && !isRetry) {
      try {
        return await this.register(found);
      } catch (thrown) {
        // The lease must not depend on whether the directors can store the new description.
        this.status.onSetback(RpcError.from(thrown));
      }
    }
    try {
      return await this.renew(found);
    } catch (error) {
      if (RpcError.from(error).reason !== 'LEASE_UNKNOWN' || !this.isActive) throw error;
      this.status.onDropped(this.deps.self().id);
      this.hasLease = false;
      return await this.register(found);
    }
  }

  private async register(found: SocketAddress | undefined): Promise<void> {
    // Only a director that was ready is worth a longer wait.
    const prepareMs = this.directors.hasFoundReady ? this.health.scale(PREPARE_MS) : PREPARE_MS;
    await this.deps.prepare?.(Math.min(prepareMs, (this.leaseMs ?? Number.POSITIVE_INFINITY) / 3));
    if (!this.isActive) throw RpcError.of('CLOSED', 'the worker was closed');
    this.isChanged = false;
    const registering = this.ask(REGISTER, this.deps.self(), found);
    this.registering = registering;
    const answer = await registering.catch((error) => {
      this.isChanged = true;
      throw error;
    });
    this.accept(answer, 'registrations');
    this.departure.onRegistered();
    this.nextAccepted.resolve();
    this.nextAccepted = Promise.withResolvers();
  }

  private async renew(found: SocketAddress | undefined): Promise<void> {
    const { id, instance } = this.deps.self();
    this.accept(await this.ask(RENEW, { id, instance, leaseMs: this.leaseMs }, found), 'renewals');
    this.departure.onRenewed();
  }

  /**
   * The time since the request became due counts as lag, as far as a pause or starvation of this process explains it. The rest
   * may be an outage. Without the part for starvation, the renewals of the first workers would leave the directors no time to
   * register the others.
   */
  private countDelay(): void {
    const { health, renewAtMs } = this;
    const explainedMs = Math.max(health.pausedSince(renewAtMs), health.scale(STARVED_LAG_MS) - STARVED_LAG_MS);
    this.lateMs = Math.max(this.lateMs, Math.min(health.nowMs() - renewAtMs, explainedMs));
  }

  private ask(method: MethodRef, fields: object, found: SocketAddress | undefined): Promise<DirectorAnswer> {
    this.countDelay();
    const { leaseMs = 0, ticketKeyId, lateMs } = this;
    // Directors that are known to be slow may well have renewed the lease without having answered yet.
    const overdueMs = Math.max(leaseMs - leaseMs * this.deps.renewRatio, this.link.expectedMs);
    const fail = (error: RpcError): void => this.status.onFailure(error, String(this.directors));
    const request = {
      method,
      input: { ticketKeyId, lateMs, renewRatio: this.deps.renewRatio, ...fields },
      signal: this.ended.signal,
      onSearchFailed: fail,
      onWaiting: (waitedMs: number) => {
        if (!this.isRegistered || waitedMs < overdueMs) return;
        fail(RpcError.of('DEADLINE', `no director has renewed the lease within ${leaseMs} ms`));
      },
    };
    if (found !== undefined && this.leaseMs === undefined) return this.link.askFirst(found, request);
    return this.link.ask(request, leaseMs, found);
  }

  /** Applies a director's answer to a registration or renewal. */
  private accept({ reply, director, carrier, sentMs }: DirectorAnswer, counter: 'registrations' | 'renewals'): void {
    const { leaseMs, renewInMs, ticketKey, directors, gossipKeysVersion } = decodeLeaseReply(reply);
    if (gossipKeysVersion !== undefined) this.deps.onGossipKeys?.(gossipKeysVersion);
    if (directors !== undefined) {
      this.directors.learn(directors);
      this.address.warnOfLoopback(carrier, this.directors.members());
    }
    if (ticketKey !== undefined) {
      this.ticketKeyId = ticketKey.id;
      this.deps.onTicketKey(ticketKey.key);
    }
    this.leaseMs = leaseMs;
    this.usualLeaseMs = Math.min(this.usualLeaseMs, leaseMs);
    this.countDelay();
    this.renewAtMs = this.nextRenewalMs(sentMs, leaseMs, renewInMs);
    this.hasLease = true;
    this.status.onConfirmed(counter, formatAddress(director));
    if (this.address.hasMoved(carrier)) this.publish();
  }

  /**
   * The interval counts from `sentMs`, because the lease may have been renewed as soon as the request was sent, however late
   * the answer was. A director's round can only shorten it.
   */
  private nextRenewalMs(sentMs: number, leaseMs: number, roundInMs: number): number {
    const { clock, renewRatio } = this.deps;
    return Math.min(sentMs + leaseMs * renewRatio, clock.nowMs() + roundInMs);
  }

  /** Sleeps until the next renewal is due. */
  private async awaitRenewal(): Promise<void> {
    const leftMs = Math.max(0, this.renewAtMs - this.health.nowMs());
    const sleepMs = this.isChanged ? Math.min(leftMs, RETRY_MS) : leftMs;
    await pause(this.health, sleepMs, eitherSignal(this.ended.signal, this.wakeUp.signal));
    this.lateMs *= LAG_DECAY;
  }

  private pauseMs(attempt: number): number {
    const { random, reconnect, renewRatio } = this.deps;
    // A worker that has a lease retries as often as it would renew it. After a longer pause, directors that can accept
    // renewals again would expire the lease before the worker reaches them. A longer lease counts only while the
    // process is still starved.
    const leaseMs = Math.min(this.leaseMs ?? Number.POSITIVE_INFINITY, this.health.scale(this.usualLeaseMs));
    const maxMs = Math.min(reconnect.maxMs, leaseMs * renewRatio);
    // Without that limit, the pause grows more slowly, so that a worker that starts before its directors soon finds them.
    const step = this.leaseMs === undefined ? Math.floor(attempt / this.directors.size) : attempt;
    const baseMs = this.health.scale(reconnect.baseMs);
    const pauseMs = backoffMs({ ...reconnect, baseMs, maxMs }, step, random.float());
    // The other worker may be this worker's predecessor, which is about to leave.
    const isWaiting = this.error?.reason === 'WORKER_ID_IN_USE';
    return isWaiting ? Math.min(pauseMs, RETRY_MS) : pauseMs;
  }

  /**
   * Asks for the directors when the given address has no director's certificate, because it may be that of a worker.
   * Returns whether there are new ones to try.
   */
  private async findsDirectors({ reason }: RpcError): Promise<boolean> {
    const { findDirectors } = this.deps;
    if (reason !== 'UNAUTHENTICATED' || findDirectors === undefined || this.counters.registrations > 0) return false;
    const before = String(this.directors);
    this.directors.addSeeds(await findDirectors());
    return String(this.directors) !== before;
  }
}

const REGISTER = methodRef(RegistryService, 'register');
const RENEW = methodRef(RegistryService, 'renew');
const PREPARE_MS = 3_000;
/** How long each step of a shutdown waits for the directors. */
const NOTIFY_MS = 1_000;
/** The fraction of the measured lag that still counts at the next renewal, because it varies. */
const LAG_DECAY = 0.9;
/** Each step of the starvation factor explains this much delay. */
const STARVED_LAG_MS = 750;
/** Longest pause before the next attempt while another worker has the id, or a new description is pending. */
const RETRY_MS = 1_000;
