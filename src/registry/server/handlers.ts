import {
  certifies,
  isWildcard,
  type Logger,
  linkSignals,
  type NodeId,
  RpcError,
  sameAddress,
  unmapIpv4,
  unmappedAddress,
} from '../../base/index.js';
import { type CallContext, type Implementation, implement } from '../../rpc/index.js';
import type {
  EncodedWatchMessage,
  LeaseReply,
  RegisterRequest,
  RenewRequest,
  WatchRequest,
  WorkerKeyRequest,
} from '../messages.js';
import { RegistryService } from '../service.js';
import type { WorkerKey, WorkerRegistration } from '../worker-record.js';
import type { ClientReports } from './client-reports.js';
import type { WorkerCertificates } from './lost-workers.js';
import type { RegistryStore } from './registry-store.js';
import { untilRoundMs } from './renewal-rounds.js';
import { type WatchRounds, watchLagMs } from './watch-rounds.js';
import {
  checkContact,
  directorsField,
  type WatchSource,
  watchRegistry,
  watchRounds,
  withoutWorkers,
} from './watch-stream.js';

export interface RegistryHandlersDependencies extends WatchSource {
  readonly store: RegistryStore;
  readonly ticketKeys: WorkerTicketKeys;
  /** The version of the gossip keys. */
  readonly gossipKeys: { readonly current: { readonly version: number } | undefined };
  readonly reports: Pick<ClientReports, 'add'>;
  readonly certificates: Pick<WorkerCertificates, 'seen' | 'forget'>;
  readonly logger: Logger;
  readonly leaseMs: number;
  /** Clock time by which every live worker has had time to register. */
  readonly settledAtMs: number;
  /** Schedules full registry reads round-robin among clients. One client can request a thousand concurrently. */
  readonly readScheduler: { take(user: string, ms: number): Promise<void> };
  /** Aborted when the director stops serving. This ends the watches, so that clients move to another director. */
  readonly ending: AbortSignal;
}

/** Serves `flotilla.registry` from a registry store. */
export function implementRegistry(deps: RegistryHandlersDependencies): Implementation {
  const { store, logger } = deps;
  const whole = withRounds(deps);
  const directorsOnly = withRounds(withoutWorkers(deps));
  return implement(RegistryService, {
    register: async (request, context) => {
      authorize(request, context);
      store.shares.check(context.peer, request, store.get(request.id));
      checkContact(deps.contact);
      const registration = registrationOf(request, context);
      const leaseMs = leaseFor(deps.leaseMs, request.lateMs);
      // QUIC has validated the address that the connection comes from, and a worker connects from the socket on which
      // it listens. Behind NAT the two differ; then a stale record of another worker at the same address stays until
      // its lease expires. TCP validates only the host.
      const ownsAddress =
        context.protocol !== 'tcp' && sameAddress(unmappedAddress(context.remote), registration.address);
      const record = await store.register(registration, leaseMs, ownsAddress, context.signal);
      deps.certificates.seen(record.id, context.peer);
      logger.info({ worker: record.id, address: record.address, instance: record.instance }, 'worker registered');
      return leaseReply(deps, record.leaseMs, request, context);
    },
    renew: async (request, context) => {
      authorize(request, context);
      checkContact(deps.contact);
      const dueMs = leaseFor(deps.leaseMs, request.lateMs);
      const leaseMs = await store.renew(keyOf(request, context), dueMs, request.leaseMs);
      deps.certificates.seen(request.id, context.peer);
      return leaseReply(deps, leaseMs, request, context);
    },
    setState: async (request, context) => {
      authorize(request, context);
      checkContact(deps.contact);
      await store.setState(keyOf(request, context), request.state);
      logger.info({ worker: request.id, state: request.state }, 'worker changed state');
      const lagMs = watchLagMs(deps.watchers.count);
      return lagMs === 0 ? {} : { lagMs };
    },
    deregister: async (request, context) => {
      authorize(request, context);
      checkContact(deps.contact);
      await store.deregister(keyOf(request, context));
      deps.certificates.forget(request.id);
      logger.info({ worker: request.id }, 'worker deregistered');
      return {};
    },
    ready: () => {
      checkContact(deps.contact);
      return directorsField(deps.directors);
    },
    report: (request, context) => {
      deps.reports.add(request, context);
      return {};
    },
    watch: (request, context) => watch(deps, request.directorsOnly === true ? directorsOnly : whole, request, context),
  });
}

type SharedSource = WatchSource & { readonly rounds: WatchRounds };

function withRounds(source: WatchSource): SharedSource {
  return { rounds: watchRounds(source), ...source };
}

