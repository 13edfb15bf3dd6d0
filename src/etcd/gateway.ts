import type { Server as HttpServer, IncomingMessage } from 'node:http';
import type { Server, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  type Clock,
  formatAddress,
  isLoopback,
  type PeerIdentity,
  Quota,
  RpcError,
  type SocketAddress,
  type Timer,
} from '../base/index.js';
import type { MetadataUser } from '../metadata/index.js';
import type { ReplicatedGroup } from '../raft/index.js';
import { type AccessPolicy, CallingPeer, type ForbiddenCall } from '../rpc/index.js';
import { HttpTurns, isOwnHost, LongChunks, PacedSocket } from '../system/index.js';
import type { TlsOptions } from '../transport/index.js';
import { authMethods } from './auth/service.js';
import { ANONYMOUS_ID, type CallAudit, EtcdContext, type EtcdHost } from './context.js';
import { etcdError, etcdErrorOf } from './errors.js';
import type { Methods } from './grpc/method.js';
import { GrpcServer } from './grpc/server.js';
import type { GrpcError } from './grpc/status.js';
import { createHttpServer } from './http/server.js';
import { Http2Connection } from './http2/connection.js';
import { kvMethods } from './kv/service.js';
import { leaseMethods } from './lease/service.js';
import { listenForEtcd, type Protocol, parseEtcdAddress } from './listener.js';
import { clusterMethods } from './maintenance/cluster-service.js';
import { maintenanceMethods } from './maintenance/service.js';
import { ClientMemory, StalledClients, type WaitingClient } from './memory.js';
import { recipeMethods } from './recipes/service.js';
import { TlsAcceptor } from './tls.js';
import { watchMethods } from './watch/service.js';

export interface EtcdGatewayOptions {
  /** `HOST:PORT`, with `http://` to allow plaintext beyond loopback, or with `https://` to refuse it there too. */
  readonly listen: string;
  readonly host: EtcdHost;
  /** Whether requests over HTTP/1.1 may change something without a certificate. */
  readonly httpWrites: boolean;
  readonly tls: TlsOptions;
  /** What clients may do, by their certificate. */
  readonly access: AccessPolicy;
  /** Most bytes that all clients together may make the director keep. */
  readonly bufferBytesMax: number;
  /** Writes down what administrators do. Denied calls go to `access`. */
  acted(call: Omit<ForbiddenCall, 'error'>, input: object, result: string): void;
  /** Whether the cluster or the director's own deny list has revoked the certificate with this fingerprint. */
  isDenied(fingerprint: string): boolean;
}

/**
 * Serves the metadata of a director to clients of etcd v3: gRPC, its JSON form, and requests for single keys, all on one port.
 * Clients without a certificate have the identity `client:etcd`.
 */
export class EtcdGateway {
  readonly address: SocketAddress;
  private readonly options: EtcdGatewayOptions;
  private readonly allowsPlaintext: boolean;
  private readonly server: Server;
  private readonly http: HttpServer;
  private readonly grpc: GrpcServer<MetadataUser>;
  private readonly tls: TlsAcceptor;
  private readonly leaders: LeaderWatch;
  private readonly connections = new Map<Socket, Http2Connection | PacedSocket>();
  private readonly quota = new Quota(CONNECTIONS_MAX);
  /** By the socket, or by the one that the server for HTTP/1.1 has got. */
  private readonly users = new WeakMap<Duplex, CallingPeer>();
  private readonly callers = new WeakMap<MetadataUser, Omit<ForbiddenCall, 'error' | 'method'>>();
  private readonly longChunks: LongChunks;
  private readonly httpTurns: HttpTurns;
  private readonly memory: ClientMemory;
  private readonly stalled = new StalledClients();
  private timer: Timer;

  private constructor(
    options: EtcdGatewayOptions,
    { server, address, tls }: { readonly server: Server; readonly address: SocketAddress; readonly tls: TlsAcceptor },
  ) {
    this.options = options;
    this.server = server;
    this.address = address;
    this.tls = tls;
    const listen = parseEtcdAddress(options.listen);
    this.allowsPlaintext = listen.allowsPlaintext;
    const { host } = options;
    this.longChunks = new LongChunks(host.clock);
    this.httpTurns = new HttpTurns(host.clock);
    const memory = new ClientMemory(() => this.waitingBytes(), options.bufferBytesMax);
    this.memory = memory;
    const context = new EtcdContext(host, memory, this.audit());
    const methods = etcdMethods(context);
    this.leaders = new LeaderWatch(host.store.group, host.clock);
    this.grpc = new GrpcServer({
      methods,
      memory,
      messageBytesMax: host.settings.requestBytesMax + GRPC_EXTRA_BYTES,
      errorOf: etcdErrorOf,
      onLeaderLost: (end) => this.leaders.add(end),
      onDenied: context.audit.denied,
    });
    const hasCertificate = ({ socket }: IncomingMessage) =>
      this.users.get(socket)?.fingerprint !== ANONYMOUS.fingerprint;
    this.http = createHttpServer(
      context,
      methods,
      ({ socket }) => this.users.get(socket),
      (request) => options.httpWrites || hasCertificate(request),
      // Plaintext beyond loopback is the operator's choice, and the names of the machine are not known there.
      (request) => hasCertificate(request) || !isLoopback(listen.host) || isOwnHost(request.headers.host, listen.host),
    );
    this.timer = this.armLook();
  }

