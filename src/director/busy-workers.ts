import { type Clock, formatAddress, IdleTimer, type NodeId } from '../base/index.js';
import type { RegistryStore, WorkerLiveness, WorkerRecord } from '../registry/index.js';
import { BUSY_NOTICE_BYTE, isAuthenticNotice, readBusyNotice } from '../system/index.js';
import type { Endpoint } from '../transport/index.js';
import type { TicketKeys } from './keys/ticket-keys.js';

export interface BusyWorkersDependencies {
  readonly endpoint: Pick<Endpoint, 'datagrams' | 'connections'>;
  readonly registry: Pick<RegistryStore, 'get' | 'renew'>;
  readonly liveness: Pick<WorkerLiveness, 'setBusy'>;
  readonly ticketKeys: Pick<TicketKeys, 'heldByWorker'>;
  /** The option `gossip.clockToleranceMs`. */
  readonly clockToleranceMs: number;
  readonly clock: Clock;
}

/**
 * Receives busy notices from workers whose event loop is blocked by a handler. While notices arrive, it renews the
 * worker's lease and marks the worker as busy, which clients and gossip learn from `liveness`.
 */
export class BusyWorkers {
  private readonly deps: BusyWorkersDependencies;
  private readonly busy = new Map<NodeId, { readonly silence: IdleTimer; renewedMs: number }>();
  /** The latest notice of each worker, kept for as long as a replay would pass the timestamp check. */
  private readonly latest = new Map<NodeId, { instance: string; sequence: number; wallMs: number }>();
  /** Until when the connections from each address should stay open. One pass over the connections serves all of them. */
  private readonly openUntilMs = new Map<string, number>();
  private isClosed = false;

  constructor(deps: BusyWorkersDependencies) {
    this.deps = deps;
  }

  /**
   * Wraps the endpoint's `datagrams`, which supports only one receiver. `receive` gets all datagrams except busy
   * notices.
   */
  readonly datagrams: Endpoint['datagrams'] = (receive, options) =>
    this.deps.endpoint.datagrams(
      (bytes, from) => (bytes[0] === BUSY_NOTICE_BYTE ? this.receive(bytes) : receive(bytes, from)),
      options,
    );

  close(): void {
    this.isClosed = true;
    for (const { silence } of this.busy.values()) silence.stop();
  }

  private receive(bytes: Uint8Array): void {
    const { registry, ticketKeys, liveness, clock, clockToleranceMs } = this.deps;
    const notice = this.isClosed ? undefined : readBusyNotice(bytes);
    const worker = notice && registry.get(notice.id as NodeId);
    if (notice === undefined || worker === undefined) return;
    const { id, instance, certificate = id } = worker;
    const { sequence, wallMs, methods } = notice;
    const latest = this.latest.get(id);
    if (latest?.instance === instance && sequence <= latest.sequence) return;
    if (!(Math.abs(clock.wallMs() - wallMs) <= clockToleranceMs)) return;
    if (!ticketKeys.heldByWorker(id, certificate).some((key) => isAuthenticNotice(bytes, instance, key))) return;
    this.latest.delete(id);
    this.latest.set(id, { instance, sequence, wallMs });
    liveness.setBusy(id, methods);
    this.keepAlive(worker);
  }

  private keepAlive(worker: WorkerRecord): void {
    const { clock, registry } = this.deps;
    const { id, address, leaseMs } = worker;
    const busy = this.busy.get(id) ?? {
      silence: new IdleTimer(clock, SILENCE_MS, () => this.end(id)),
      renewedMs: Number.NEGATIVE_INFINITY,
    };
    this.busy.set(id, busy);
    busy.silence.restart();
    const nowMs = clock.nowMs();
    if (nowMs - busy.renewedMs < leaseMs / RENEWALS_PER_LEASE) return;
    busy.renewedMs = nowMs;
    // A renewal fails without a leader, but leases do not age then.
    registry.renew(worker).catch(() => undefined);
    if (this.openUntilMs.size === 0) clock.setTimer(KEEP_OPEN_BATCH_MS, () => this.keepOpen(), { unref: true });
    this.openUntilMs.set(formatAddress(address), nowMs + leaseMs);
  }

  private keepOpen(): void {
    for (const connection of this.deps.endpoint.connections()) {
      const untilMs = this.openUntilMs.get(formatAddress(connection.remote));
      if (untilMs !== undefined) connection.keepOpen?.(untilMs);
    }
    this.openUntilMs.clear();
  }

  private end(id: NodeId): void {
    const { liveness, clock, clockToleranceMs } = this.deps;
    this.busy.delete(id);
    liveness.setBusy(id, undefined);
    for (const [other, { wallMs }] of this.latest) {
      // The notices are in the order of their arrival.
      if (clock.wallMs() - wallMs <= clockToleranceMs) break;
      this.latest.delete(other);
    }
  }
}

/**
 * Tolerates six lost notices. The calls of a worker that is killed while busy fail after 800 ms, as for any other
 * worker.
 */
const SILENCE_MS = 650;
const RENEWALS_PER_LEASE = 3;
const KEEP_OPEN_BATCH_MS = 50;
