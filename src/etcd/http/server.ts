import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { MetadataUser } from '../../metadata/index.js';
import { limitPipelining, loadWithRealTimers } from '../../system/index.js';
import type { Callers, EtcdCaller } from '../auth/callers.js';
import type { EtcdContext } from '../context.js';
import { etcdError } from '../errors.js';
import type { GrpcMethods } from '../grpc/method.js';
import type { Http2StreamReader, ServerStream } from '../http2/stream.js';
import { ALARM_NAMES } from '../kv/alarms.js';
import { ETCD_VERSION } from '../maintenance/service.js';
import type { BodyLimits } from './body.js';
import { Http1Exchange, Http2Exchange, type HttpExchange } from './exchange.js';
import { answerJson } from './json-gateway.js';
import { answerKey } from './key-requests.js';
import { type HttpRoute, routeOf } from './paths.js';

const http = loadWithRealTimers<typeof import('node:http')>('node:http');

export interface HttpApiOptions {
  readonly context: EtcdContext;
  readonly methods: GrpcMethods<MetadataUser>;
  readonly callers: Callers;
  /** Whether clients without credentials may change something, as far as their permissions allow. */
  readonly allowsWrites: boolean;
  /** Whether a client may use this name in its `Host` header. */
  readonly allowsHost: (connection: EtcdCaller, host: string | undefined) => boolean;
}

/** Serves the requests that are not gRPC: the JSON gateway, single keys and probes. */
export class HttpApi {
  private readonly options: HttpApiOptions;
  private readonly bodyBytesMax: number;
  /** The last response of each HTTP/1.1 connection, until it has been sent. */
  private readonly unsent = new Map<Duplex, ServerResponse>();
  private readonly retired = new WeakSet<Duplex>();

  constructor(options: HttpApiOptions) {
    this.options = options;
    const { host } = options.context;
    // Keys and values take 33 % more in base64.
    this.bodyBytesMax = Math.ceil((4 * host.settings.requestBytesMax) / 3) + JSON_EXTRA_BYTES;
  }

  /** Serves HTTP/1.1 on connections that it is given with `emit('connection', socket)`. */
  createServer(callerOf: (request: IncomingMessage) => EtcdCaller | undefined): Server {
    const server = http.createServer(TIMEOUTS, (request, response) => {
      const connection = callerOf(request);
      if (connection === undefined) response.destroy();
      else if (this.track(request.socket, response)) void this.serve(connection, new Http1Exchange(request, response));
    });
    limitPipelining(server);
    // It never listens itself, but enforces request timeouts only after this event.
    server.emit('listening');
    return server;
  }

  /** Makes the pending response of each HTTP/1.1 connection its last one. */
  drain(): void {
    for (const response of this.unsent.values()) if (!response.headersSent) response.shouldKeepAlive = false;
  }

  /** Makes the next response of an HTTP/1.1 connection its last one. */
  retire(socket: Duplex): void {
    this.retired.add(socket);
    const response = this.unsent.get(socket);
    if (response?.headersSent === false) response.shouldKeepAlive = false;
  }

  /** Closes an HTTP/1.1 connection, unless it waits for the response to a complete request. */
  closeUnlessExecuting(socket: Duplex): void {
    if (this.unsent.get(socket)?.req.complete !== true) socket.destroy();
  }

  /** Whether an HTTP/1.1 connection has a request whose response has not been sent completely. */
  isAnswering(socket: Duplex): boolean {
    return this.unsent.has(socket);
  }

  /** Call it when a connection has closed, because pipelined responses report nothing then. */
  forget(socket: Duplex): void {
    this.unsent.delete(socket);
  }

  /**
   * Serves a request over HTTP/2, which clients such as curl choose when they use TLS. Only streams are answered before their request
   * is complete.
   *
   * @param running counts the requests of the connection that are being executed
   */
  accept(
    connection: EtcdCaller,
    stream: ServerStream,
    headers: ReadonlyMap<string, string>,
    running: { count: number },
  ): Http2StreamReader {
    let hasStarted = false;
    const start = (): void => {
      if (hasStarted) return;
      hasStarted = true;
      running.count += 1;
      void this.serve(connection, exchange).finally(() => {
        running.count -= 1;
      });
    };
    const limits = this.limitsOf(this.options.callers.ofRequest(connection, headers));
    const exchange = new Http2Exchange(stream, headers, limits, start);
    if (this.options.methods[routeOf(exchange.url).call ?? '']?.kind === 'stream') start();
    return exchange.reader;
  }

  private limitsOf(user: EtcdCaller): BodyLimits {
    return { memory: this.options.context.memoryOf(user), bodyBytesMax: this.bodyBytesMax };
  }