  /** @throws FlotillaError `ADDRESS_INVALID`, `ADDRESS_IN_USE`, `ADDRESS_UNREACHABLE`, `CERT_MISSING`, `CERT_INVALID` */
  static async start(options: EtcdGatewayOptions): Promise<EtcdGateway> {
    const { clock, logger } = options.host;
    let gateway: EtcdGateway | undefined;
    const tls = await TlsAcceptor.create(options.tls, clock, logger, (socket, protocol, client) =>
      gateway?.serve(socket, protocol, client),
    );
    const listening = await listenForEtcd(parseEtcdAddress(options.listen), (socket, protocol, onKnown) =>
      gateway?.onConnection(socket, protocol, onKnown),
    );
    gateway = new EtcdGateway(options, { ...listening, tls });
    return gateway;
  }

  /** The URL for clients. `host` stands for an address that means all interfaces. */
  urlFor(host: string): string {
    const isWildcard = this.address.host === '0.0.0.0' || this.address.host === '::';
    const address = formatAddress(isWildcard ? { host, port: this.address.port } : this.address);
    return `${this.allowsPlaintext ? 'http' : 'https'}://${address}`;
  }

  /** Closes the connections of clients whose certificates have expired, or were revoked. */
  closeDenied(): void {
    const nowMs = this.options.host.clock.wallMs();
    for (const socket of this.connections.keys()) {
      const user = this.users.get(socket);
      if (user !== undefined && (user.notAfterMs < nowMs || this.options.isDenied(user.fingerprint))) socket.destroy();
    }
  }

  /** Accepts no more calls. Those in progress may finish. */
  drain(): void {
    this.server.close();
    this.http.closeIdleConnections();
    for (const connection of this.connections.values()) if (connection instanceof Http2Connection) connection.drain();
  }

  close(): void {
    this.server.close();
    this.http.close(); // It ends the timer with which it looks for slow requests.
    this.tls.close();
    this.timer.cancel();
    this.leaders.close();
    for (const socket of this.connections.keys()) socket.destroy();
  }

  /** Bytes of replies that clients have not taken. */
  private waitingBytes(): number {
    let bytes = 0;
    for (const { waitingBytes } of this.connections.values()) bytes += waitingBytes;
    return bytes;
  }

  private *waitingClients(): IterableIterator<WaitingClient> {
    for (const [socket, { waitingBytes }] of this.connections) yield { socket, waitingBytes };
  }

  private audit(): CallAudit {
    const { access } = this.options;
    return {
      denied: (user, method, error) => {
        const caller = this.callers.get(user);
        const cause = error.cause instanceof RpcError ? error.cause : RpcError.of('FORBIDDEN', error.message);
        if (caller !== undefined) access.onForbidden?.({ ...caller, method: method.replace(/^\//, ''), error: cause });
      },
      acted: (user, method, input, result) => {
        const caller = this.callers.get(user);
        if (caller !== undefined) this.options.acted({ ...caller, method }, input, result);
      },
    };
  }

  private armLook(): Timer {
    const look = (): void => {
      this.closeDenied();
      this.stalled.look(this.waitingClients(), this.memory.excessBytes);
      this.timer = this.armLook();
    };
    return this.options.host.clock.setTimer(LOOK_MS, look, { unref: true });
  }

  private onConnection(socket: Socket, protocol: Protocol, onKnown: () => void): void {
    if (protocol === 'tls') this.tls.accept(socket, onKnown);
    else if (this.allowsPlaintext) {
      onKnown();
      this.serve(socket, protocol, ANONYMOUS);
    } else socket.destroy();
  }

  private serve(socket: Socket, protocol: 'http2' | 'http1', client: PeerIdentity): void {
    const user = new CallingPeer(client, this.options.access);
    const name = `${client.role}:${client.id}`;
    if (this.options.isDenied(client.fingerprint) || !this.quota.take(name)) {
      socket.destroy();
      return;
    }
    this.users.set(socket, user);
    const remote = { host: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 };
    this.callers.set(user, { peer: client, remote });
    socket.on('close', () => {
      this.connections.delete(socket);
      this.quota.give(name);
    });
    if (protocol === 'http2') {
      const { clock } = this.options.host;
      this.connections.set(socket, new Http2Connection(socket, this.grpc.callsOf(user), clock, this.longChunks));
      return;
    }
    const paced = new PacedSocket(socket, this.httpTurns);
    this.users.set(paced, user);
    this.connections.set(socket, paced);
    this.http.emit('connection', paced);
  }
}

/** All services of etcd. */
export function etcdMethods(context: EtcdContext): Methods<MetadataUser> {
  return {
    ...kvMethods(context),
    ...watchMethods(context),
    ...leaseMethods(context),
    ...clusterMethods(context),
    ...maintenanceMethods(context),
    ...authMethods(context),
    ...recipeMethods(context),
  };
}

/**
 * Ends the streams of clients that want a leader (the header `hasleader`) when this director has lost contact to it for some
 * time. They go on at another director.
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
    this.stopListening = group.onLeadership(() => this.look());
  }

  /** Calls `end` when the leader is lost. Returns a function that forgets it. */
  add(end: (error: GrpcError) => void): () => void {
    this.streams.add(end);
    this.look();
    return () => this.streams.delete(end);
  }

  close(): void {
    this.stopListening();
    this.timer?.cancel();
  }

  private look(): void {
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

/** How often the gateway looks for certificates that have expired, and for clients that take no replies. */
const LOOK_MS = 5_000;
const CONNECTIONS_MAX = 10_000;
/** What clients are that have no certificate. Access rules may name it. */
const ANONYMOUS: PeerIdentity = {
  role: 'client',
  id: ANONYMOUS_ID,
  notAfterMs: Number.POSITIVE_INFINITY,
  fingerprint: '',
};
/** By so much a gRPC message may exceed the request size, as in etcd. */
const GRPC_EXTRA_BYTES = 512 * 1024;
/** An election is usually over sooner. */
const LEADER_LOST_MS = 3_000;