async function* watch(
  deps: RegistryHandlersDependencies,
  source: SharedSource,
  request: WatchRequest,
  context: CallContext,
): AsyncGenerator<EncodedWatchMessage, void, undefined> {
  const { clock, heartbeatMs, ending } = deps;
  const settledInMs = Math.max(0, deps.settledAtMs - clock.nowMs());
  const reportMs = context.heartbeat(heartbeatMs) ? Math.max(heartbeatMs, REPORT_MS) : heartbeatMs;
  const { signal, unlink } = linkSignals(context.signal, ending);
  const waitForReadSlice = (ms: number) => deps.readScheduler.take(context.peer.fingerprint, ms);
  try {
    yield* watchRegistry({ reportMs, settledInMs, request, signal, waitForReadSlice, ...source });
  } finally {
    unlink();
  }
}

/** Only a worker may register, and only itself: its certificate must be valid for the id of the record. */
function authorize({ id }: WorkerKeyRequest, { peer }: CallContext): void {
  if (peer.role !== 'worker') {
    throw RpcError.of('FORBIDDEN', `only workers can register; ${peer.id} is a ${peer.role}`);
  }
  if (!certifies(peer, id)) {
    throw RpcError.of('FORBIDDEN', `worker ${peer.id} must not change the registration of worker ${id}`);
  }
}

function keyOf({ id, instance }: WorkerKeyRequest, { peer }: CallContext): WorkerKey {
  return { id, instance, certificate: peer.id };
}

function registrationOf(request: RegisterRequest, context: CallContext): WorkerRegistration {
  const { remote } = context;
  const { address, bulkPort, tags, methods, version, unready } = request;
  // A worker that listens on all interfaces is reachable at the address that it connects from.
  const host = unmapIpv4(isWildcard(address.host) ? remote.host : address.host);
  const worker = {
    ...keyOf(request, context),
    address: { host, port: address.port },
    bulkPort,
    tags,
    methods,
    version,
  };
  return unready === undefined ? worker : { ...worker, unready };
}

function leaseReply(
  deps: RegistryHandlersDependencies,
  leaseMs: number,
  { id, ticketKeyId, renewRatio }: RegisterRequest | RenewRequest,
  { peer }: CallContext,
): LeaseReply {
  const { ticketKeys, store, clock } = deps;
  const ticketKey = ticketKeys.currentId === ticketKeyId ? undefined : ticketKeys.forWorker(id, peer.id);
  const gossipKeysVersion = deps.gossipKeys.current?.version;
  const renewInMs =
    renewRatio === undefined ? undefined : untilRoundMs(id, store.workerCount, leaseMs * renewRatio, clock.wallMs());
  return {
    leaseMs,
    ...(renewInMs === undefined ? {} : { renewInMs }),
    ...(ticketKey === undefined ? {} : { ticketKey }),
    ...directorsField(deps.directors),
    ...(gossipKeysVersion === undefined ? {} : { gossipKeysVersion }),
  };
}

/**
 * The lease duration of a worker. A CPU-starved worker renews late, although it is alive and responding. Its lease is
 * long enough for two late renewals in a row. The duration is doubled as often as needed, so that it rarely changes:
 * each change is a new record of the worker.
 *
 * @param leaseMs the option `lease.ttlMs`
 * @param lateMs the worker's recent timer lag, or the delay of its renewals while it is starved
 */
export function leaseFor(leaseMs: number, lateMs = 0): number {
  let longer = leaseMs;
  while (longer < LATE_RENEWALS * lateMs && longer < LEASE_FACTOR_MAX * leaseMs) longer *= 2;
  return longer;
}

/** The key that encrypts the TLS session tickets of one node, with an id by which the node reports which key it has. */
export interface TicketKey {
  readonly id: string;
  /** 48 bytes, as BoringSSL expects them. */
  readonly key: Uint8Array;
}

/** The ticket keys that directors give to workers. */
export interface WorkerTicketKeys {
  /** The `id` of the current keys; `undefined` until there are any. */
  readonly currentId: string | undefined;
  /**
   * The key of one worker, which cannot decrypt the tickets of other nodes; `undefined` until there are keys.
   *
   * @param certificate the id in the worker's certificate. A shared certificate never yields the key of a worker with a
   * dedicated certificate.
   */
  forWorker(id: NodeId, certificate: NodeId): TicketKey | undefined;
}

/** A client that reconnects needs no snapshot if the history reaches back to the last revision that it received. */
const REPORT_MS = 30_000;
/** A worker renews after a third of its lease, so two thirds are left for two delays and some time to spare. */
const LATE_RENEWALS = 4;
/** A dead worker is listed for this many times `lease.ttlMs` at most. */
const LEASE_FACTOR_MAX = 8;
