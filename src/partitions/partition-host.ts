import { RpcError, type Timer, waitAtMost } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import type { MetadataLease } from '../metadata/index.js';
import type { Metric } from '../observability/index.js';
import { asRejection, type CallContext, callOf, type Methods, type PartitionAddress } from '../rpc/index.js';
import { ShardAttachment, type ShardLocation } from '../shards/index.js';
import type { WorkerHost } from '../worker/index.js';
import type { PartitionHandler, PartitionSettings } from './api.js';
import { dispatcherOf } from './dispatch.js';
import { OpenFailures } from './open-failures.js';
import { OpenPacer } from './open-pacer.js';
import type { Partition } from './partition.js';
import { type MembershipHome, PartitionMembership } from './partition-membership.js';
import type { PartitionCall } from './running-calls.js';
import { isOpen, stateName, statesOf } from './states.js';
import { countMismatch } from './stored-count.js';

/** One partitioned service on one worker. It admits calls to their partitions, and times the steps of a drain. */
export class PartitionHost extends ShardAttachment<PartitionMembership, PartitionSettings> implements MembershipHome {
  readonly failures: OpenFailures;
  readonly pacer: OpenPacer;
  readonly opens = { succeeded: 0, failed: 0 };
  private readonly countChecked = Promise.withResolvers<void>();
  /** A worker that lacks its permissions cannot read the count. It starts, and tells its callers what to grant. */
  readonly verified = Promise.race([this.countChecked.promise, this.settled.promise]);
  readonly endings = new Map<number, Promise<void>>();
  isHurried = false;
  /** Set for the last part of a drain, which is reserved for `close`. */
  private isClosingSoon = false;
  /** Unknown until the worker has read it. */
  private clusterCount: number | undefined;
  private drainTimers: readonly Timer[] = [];

  constructor(
    worker: WorkerHost,
    settings: PartitionSettings,
    methods: Methods,
    handlers: Readonly<Record<string, PartitionHandler>>,
  ) {
    super(worker, settings);
    this.failures = new OpenFailures(worker, () => this.membership?.wake());
    this.pacer = new OpenPacer(worker.clock);
    for (const [name, definition] of Object.entries(methods)) {
      this.handlers[name] = dispatcherOf(definition, handlers[name] as PartitionHandler, this.admit.bind(this));
    }
    // Nothing waits for a worker that was started without a registration.
    this.verified.catch(() => undefined);
  }

  /** A worker that finds the mismatch while it starts does not start, which also stops a rolling deploy. */
  requireCount(clusterCount: number): void {
    this.clusterCount = clusterCount;
    if (clusterCount !== this.settings.count) {
      const error = countMismatch(this.settings, clusterCount);
      this.countChecked.reject(error);
      throw error;
    }
    this.countChecked.resolve();
  }

  /** A rolling deploy must not continue while this worker has yet to show that it can open a partition. */
  notReady(): string | undefined {
    const isBackingOff = this.failures.byPartition.values().some(({ mayReturn }) => !mayReturn);
    const isUnproven = this.opens.succeeded === 0 && (isBackingOff || this.membership?.partitions[0] !== undefined);
    return isUnproven ? `the worker has not opened a partition of ${this.settings.name} yet` : this.rejection?.message;
  }

  metrics(): Metric[] {
    // Kubernetes adds its own label `service`.
    const labels = { partitioned_service: this.settings.name };
    // Without a lease, the worker's copy of the keys may be outdated.
    const known = this.membership?.lease.isHeld === true ? this.membership : undefined;
    const open = [{ labels, value: known?.partitions.filter(({ opened, isHeld }) => opened && isHeld).length ?? 0 }];
    const closed = known ? [{ labels, value: statesOf(known.owners).filter((each) => !isOpen(each)).length }] : [];
    const opens = Object.entries(this.opens).map(([outcome, value]) => ({ labels: { ...labels, outcome }, value }));
    return [
      { name: 'partitions_open', type: 'gauge', help: 'Partitions that this worker has open.', samples: open },
      { name: 'partitions_unavailable', type: 'gauge', help: 'Partitions that are open nowhere.', samples: closed },
      { name: 'partition_opens_total', type: 'counter', help: 'Calls of open that have ended.', samples: opens },
    ];
  }

