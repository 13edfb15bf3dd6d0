import {
  clusterError,
  FlotillaError,
  isPermanentRejection,
  messageOrCause,
  pause,
  RpcError,
  waitAtMost,
} from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import type { MetadataLease } from '../metadata/index.js';
import { asRejection, type CallContext, callOf, type UntypedHandler } from '../rpc/index.js';
import { type Attachment, grantCommand, type WorkerHost } from '../worker/index.js';
import type { Membership } from './membership.js';
import type { ShardSettings } from './settings.js';

/** Where a shard is that a worker does not serve. */
export interface ShardLocation {
  /** Continues a sentence that begins with the shard. */
  readonly where: string;
  /** The details of a redirect to its owner; see `src/rpc/sharding.ts`. */
  readonly details?: { readonly worker: string };
}

/** A sharded service on one worker. It starts a new `Membership` whenever one ends, and redirects calls to the shards' owners. */
export abstract class ShardAttachment<Own extends Membership, Settings extends ShardSettings> implements Attachment {
  readonly servesWhileDraining = true;
  readonly handlers: Record<string, UntypedHandler> = {};
  readonly worker: WorkerHost;
  readonly settings: Settings;
  drainEndMs: number | undefined;
  /** From then on, the worker accepts no calls for the shards that it has kept for them, because it is about to close. */
  haveCallsEnded = false;
  protected membership: Own | undefined;
  protected readonly stopping = new AbortController();
  protected readonly settled = Promise.withResolvers<void>();
  /** Resolves when the latest membership has ended and its lease is revoked. */
  private released: Promise<void> = Promise.resolve();
  /** Why the last membership could not begin or has failed. */
  private problem: { readonly message: string; readonly rejection: RpcError | undefined } | undefined;

  constructor(worker: WorkerHost, settings: Settings) {
    this.worker = worker;
    this.settings = settings;
  }

  start(): void {
    void this.maintainMembership();
  }

  ready(): Promise<void> {
    return this.settled.promise;
  }

  onReadinessChange(): void {
    this.membership?.wake();
  }

  /** Hands the shards over. The membership lasts until {@link close}, because the worker's calls may need to borrow a shard. */
  async drain(timeoutMs: number): Promise<void> {
    this.drainEndMs = this.worker.clock.nowMs() + timeoutMs;
    this.membership?.wake();
    await this.membership?.handedOver.promise;
  }

  onCallsEnded(): void {
    this.haveCallsEnded = true;
    this.membership?.wanted.clear();
  }

  async close(): Promise<void> {
    this.stopping.abort();
    if (this.membership === undefined) return;
    this.membership.end();
    // Without the revocation, the next owners wait for the lease to expire.
    await waitAtMost(this.worker.clock, REVOKE_MS, this.released);
  }

  protected abstract newMembership(client: ClusterClient, lease: MetadataLease): Own;

  /** Called for a rejected call. On the last worker, or if all drain together, nobody else would take the shard that it needs. */
  protected borrow(shard: number, context: CallContext): void {
    if (this.drainEndMs === undefined || this.haveCallsEnded || callOf(context)?.isOwnWork !== true) return;
    this.membership?.wanted.add(shard);
    this.membership?.wake();
  }

  /** The error for all calls while this worker has a problem that needs an operator, so that they do not wait for a timeout. */
  protected get rejection(): RpcError | undefined {
    const rejection = this.membership?.hasJoined === true ? undefined : this.problem?.rejection;
    return rejection && asRejection(rejection.copy());
  }

  protected locate(shard: number): ShardLocation {
    const { membership, problem } = this;
    const { id } = this.worker;
    if (membership?.lease.isHeld !== true) {
      const why = problem?.message ?? 'it is waiting for the directors';
      return { where: `is unknown to worker ${id}, which has no lease (${why})` };
    }
    const worker = membership.owners.claims.get(shard)?.worker;
    if (worker !== undefined && worker !== id) return { where: `belongs to worker ${worker}`, details: { worker } };
    const unready = this.worker.unready();
    return { where: `is changing its owner${unready === undefined ? '' : `; worker ${id} is not ready: ${unready}`}` };
  }

  /** Logs each problem once. */
  private report(error: unknown): void {
    const { name, subject, permissions } = this.settings;
    let message = messageOrCause(error);
    let rejection: RpcError | undefined;
    const isDenied = error instanceof RpcError && error.reason === 'FORBIDDEN';
    if (isDenied) {
      message = `worker ${this.worker.id} lacks the permissions for the ${subject} of ${name}; run \`${grantCommand(permissions)}\`, and the same for each rule that names workers more narrowly`;
    }
    // A lost lease or history is no problem for the next membership.
    const isLoss = error instanceof RpcError && ['KV_COMPACTED', 'KV_LEASE_UNKNOWN'].includes(error.reason);
    if (error instanceof FlotillaError || (error instanceof RpcError && isPermanentRejection(error) && !isLoss)) {
      // The reason tells a gateway that the message is for operators, and not for its users.
      const denial = isDenied ? { reason: error.reason, details: error.details } : {};
      rejection = clusterError('FAILED_PRECONDITION', message, { maybeExecuted: false, ...denial });
      this.settled.resolve();
    }
    if (message !== this.problem?.message) {
      const level = rejection === undefined ? 'warn' : 'error';
      this.worker.logger[level]({ type: name, error: message }, `the worker cannot serve ${subject}`);
    }
    this.problem = { message, rejection };
  }

  private async maintainMembership(): Promise<void> {
    const { signal } = this.stopping;
    while (!signal.aborted) {
      try {
        await this.runMembership(signal);
      } catch (error) {
        if (!signal.aborted) this.report(error);
      }
      await pause(this.worker.clock, this.problem?.rejection === undefined ? RETRY_MS : REJECTED_RETRY_MS, signal);
    }
  }

  private async runMembership(signal: AbortSignal): Promise<void> {
    const { name, subject, leaseMs } = this.settings;
    const client = await this.worker.client();
    const lease = await client.metadata.lease(leaseMs, { signal, timeoutMs: leaseMs });
    const released = Promise.withResolvers<void>();
    const membership = this.newMembership(client, lease);
    try {
      await membership.load(signal);
      if (signal.aborted) return;
      this.membership = membership;
      this.released = released.promise;
      await membership.run(() => {
        this.problem = undefined;
        this.settled.resolve();
      });
      if (lease.lost.aborted) this.worker.logger.warn({ type: name, leaseMs }, `the ${subject} have lost their lease`);
    } finally {
      membership.end();
      await lease.revoke().catch(() => undefined);
      if (this.membership === membership) this.membership = undefined;
      released.resolve();
    }
  }
}

const RETRY_MS = 100;
const REJECTED_RETRY_MS = 1_000;
const REVOKE_MS = 1_000;