  /** Returns false for a request behind the last response of its connection. It must not run, because it gets no answer. */
  private track(socket: Duplex, response: ServerResponse): boolean {
    if (this.options.context.drain.hasStarted || this.retired.has(socket)) {
      if (this.unsent.has(socket) || socket.writableEnded) return false;
      response.shouldKeepAlive = false;
    }
    this.unsent.set(socket, response);
    response.once('close', () => {
      if (this.unsent.get(socket) === response) this.unsent.delete(socket);
    });
    return true;
  }

  private async serve(connection: EtcdCaller, exchange: HttpExchange): Promise<void> {
    try {
      await this.respond(connection, exchange);
    } catch (error) {
      this.options.context.host.logger.warn({ error }, 'a request to the etcd gateway failed');
      if (!exchange.headersSent) exchange.begin(500, {});
      exchange.end();
    }
  }

  private async respond(connection: EtcdCaller, exchange: HttpExchange): Promise<void> {
    const { context, methods, callers, allowsWrites, allowsHost } = this.options;
    const { headers } = exchange;
    const route = routeOf(exchange.url);
    const reject = (status: number, cause: string): void => {
      callers.reject(connection, cause);
      text(exchange, status, cause);
    };
    if (headers.get('origin') !== undefined)
      return reject(403, 'requests from web pages (with an Origin header) are not allowed');
    if (answerProbe(context, route, exchange)) return;
    // Prevents DNS rebinding: a browser sends no `Origin` header for a page's own host name.
    if (!allowsHost(connection, headers.get('host'))) {
      return reject(421, 'the Host header names another server; use the IP address');
    }
    const user = callers.ofRequest(connection, headers);
    const admit = async (): Promise<void> => {
      if (headers.get('grpc-metadata-hasleader') === 'true' && !hasLeader(context)) throw etcdError('noLeader');
      await callers.admit(user, route.call ?? route.path);
    };
    // Any program on the machine can send a request without credentials, so those only read unless the operator allows more.
    const mayWrite = (): boolean => {
      if (allowsWrites || user.hasCredentials) return true;
      reject(403, READ_ONLY);
      return false;
    };
    const request = { context, user, route, exchange, limits: this.limitsOf(user), admit, mayWrite };
    const method = route.call === undefined ? undefined : methods[route.call];
    if (route.key !== undefined) await answerKey(request);
    else if (method !== undefined) await answerJson(request, method);
    else if (route.path.startsWith('/v3/')) text(exchange, 404, '{"code":5,"message":"Not Found"}', JSON_TYPE);
    else text(exchange, 404, '404 page not found');
  }
}

/** Answers health checks. Returns false for other paths. */
function answerProbe(context: EtcdContext, { path, query }: HttpRoute, exchange: HttpExchange): boolean {
  if (path === '/version') text(exchange, 200, VERSION, JSON_TYPE);
  else if (path === '/livez') text(exchange, 200, 'ok');
  else if (path === '/health') {
    const reason = problemOf(context, query.getAll('exclude'), query.get('serializable') !== 'true');
    text(exchange, reason === '' ? 200 : 503, JSON.stringify({ health: String(reason === ''), reason }));
  } else if (path === '/readyz') {
    const ignored = query.getAll('exclude').includes('data_corruption') ? ['NOSPACE', 'CORRUPT'] : ['NOSPACE'];
    const reason = problemOf(context, ignored, true);
    text(exchange, reason === '' ? 200 : 503, reason || 'ok');
  } else return false;
  return true;
}

/** Why this director is not healthy; empty if it is. */
function problemOf(context: EtcdContext, ignoredAlarms: readonly string[], needsLeader: boolean): string {
  if (context.drain.hasStarted) return 'draining';
  const names = context.alarms.list().map(({ alarm }) => ALARM_NAMES[alarm] ?? 'UNKNOWN');
  const alarm = names.find((name) => !ignoredAlarms.includes(name));
  if (alarm !== undefined) return `ALARM ${alarm}`;
  return needsLeader && !hasLeader(context) ? 'no leader' : '';
}

function hasLeader({ host }: EtcdContext): boolean {
  return host.store.group.leadership.leader !== undefined;
}

function text(exchange: HttpExchange, status: number, body: string, type = 'text/plain; charset=utf-8'): void {
  exchange.begin(status, { 'content-type': type, 'cache-control': 'no-store' });
  exchange.end(`${body}\n`);
}

const READ_ONLY =
  'without a certificate or a token, requests other than gRPC are read-only: start the directors with --etcd-http-writes, or use https and a client certificate';
const JSON_TYPE = 'application/json';
const JSON_EXTRA_BYTES = 1024 * 1024;
const VERSION = JSON.stringify({ etcdserver: ETCD_VERSION, etcdcluster: ETCD_VERSION, storage: ETCD_VERSION });
const TIMEOUTS = { requestTimeout: 30_000, headersTimeout: 10_000 };