  /** The partitions move a few at a time for half of the timeout. Its end is reserved for `close`. */
  override drain(timeoutMs: number): Promise<void> {
    const { clock } = this.worker;
    const hurry = (): void => {
      this.isHurried = true;
      this.membership?.wake();
    };
    const prepareClose = (): void => {
      this.isClosingSoon = true;
      for (const partition of this.membership?.partitions ?? []) partition.stopStreams();
    };
    this.drainTimers = [
      clock.setTimer(timeoutMs / 2, hurry, { unref: true }),
      clock.setTimer(timeoutMs * STREAMS_SHARE, prepareClose, { unref: true }),
    ];
    return super.drain(timeoutMs);
  }

  override async close(): Promise<void> {
    const { clock } = this.worker;
    this.stopping.abort();
    for (const timer of this.drainTimers) timer.cancel();
    // Otherwise the worker would claim its partitions again.
    this.drainEndMs ??= clock.nowMs();
    this.onCallsEnded();
    this.membership?.wake();
    for (const partition of this.membership?.partitions ?? []) partition.close('its worker is closing');
    const waitMs = Math.max(this.drainEndMs - clock.nowMs(), CLOSE_MS);
    await waitAtMost(clock, waitMs, Promise.all(this.endings.values()));
    await super.close();
  }

  protected newMembership(client: ClusterClient, lease: MetadataLease): PartitionMembership {
    return new PartitionMembership(this, client, lease);
  }

  /** @throws RpcError `PARTITION_MOVED`, `PARTITION_MISMATCH`, `INPUT_INVALID` */
  private admit(call: PartitionCall, address: PartitionAddress | undefined): Partition {
    const { membership } = this;
    const { context } = call;
    const isValid = address?.count === this.settings.count && address.number < address.count;
    const partition = isValid && this.serves(context) ? membership?.shards[address.number] : undefined;
    const isOpenHere = partition?.opened !== undefined && partition.isHeld;
    if (isOpenHere && partition.calls.accepts(call, membership?.isHandingOver === true)) return partition;
    if (isValid) this.borrow(address.number, context);
    throw asRejection(this.rejectionOf(context.method, address));
  }

  /**
   * The last worker keeps its partitions only for the calls that draining workers still have to finish. In the end it serves only
   * its own, because those of others could overlap until the drain times out.
   */
  private serves(context: CallContext): boolean {
    if (this.haveCallsEnded) return false;
    if (this.membership?.isLast !== true) return true;
    return this.isClosingSoon ? callOf(context)?.isOwnWork === true : context.peer.role === 'worker';
  }

  private rejectionOf(method: string, target: PartitionAddress | undefined): RpcError {
    const { name, count } = this.settings;
    const { clusterCount } = this;
    if (target === undefined || target.number >= target.count) {
      return RpcError.of(
        'INPUT_INVALID',
        `${method} belongs to a partition: call it through at() or all() of its definition, or through a service that does`,
      );
    }
    if (clusterCount !== undefined && target.count !== clusterCount) {
      const message = `${name} has ${clusterCount} partitions in the cluster, but ${target.count} in the caller's definition`;
      return RpcError.of('PARTITION_MISMATCH', message);
    }
    // If only this worker has the wrong count, the others serve the call.
    const rejection = (clusterCount ?? count) === count ? this.rejection : undefined;
    const { where, ...owner } = this.locate(target.number);
    return rejection ?? RpcError.of('PARTITION_MOVED', `partition ${target.number} of ${name} ${where}`, owner);
  }

  /** The text of an exception stays in the cluster, as that of a handler does. */
  protected override locate(number: number): ShardLocation {
    const { membership, worker } = this;
    const location = super.locate(number);
    const claim = membership?.lease.isHeld === true ? membership.owners.claims.get(number) : undefined;
    if (claim !== undefined && membership?.owners.notes.has(stateName(number, claim.lease)) === false) {
      return { ...location, where: `is being opened by worker ${claim.worker}` };
    }
    if (this.failures.byPartition.get(number)?.mayRetry === false && membership?.owners.claims.has(number) === false) {
      return { where: `could not be opened; the log of worker ${worker.id} has the cause` };
    }
    return location;
  }
}

/** The share of a drain's timeout for which streams may run. */
const STREAMS_SHARE = 0.75;
/** How long a worker that closes without a drain waits for `close`. */
const CLOSE_MS = 2_000;
