import { CLOSE_CODES, type Clock, LIMITS, type Logger, pollUntil, RpcError } from '../../base/index.js';
import type { Connection, ConnectionHandler, TrafficClass } from '../../transport/index.js';
import { type AccessPolicy, ALL_RIGHTS } from '../access-policy.js';
import { IdleWaiters } from '../idle-waiters.js';
import { ClassLatency } from '../latency.js';
import type { CompressionPolicy } from '../messages/payload.js';
import { CallPlaces } from './call-places.js';
import { CallStopper } from './call-stopper.js';
import { ServerConnection } from './connection.js';
import { MethodTable } from './method-table.js';
import type { ServerCounters, ServerLimits, ServerOptions } from './options.js';
import { SlotGrants } from './slot-grants.js';

/** Serves methods on accepted connections. Pass `(connection) => server.accept(connection)` to an endpoint's `listen`. */
export class RpcServer {
  readonly identity: ServerOptions['identity'];
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits: ServerLimits;
  readonly access: AccessPolicy;
  readonly methods: MethodTable;
  readonly bulkPort: () => number | undefined;
  readonly clientFor: NonNullable<ServerOptions['clientFor']>;
  readonly compressor: ServerOptions['compressor'];
  readonly requestMemory: ServerOptions['requestMemory'];
  /** The methods named in the hello: as many as fit. */
  readonly announcedMethods: readonly string[];
  readonly counters: ServerCounters = {
    callsStarted: 0,
    controlCallsStarted: 0,
    dataCallsStarted: 0,
    bulkCallsStarted: 0,
    callsSucceeded: 0,
    callsFailed: 0,
    controlCallsFailed: 0,
    dataCallsFailed: 0,
    bulkCallsFailed: 0,
    callsCancelled: 0,
    refusedOverload: 0,
    refusedDraining: 0,
    refusedEarlyData: 0,
    refusedUnknownMethod: 0,
    refusedUndecodable: 0,
    refusedForbidden: 0,
    refusedConnections: 0,
    violations: 0,
  };
  /**
   * Handler durations of unary calls by traffic class, including abandoned calls. Every call counts. Beyond 1,000 calls
   * per second of a method with a synchronous handler, the durations are sampled.
   */
  readonly handlerLatency = new ClassLatency();
  readonly places: CallPlaces;
  /** @internal */
  readonly grants: SlotGrants;
  readonly stopper: CallStopper;
  /** @deprecated The server sends every reply immediately, so there is none to send later. */
  readonly heldReplies = { sendUnclaimed: (): void => undefined };
  /** @deprecated Use the `compression` of a method in `methods`. This is `undefined` when a function chooses it for each method. */
  readonly compression: CompressionPolicy | undefined;
  draining = false;
  private readonly open = new Set<ServerConnection>();
  private readonly idleWaiters = new IdleWaiters();

  /** @throws FlotillaError `SERVICE_INVALID` when two services define the same method */
  constructor(options: ServerOptions) {
    this.identity = options.identity;
    this.clock = options.clock;
    this.logger = options.logger;
    this.limits = options.limits;
    this.places = new CallPlaces(options.limits);
    this.stopper = new CallStopper(options.clock);
    this.access = options.access ?? ALL_RIGHTS;
    this.access.onChange?.(() => {
      for (const connection of this.open) connection.stopForbidden();
    });
    this.grants = new SlotGrants(options.clock, this.places, (method) => this.methods.find(method, 0));
    const services = options.identity.role === 'worker' ? [...options.services, this.grants.service] : options.services;
    this.methods = new MethodTable({ ...options, services });
    this.compression = typeof options.compression === 'function' ? undefined : options.compression;
    this.announcedMethods = fitting(this.methods.names);
    this.bulkPort = options.bulkPort ?? (() => undefined);
    this.clientFor = options.clientFor ?? noClient;
    this.compressor = options.compressor;
    this.requestMemory = options.requestMemory;
  }

  /** Calls whose handler has not finished. */
  get inFlight(): number {
    return this.places.total;
  }

  /** `inFlight`, but at most 65,535, as it is sent with every reply. */
  get load(): number {
    return Math.min(0xffff, this.places.total);
  }

  get connectionCount(): number {
    return this.open.size;
  }

