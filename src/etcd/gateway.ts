import type { Server as HttpServer } from 'node:http';
import type { Server, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import {
  type Clock,
  formatAddress,
  isLoopback,
  isWildcard,
  type PeerIdentity,
  pollUntil,
  Quota,
  RpcError,
  type SocketAddress,
  type Timer,
} from '../base/index.js';
import type { MetadataUser } from '../metadata/index.js';
import type { ReplicatedGroup } from '../raft/index.js';
import type { AccessPolicy, ForbiddenCall } from '../rpc/index.js';
import { ChunkScheduler, certificateDateMs, HttpScheduler, isOwnHost, PacedSocket } from '../system/index.js';
import type { PortConnection } from '../tls-port/index.js';
import type { TlsOptions } from '../transport/index.js';
import { ANONYMOUS, Callers, EtcdCaller } from './auth/callers.js';
import { authMethods } from './auth/service.js';
import { type CallAudit, EtcdContext, type EtcdHost } from './context.js';
import { etcdError, etcdErrorOf } from './errors.js';
import { healthMethods } from './grpc/health.js';
import type { GrpcMethods } from './grpc/method.js';
import { GrpcServer } from './grpc/server.js';
import type { GrpcError } from './grpc/status.js';
import { HttpApi } from './http/server.js';
import { Http2Connection } from './http2/connection.js';
import { kvMethods } from './kv/service.js';
import { leaseMethods } from './lease/service.js';
import { listenForEtcd, type Protocol, parseEtcdAddress } from './listener.js';
import { clusterMethods } from './maintenance/cluster-service.js';
import { maintenanceMethods } from './maintenance/service.js';
import { ClientMemory, StalledClients, type WaitingClient } from './memory.js';
import { recipeMethods } from './recipes/service.js';
import { RejectionLog, remoteOf } from './rejections.js';
import { retryableForm } from './retries.js';
import { type EtcdTlsOptions, TlsAcceptor } from './tls.js';
import { watchMethods } from './watch/service.js';

export interface EtcdGatewayOptions {
  /** `HOST:PORT`, with `http://` to allow plaintext beyond loopback, or with `https://` to reject it there too. */
  readonly listen: string;
  readonly host: EtcdHost;
  /** Whether requests that are not gRPC may change something without credentials. */
  readonly httpWrites: boolean;
  readonly tls: TlsOptions;
  readonly etcdTls?: EtcdTlsOptions | undefined;
  /** What clients may do, by their certificate. */
  readonly access: AccessPolicy;
  /** Maximum size of the requests and replies that the director buffers for all clients together. */
  readonly bufferBytesMax: number;
  /** Records an administrative action in the audit log. Denied calls go to `access`. */
  recordAction(call: Omit<ForbiddenCall, 'error'>, input: object, result: string): void;
  /** Whether the cluster or the director's own deny list has revoked the certificate of this client. */
  isDenied(client: PeerIdentity): boolean;
  /** Receives the certificate of each client whose chain is trusted, even if it is denied. */
  onVerified?(client: PeerIdentity): void;
}

/**
 * Serves the metadata of a director to etcd clients v3: gRPC, its JSON form, and requests for single keys, all on one port.
 * Clients without a certificate have the identity `client:etcd`, and etcd users `client:etcd:NAME`.
 */
export class EtcdGateway {
  readonly address: SocketAddress;
  private readonly options: EtcdGatewayOptions;
  private readonly allowsPlaintext: boolean;
  private readonly server: Server;
  private readonly http: HttpServer;
  private readonly httpApi: HttpApi;
  private readonly grpc: GrpcServer<EtcdCaller>;
  private readonly tls: TlsAcceptor;
  private readonly leaders: LeaderWatch;
  private readonly connections = new Map<Socket, Http2Connection | PacedSocket>();
  private readonly quota = new Quota(CONNECTIONS_MAX);
  /** Keyed by the socket, and by the wrapper that the HTTP/1.1 server receives. */
  private readonly users = new WeakMap<Duplex, EtcdCaller>();
  private readonly encrypted = new WeakSet<EtcdCaller>();
  private readonly context: EtcdContext;
  private readonly callers: Callers;
  private readonly rejections: RejectionLog;
  private readonly chunkScheduler: ChunkScheduler;
  private readonly httpScheduler: HttpScheduler;
  private readonly memory: ClientMemory;
  private readonly stalled = new StalledClients();
  private timer: Timer;

  private constructor(
    options: EtcdGatewayOptions,
    { server, address }: { readonly server: Server; readonly address: SocketAddress },
    tls: TlsAcceptor,
    rejections: RejectionLog,
  ) {
    this.options = options;
    this.server = server;
    this.address = address;
    this.tls = tls;
    this.rejections = rejections;
    const listen = parseEtcdAddress(options.listen);
    this.allowsPlaintext = listen.allowsPlaintext;
    const { host } = options;
    this.chunkScheduler = new ChunkScheduler(host.clock);
    this.httpScheduler = new HttpScheduler(host.clock);
    const memory = new ClientMemory(
      { bytes: () => this.waitingBytes(), byUser: () => this.waitingByUser() },
      options.bufferBytesMax,
    );
    this.memory = memory;
    const context = new EtcdContext(host, memory, this.audit());
    this.context = context;
    const callers = new Callers(context, options.access, rejections);
    this.callers = callers;
    const methods = etcdMethods(context, callers);
    const httpApi = new HttpApi({
      context,
      methods,
      callers,
      allowsWrites: options.httpWrites,
      // Plaintext beyond loopback is the operator's choice, and the machine's host names are unknown.
      allowsHost: (connection, name) =>
        this.encrypted.has(connection) || !isLoopback(listen.host) || isOwnHost(name, listen.host),
    });
    this.httpApi = httpApi;
    this.http = httpApi.createServer(({ socket }) => this.users.get(socket));
    this.leaders = new LeaderWatch(host.store.group, host.clock);
    this.grpc = new GrpcServer<EtcdCaller>({
      methods: { ...methods, ...healthMethods(context.drain) },
      memoryOf: (user) => context.memoryOf(user),
      messageBytesMax: host.settings.requestBytesMax + GRPC_EXTRA_BYTES,
      errorOf: etcdErrorOf,
      adapt: retryableForm,
      onLeaderLost: (end) => this.leaders.add(end),
      onDenied: context.audit.denied,
      callerOf: (connection, headers) => callers.ofRequest(connection, headers),
      admit: (caller, path, headers) => {
        if (host.store.group.leadership.leader === undefined && headers.get('hasleader') === 'true')
          throw etcdError('noLeader');
        return callers.admit(caller, path);
      },
      acceptHttp: (...request) => httpApi.accept(...request),
    });
    this.timer = this.armCheck();
  }

  /** @throws FlotillaError `ADDRESS_INVALID`, `ADDRESS_IN_USE`, `ADDRESS_UNREACHABLE`, `CERT_MISSING`, `CERT_INVALID`, `FILE_UNUSABLE` */
  static async start(options: EtcdGatewayOptions): Promise<EtcdGateway> {
    const { clock, logger } = options.host;
    let gateway: EtcdGateway | undefined;
    const address = parseEtcdAddress(options.listen);
    const rejections = new RejectionLog(clock, logger);
    const tls = await TlsAcceptor.create({
      tls: options.tls,
      etcdTls: options.etcdTls,
      clock,
      logger,
      rejections,
      accept: (socket, protocol, client) => gateway?.serve(socket, protocol, client),
    });
    try {
      const listening = await listenForEtcd(address, rejections, (socket, protocol, onKnown) =>
        gateway?.onConnection(socket, protocol, onKnown),
      );
      gateway = new EtcdGateway(options, listening, tls, rejections);
    } catch (error) {
      tls.close();
      throw error;
    }
    if (options.etcdTls?.allowsAnonymous === true && !options.host.accounts().isEnabled) {
      logger.warn({ address: formatAddress(gateway.address) }, OPEN_TO_ALL);
    }
    return gateway;
  }

  /** The URL for clients. `host` replaces a wildcard address. */
  urlFor(host: string): string {
    const address = formatAddress(isWildcard(this.address.host) ? { host, port: this.address.port } : this.address);
    return `${this.allowsPlaintext ? 'http' : 'https'}://${address}`;
  }

  /** Closes the connections of clients whose certificates have expired, or were revoked. */
  closeDenied(): void {
    const nowMs = certificateDateMs(this.options.host.clock);
    for (const socket of this.connections.keys()) {
      const client = this.users.get(socket)?.certified;
      if (client === undefined) continue;
      if (client.notAfterMs < nowMs) this.reject(socket, `the certificate of ${client.id} has expired`);
      else if (this.options.isDenied(client)) this.reject(socket, denied(client));
    }
  }

  /**
   * Accepts no more calls, ends those that could wait indefinitely, and waits at most `timeoutMs` until the others are answered.
   *
   * @returns whether all calls were answered
   */
  async drain(timeoutMs: number): Promise<boolean> {
    const { clock } = this.options.host;
    const startMs = clock.nowMs();
    const endMs = startMs + timeoutMs;
    this.server.close();
    this.httpApi.drain();
    // GOAWAY comes first, so that clients reopen their streams on another connection.
    for (const connection of this.connections.values()) if (connection instanceof Http2Connection) connection.drain();
    this.context.drain.start();
    const stalled = new StalledClients();
    let checkMs = startMs;
    await pollUntil(clock, DRAIN_POLL_MS, () => {
      const nowMs = clock.nowMs();
      // A request may be on its way over an idle connection, and its client could not tell whether it was executed.
      if (nowMs >= Math.min(endMs, startMs + LINGER_MS)) this.endIdleHttp1();
      if (nowMs >= checkMs) {
        checkMs = nowMs + STALLED_MS;
        stalled.check(this.interruptedClients(), Number.POSITIVE_INFINITY);
      }
      return nowMs >= endMs || this.hasSentAll();
    });
    const isIdle = this.hasAnsweredAll();
    // Closing a socket with unread input resets the connection, which discards the replies that are still on their way.
    const lingerEndMs = Math.min(endMs, clock.nowMs() + LINGER_MS);
    await pollUntil(clock, DRAIN_POLL_MS, () => this.connections.size === 0 || clock.nowMs() >= lingerEndMs);
    return isIdle;
  }

  close(): void {
    this.server.close();
    this.http.close(); // Stops its timer for request timeouts.
    this.tls.close();
    this.timer.cancel();
    this.leaders.close();
    this.rejections.close();
    for (const socket of this.connections.keys()) socket.destroy();
  }

  private endIdleHttp1(): void {
    for (const connection of this.connections.values()) {
      if (connection instanceof PacedSocket && !this.httpApi.isAnswering(connection)) connection.end();
    }
  }

  /** Whether each connection has been ended, and its last byte is with the operating system. */
  private hasSentAll(): boolean {
    return [...this.connections.keys()].every((socket) => socket.writableFinished);
  }

  private hasAnsweredAll(): boolean {
    return [...this.connections].every(([socket, connection]) =>
      connection instanceof PacedSocket
        ? !this.httpApi.isAnswering(connection)
        : socket.writableEnded && connection.waitingBytes === 0,
    );
  }

  /** The connections on which the drain has ended a stream. */
  private interruptedClients(): WaitingClient[] {
    const callers = [...this.context.drain.interrupted].filter((user) => user instanceof EtcdCaller);
    const peers = new Set<unknown>(callers.map(({ certified }) => certified));
    return [...this.waitingClients()].filter(({ socket }) => peers.has(this.users.get(socket)?.certified));
  }

  /** Bytes of replies that clients have not read. */
  private waitingBytes(): number {
    let bytes = 0;
    for (const { waitingBytes } of this.connections.values()) bytes += waitingBytes;
    return bytes;
  }

  private *waitingByUser(): IterableIterator<[string, number]> {
    for (const [socket, { waitingBytes }] of this.connections) {
      const connection = waitingBytes > 0 ? this.users.get(socket) : undefined;
      if (connection !== undefined) yield [this.context.nameOf(this.callers.lastOf(connection)), waitingBytes];
    }
  }

  private *waitingClients(): IterableIterator<WaitingClient & { readonly socket: Socket }> {
    for (const [socket, { waitingBytes }] of this.connections) yield { socket, waitingBytes };
  }

  private audit(): CallAudit {
    const { access } = this.options;
    const callerOf = (user: MetadataUser) =>
      user instanceof EtcdCaller ? { peer: user.peer, remote: user.remote } : undefined;
    return {
      denied: (user, method, error) => {
        const caller = callerOf(user);
        const cause = error.cause instanceof RpcError ? error.cause : RpcError.of('FORBIDDEN', error.message);
        if (caller !== undefined) access.onForbidden?.({ ...caller, method: method.replace(/^\//, ''), error: cause });
      },
      recordAction: (user, method, input, result) => {
        const caller = callerOf(user);
        if (caller !== undefined) this.options.recordAction({ ...caller, method }, input, result);
      },
    };
  }

  private armCheck(): Timer {
    // Serializable reads need no leader after that, so it must not wait for the first call.
    if (!this.context.hasCaughtUp) this.context.barrier(CHECK_MS).catch(() => undefined);
    const check = (): void => {
      this.closeDenied();
      this.callers.tokens.forgetExpired();
      this.stalled.check(this.waitingClients(), this.memory.excessBytes);
      this.timer = this.armCheck();
    };
    return this.options.host.clock.setTimer(CHECK_MS, check, { unref: true });
  }

  private onConnection(socket: Socket, protocol: Protocol, onKnown: () => void): void {
    if (protocol === 'tls') this.tls.accept(socket, onKnown);
    else if (this.allowsPlaintext) {
      onKnown();
      this.serve(socket, protocol, ANONYMOUS);
    } else this.reject(socket, 'it does not use TLS; an address with http:// in --etcd allows that');
  }

  private reject(socket: Socket, cause: string): void {
    this.rejections.add(remoteOf(socket), cause);
    socket.destroy();
  }

  private serve(socket: Socket, protocol: 'http2' | 'http1', client: PeerIdentity): PortConnection | undefined {
    // One anonymous host must not use up the connections of all clients that log in with a password.
    const name = client === ANONYMOUS ? `${socket.remoteAddress}` : `${client.role}:${client.id}`;
    if (client !== ANONYMOUS) this.options.onVerified?.(client);
    const isDenied = this.options.isDenied(client);
    if (isDenied || !this.quota.take(name)) {
      this.reject(socket, isDenied ? denied(client) : `${name} has too many connections`);
      return undefined;
    }
    const user = this.callers.ofConnection(client, remoteOf(socket));
    this.users.set(socket, user);
    if (socket instanceof TLSSocket) this.encrypted.add(user);
    socket.on('close', () => {
      this.connections.delete(socket);
      this.quota.give(name);
    });
    const distrust = (cause: string): void => {
      this.rejections.add(user.remote, cause);
      this.context.drain.ofConnection(user).start();
    };
    if (protocol === 'http2') {
      const { clock } = this.options.host;
      const connection = new Http2Connection(socket, this.grpc.callsOf(user), clock, this.chunkScheduler);
      this.connections.set(socket, connection);
      if (this.context.drain.hasStarted) connection.drain();
      return { retire: () => connection.drain(), distrust, endGrace: () => connection.abortUnfinishedRequests() };
    }
    const paced = new PacedSocket(socket, this.httpScheduler);
    this.users.set(paced, user);
    socket.on('close', () => this.httpApi.forget(paced));
    this.connections.set(socket, paced);
    this.http.emit('connection', paced);
    return {
      retire: () => this.httpApi.retire(paced),
      distrust,
      endGrace: () => this.httpApi.closeUnlessExecuting(paced),
    };
  }
}

function denied({ id }: PeerIdentity): string {
  return `the certificate of ${id} is on the deny list`;
}

/** All etcd services. */
export function etcdMethods(context: EtcdContext, callers: Callers): GrpcMethods<MetadataUser> {
  return {
    ...kvMethods(context),
    ...watchMethods(context),
    ...leaseMethods(context),
    ...clusterMethods(context),
    ...maintenanceMethods(context),
    ...authMethods(context, callers),
    ...recipeMethods(context),
  };
}

/**
 * Ends the streams that require a leader (the `hasleader` header) when this director has been without one for some time, so that
 * their clients fail over.
 */
export class LeaderWatch {
  private readonly group: Pick<ReplicatedGroup, 'leadership'>;
  private readonly clock: Clock;
  private readonly streams = new Set<(error: GrpcError) => void>();
  private readonly stopListening: () => void;
  private timer: Timer | undefined;

  constructor(group: Pick<ReplicatedGroup, 'leadership' | 'onLeadership'>, clock: Clock) {
    this.group = group;
    this.clock = clock;
    this.stopListening = group.onLeadership(() => this.check());
  }

  /** Calls `end` when the leader is lost. Returns a function that unregisters it. */
  add(end: (error: GrpcError) => void): () => void {
    this.streams.add(end);
    this.check();
    return () => this.streams.delete(end);
  }

  close(): void {
    this.stopListening();
    this.timer?.cancel();
  }

  private check(): void {
    if (this.group.leadership.leader !== undefined) {
      this.timer?.cancel();
      this.timer = undefined;
    } else this.timer ??= this.clock.setTimer(LEADER_LOST_MS, () => this.endAll(), { unref: true });
  }

  private endAll(): void {
    this.timer = undefined;
    for (const end of [...this.streams]) end(etcdError('noLeader'));
    this.streams.clear();
  }
}

/** How often the gateway checks for expired certificates and stalled clients. */
const CHECK_MS = 5_000;
const DRAIN_POLL_MS = 20;
/** Time for bytes that are on their way to arrive. */
const LINGER_MS = 250;
/** A drain disconnects a watcher that has read nothing of its backlog for this long. */
const STALLED_MS = 1_000;
const CONNECTIONS_MAX = 10_000;
const OPEN_TO_ALL =
  'etcd authentication is disabled, so everyone who reaches this port has the permissions of client:etcd; run `etcdctl auth enable`';
/** How far a gRPC message may exceed the request size limit, as in etcd. */
const GRPC_EXTRA_BYTES = 512 * 1024;
/** An election is usually over sooner. */
const LEADER_LOST_MS = 3_000;
