import { errorFields, processHealth, RpcError, waitAtMost } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import type { OwnedShard } from '../shards/index.js';
import type { WorkerHost } from '../worker/index.js';
import type { OwnedPartition, PartitionSettings } from './api.js';
import type { OpenFailures } from './open-failures.js';
import type { OpenPacer } from './open-pacer.js';
import { type CallsOwner, RunningCalls } from './running-calls.js';

/** What the partitions of a service share on one worker, across its leases. */
export interface PartitionHome {
  readonly worker: WorkerHost;
  readonly settings: PartitionSettings;
  readonly failures: OpenFailures;
  readonly pacer: OpenPacer;
  readonly opens: { succeeded: number; failed: number };
  /** Resolves when the worker's latest ownership of a partition has ended, by number. */
  readonly endings: Map<number, Promise<void>>;
}

/** The part of a `PartitionMembership` that a partition uses. */
export interface PartitionHolder {
  readonly lease: { readonly isHeld: boolean };
  readonly client: ClusterClient;
  wake(): void;
}

/** One claim on a partition. {@link live} is its whole life: open, serve, wait for the calls, close, release. */
export class Partition implements OwnedShard, CallsOwner {
  readonly number: number;
  readonly token: number;
  /** Its name in the chain of its handlers' nested calls. */
  readonly turnId: string;
  readonly calls: RunningCalls;
  /** What `open` has returned. */
  opened: { readonly state: unknown } | undefined;
  isReleased = false;
  private readonly home: PartitionHome;
  private readonly holder: PartitionHolder;
  private readonly ownership = new AbortController();
  private readonly view: OwnedPartition;
  /** Resolves when the partition accepts no more calls, and none is running. */
  private readonly unused = Promise.withResolvers<void>();

  constructor(home: PartitionHome, holder: PartitionHolder, number: number, token: number) {
    const { worker, settings, endings } = home;
    this.home = home;
    this.holder = holder;
    this.number = number;
    this.token = token;
    this.turnId = `${worker.instance}/${settings.name}/${number}`;
    this.calls = new RunningCalls(this, worker, settings);
    this.view = { number, signal: this.ownership.signal, fencingToken: token, client: holder.client };
    endings.set(number, this.live(endings.get(number)));
  }

  /** Whether no other worker can own the partition now. It reads the clock, so it is correct even after a process pause. */
  get isHeld(): boolean {
    return !this.ownership.signal.aborted && this.holder.lease.isHeld;
  }

  /** @throws RpcError `PARTITION_LOST` unless the partition is held, because the next owner may have missed what a call has done */
  confirm(): void {
    if (!this.isHeld) throw this.lost('its worker could not renew its lease');
  }

  /** Closes the partition after its running calls. See {@link RunningCalls.leave}. */
  leave(endMs: number | undefined): void {
    if (this.opened === undefined) this.drop(MOVING);
    else this.calls.leave(RpcError.of('DRAINING', `${this.title} is moving`).asMaybeExecuted(), endMs);
  }

  /** Fails the running calls, and closes the partition when their handlers have ended. */
  close(why = MOVING): void {
    if (this.opened === undefined) this.ownership.abort(this.lost(why));
    this.unused.resolve(this.calls.end(this.lost(why)));
  }

  drop(why: string): void {
    this.ownership.abort(this.lost(why));
    this.close(why);
  }

  stopStreams(): void {
    this.calls.stopStreams(this.lost('its worker is draining'));
  }

  onBusyChange(): void {
    this.holder.wake();
  }

  /** @param previous the end of this worker's earlier ownership, whose `close` may have to free what `open` needs */
  private async live(previous: Promise<void> | undefined): Promise<void> {
    await previous;
    const opened = await this.home.pacer.run(this.ownership.signal, async () =>
      this.isHeld ? this.open() : undefined,
    );
    if (opened !== undefined) {
      this.opened = opened;
      this.holder.wake();
      await this.unused.promise;
      await this.runClose(opened.state);
    }
    this.drop(MOVING);
    // Whatever still refers to this claim must not keep the application's data alive.
    if (opened !== undefined) this.opened = { state: undefined };
    this.isReleased = true;
    this.holder.wake();
  }

  private async open(): Promise<{ readonly state: unknown } | undefined> {
    const { worker, settings, failures, opens } = this.home;
    const startMs = worker.clock.nowMs();
    const opening = Promise.try(settings.open, this.view);
    try {
      await this.withinTimeout('open', opening);
      if (this.wasBlockedSince(startMs)) this.fail(new Error(BLOCKED), startMs);
      else {
        failures.forget(this.number);
        opens.succeeded += 1;
      }
      return { state: await opening };
    } catch (error) {
      // After a timeout, it may still succeed.
      opening.then((state) => this.runClose(state)).catch(() => undefined);
      // An `open` that this worker has aborted has not failed, unless it may have cost the lease.
      if (!this.ownership.signal.aborted) this.fail(error, startMs);
      else if (this.wasBlockedSince(startMs)) this.fail(new Error(BLOCKED), startMs);
      return undefined;
    }
  }

  /** Whether the lease was lost while the event loop was blocked. Without a backoff, the next `open` would lose the next lease. */
  private wasBlockedSince(startMs: number): boolean {
    const { worker, settings } = this.home;
    return !this.holder.lease.isHeld && processHealth(worker.clock).pausedSince(startMs) > settings.leaseMs / 2;
  }

  private fail(error: unknown, startMs: number): void {
    const { worker, failures, opens } = this.home;
    this.log(error, 'a partition could not be opened');
    opens.failed += 1;
    failures.record(this.number, error, worker.clock.nowMs() - startMs);
  }

  private async runClose(state: unknown): Promise<void> {
    const { close } = this.home.settings;
    try {
      if (close !== undefined) await this.withinTimeout('close', Promise.try(close, state, this.view));
    } catch (error) {
      this.log(error, 'a partition could not be closed');
    }
  }

  private async withinTimeout(hook: string, running: Promise<unknown>): Promise<void> {
    const { worker, settings } = this.home;
    if (await waitAtMost(worker.clock, settings.hookTimeoutMs, running)) return;
    throw new Error(`${hook} took more than ${settings.hookTimeoutMs} ms (hookTimeoutMs)`);
  }

  private log(error: unknown, message: string): void {
    const { worker, settings } = this.home;
    worker.logger.error({ service: settings.name, partition: this.number, ...errorFields(error) }, message);
  }

  private get title(): string {
    return `partition ${this.number} of ${this.home.settings.name}`;
  }

  private lost(why: string): RpcError {
    return RpcError.of('PARTITION_LOST', `${this.title} was closed: ${why}`);
  }
}

const MOVING = 'it is moving to another worker';
const BLOCKED =
  'the event loop was blocked during open, and the lease was lost; compute in shorter steps, or raise leaseMs';