  accept(connection: Connection): ConnectionHandler {
    const accepted = new ServerConnection(this, connection, (ended) => this.open.delete(ended));
    this.open.add(accepted);
    return accepted;
  }

  /** Rejects new calls with `DRAINING` from now on, and notifies the clients. */
  startDraining(): void {
    if (this.draining) return;
    this.draining = true;
    for (const connection of this.open) connection.sayGoingAway();
    this.grants.close();
  }

  /**
   * Starts draining, and waits at most `timeoutMs` until no call is in flight. Resolves to false when some still are.
   */
  async drain(options: { readonly timeoutMs: number }): Promise<boolean> {
    this.startDraining();
    if (this.places.total > 0) await this.idleWaiters.wait(this.clock, options.timeoutMs);
    return this.places.total === 0;
  }

  /**
   * Call it after {@link drain}. Waits until the clients have been sent their last replies, at most until `endMs`, and
   * have closed their connections. Clients that are unaware of the shutdown stay connected; for them, it waits
   * `lingerMs` after the last byte.
   */
  async linger(lingerMs: number, endMs: number): Promise<void> {
    let quietMs = this.clock.nowMs();
    await pollUntil(this.clock, LINGER_POLL_MS, () => {
      const nowMs = this.clock.nowMs();
      let unsentBytes = 0;
      for (const { connection } of this.open) unsentBytes += connection.unsentBytes;
      if (unsentBytes > 0) quietMs = nowMs;
      if (unsentBytes > 0) return nowMs >= endMs;
      return this.open.size === 0 || nowMs >= quietMs + lingerMs;
    });
  }

  /** Closes all connections. In-flight calls are lost, so drain first. */
  close(): void {
    for (const { connection } of [...this.open]) connection.close(CLOSE_CODES.GOING_AWAY, 'the node is shutting down');
  }

  /** @deprecated Use `clock.nowMs()`. */
  readonly nowMs = (): number => this.clock.nowMs();

  /** Calls of one class whose handler has not finished. */
  inFlightOf(trafficClass: TrafficClass): number {
    return this.places.of(trafficClass);
  }

  /** A connection in 0-RTT may be a replay. It does not count, or it could use up the limit of the certificate's holder. */
  connectionsOf(fingerprint: string): number {
    let count = 0;
    for (const { connection } of this.open) {
      const isPeers = connection.state !== 'closed' && connection.peer?.fingerprint === fingerprint;
      if (isPeers && !connection.earlyData) count++;
    }
    return count;
  }

  /** Counts a call that was answered with an error. */
  countFailure(trafficClass: TrafficClass): void {
    this.counters.callsFailed++;
    this.counters[FAILED[trafficClass]]++;
  }

  /** Counts a handler that starts (1) or has ended (-1). */
  countHandler(by: 1 | -1, trafficClass: TrafficClass): void {
    this.places.countHandler(by, trafficClass);
    if (by === 1) {
      this.counters.callsStarted++;
      this.counters[STARTED[trafficClass]]++;
    } else if (this.places.total === 0 && this.idleWaiters.count > 0) {
      this.idleWaiters.wake();
    }
  }

  /** @deprecated Use {@link countHandler}. */
  countCall(by: 1 | -1, trafficClass: TrafficClass): void {
    this.countHandler(by, trafficClass);
  }

  /**
   * Returns the number of calls that the next duration in `handlerLatency` represents.
   *
   * @deprecated It is always 1, because a duration is recorded for every call.
   */
  sampleTimes(): number {
    return 1;
  }
}

const LINGER_POLL_MS = 10;
const FAILED = { control: 'controlCallsFailed', data: 'dataCallsFailed', bulk: 'bulkCallsFailed' } as const;
const STARTED = { control: 'controlCallsStarted', data: 'dataCallsStarted', bulk: 'bulkCallsStarted' } as const;

/** Returns as many names as fit into the hello alongside its other fields. The other methods are called by name. */
function fitting(names: readonly string[]): string[] {
  let bytes = 1_024;
  return names.filter((name) => {
    bytes += Buffer.byteLength(name) + 3;
    return bytes < LIMITS.helloBytesMax;
  });
}

function noClient(): never {
  throw new RpcError('FAILED_PRECONDITION', 'this server belongs to no cluster, so its handlers have no client');
}
