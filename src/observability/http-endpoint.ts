import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { FairTable, FlotillaError, formatAddress, isLoopback, type Logger, parseAddress } from '../base/index.js';
import { listenOn, loadWithRealTimers, nextIteration, paceServer, sleep } from '../system/index.js';
import type { TlsOptions } from '../transport/index.js';
import { formatMetrics, formatProcessMetrics, type MeasuredNode } from './format-metrics.js';
import { type HttpAccess, httpRejection } from './http-access.js';
import { createHttpsServer } from './https-server.js';
import { toJson } from './json.js';

const http = loadWithRealTimers<typeof import('node:http')>('node:http');
const { Server: TlsServer } = loadWithRealTimers<typeof import('node:https')>('node:https');

/** The information about a node that the HTTP endpoint serves. */
export interface NodeView extends MeasuredNode {
  status(): unknown;
  /** A short reason why the node cannot serve; `undefined` while it can. */
  notReady(): string | undefined;
  /** Replaces that reason for a request without the token, because the application's texts may be in it. @internal */
  unreadyNames?(): string | undefined;
  /** A short reason why the node needs a restart. @internal */
  notLive?(): string | undefined;
}

/** Pages that a node adds to its endpoint. */
export interface HttpPages {
  has(path: string): boolean;
  /** Whether anyone may read the page, because it reveals nothing about the cluster. */
  isPublic(path: string): boolean;
  /** Answers a request of any method for one of these pages. It must not reject. */
  answer(request: IncomingMessage, response: ServerResponse, path: string): Promise<void>;
}

export interface HttpEndpointOptions extends Omit<HttpAccess, 'host'> {
  /** `HOST:PORT`; port 0 picks a free port. */
  readonly listen: string;
  readonly node: NodeView;
  readonly pages?: HttpPages | undefined;
  /**
   * The node's certificates and key. At a non-loopback address without a token, the endpoint
   * serves HTTPS with them, and requires a client certificate from the same authority.
   */
  readonly tls?: TlsOptions | undefined;
  readonly logger: Logger;
}

export interface HttpEndpoint {
  /** `HOST:PORT`, with the port that was picked if the option had 0. */
  readonly address: string;
  /** The URL for a browser on this machine: `http://127.0.0.1:8080/`. */
  readonly url: string;
  close(): Promise<void>;
}

/**
 * Starts a read-only HTTP endpoint for monitoring: `/livez` (200 while the event loop runs), `/readyz` and `/healthz`
 * (200, or 503 with the reason why the node cannot serve), `/metrics` (Prometheus text format) and `/status` (JSON).
 * Local programs may read it over loopback. At other addresses it requires a token or a client certificate.
 *
 * @throws FlotillaError `ADDRESS_IN_USE`, `ADDRESS_UNREACHABLE`; `OPTION_INVALID` when it has neither token nor
 *   certificate, or a token that no header can carry
 */
export async function startHttpEndpoint(options: HttpEndpointOptions): Promise<HttpEndpoint> {
  const { host, port } = parseAddress(options.listen);
  const context = { ...options, host, expensive: new SharedAnswers<string>() };
  const server = await serverFor(options, host, (request, response) => answer(context, request, response));
  limitConnections(server);
  paceServer(server);
  // Loading the metrics library takes 100 ms, which the node can afford only at startup.
  await formatProcessMetrics();
  const address = formatAddress(await listenOn(server, { host, port }, `--http ${options.listen}`));
  // Errors of a listening server affect single connections, so they are only logged.
  server.on('error', (error) => options.logger.warn({ error }, 'HTTP endpoint error'));
  const scheme = server instanceof TlsServer ? 'https' : 'http';
  const url = `${scheme}://${address.replace(/^(?:0\.0\.0\.0|\[::\]):/, 'localhost:')}/`;
  return { address, url, close: () => close(server) };
}

/** A plain server on loopback or with a token, and one with TLS otherwise. */
async function serverFor(
  { listen: text, token, tls, logger }: HttpEndpointOptions,
  host: string,
  onRequest: (request: IncomingMessage, response: ServerResponse) => void,
): Promise<Server> {
  if (token !== undefined && !SENDABLE_TOKEN.test(token)) {
    const message = 'http.token must consist of Latin letters, digits and symbols, and not end with whitespace';
    throw new FlotillaError('OPTION_INVALID', `${message}, or no request could present it`);
  }
  if (token !== undefined || isLoopback(host)) return http.createServer(TIMEOUTS, onRequest);
  if (tls === undefined) {
    const message = `--http ${text} is open to other machines, so it needs a token or certificates`;
    throw new FlotillaError('OPTION_INVALID', message);
  }
  return await createHttpsServer(TIMEOUTS, tls, logger, onRequest);
}

/**
 * At the connection limit, each new connection closes the oldest of the address that has the most. Refusing new ones
 * would let idle connections block `/healthz`, and a supervisor would then kill the node.
 */
export function limitConnections(server: Server): void {
  const sockets = new FairTable<Socket, undefined>(CONNECTIONS_MAX);
  server.on('connection', (socket: Socket) => {
    socket.once('close', () => sockets.delete(socket));
    sockets.set(socket.remoteAddress ?? '', socket, undefined)?.destroy();
  });
}

interface AnswerContext extends HttpEndpointOptions, HttpAccess {
  /** Responses that are expensive to build. */
  readonly expensive: SharedAnswers<string>;
}

function answer(options: AnswerContext, request: IncomingMessage, response: ServerResponse): void {
  // Checking access can fail too: it may read the deny file.
  route(options, request, response).catch((error: unknown) => {
    options.logger.warn({ error }, 'the HTTP endpoint failed to handle a request');
    send(response, { status: 500, type: TEXT, body: 'the request failed; see the log for the cause\n' });
  });
}

async function route(options: AnswerContext, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const [path = ''] = request.url?.split('?', 1) ?? [];
  const pages = options.pages?.has(path) === true ? options.pages : undefined;
  // Pages accept other methods too.
  if (pages === undefined && request.method !== 'GET' && request.method !== 'HEAD') {
    return send(response, { status: 405, type: TEXT, body: 'only GET and HEAD are allowed\n' });
  }
  const rejection = httpRejection(options, request, path, pages?.isPublic(path));
  if (rejection !== undefined) send(response, { status: rejection.status, type: TEXT, body: `${rejection.why}\n` });
  else if (pages !== undefined) await pages.answer(request, response, path);
  else send(response, await answerTo(options, request, path));
}

function send(response: ServerResponse, { status, type, body }: Answer): void {
  if (status === 405) response.setHeader('allow', 'GET, HEAD');
  response.writeHead(status, {
    'content-type': type,
    'content-length': Buffer.byteLength(body),
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
  });
  response.end(body);
}

interface Answer {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

async function answerTo(context: AnswerContext, request: IncomingMessage, path: string): Promise<Answer> {
  const { node, expensive } = context;
  switch (path) {
    case '/livez':
      return health(node.notLive?.());
    case '/readyz':
    case '/healthz': {
      const isAnonymous = httpRejection(context, request, path, false) !== undefined;
      return health((isAnonymous ? node.unreadyNames?.() : undefined) ?? node.notReady());
    }
    case '/metrics':
      return { status: 200, type: METRICS, body: await expensive.get(path, () => metricsOf(node)) };
    case '/status':
      return { status: 200, type: JSON_TYPE, body: await expensive.get(path, () => `${toJson(node.status())}\n`) };
    default:
      return { status: 404, type: TEXT, body: `not found; the paths are ${PATHS}\n` };
  }
}

/** Yields to the event loop between the two parts, because each takes milliseconds. */
async function metricsOf(node: NodeView): Promise<string> {
  const own = await formatMetrics(node);
  await nextIteration();
  return own + (await formatProcessMetrics());
}

function health(problem: string | undefined): Answer {
  return { status: problem === undefined ? 200 : 503, type: TEXT, body: `${problem ?? 'ok'}\n` };
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}

const PATHS = '/livez, /readyz, /metrics and /status';
const TEXT = 'text/plain; charset=utf-8';
const JSON_TYPE = 'application/json';
const METRICS = 'text/plain; version=0.0.4; charset=utf-8';
/** A header's value is Latin-1 text, and loses its trailing whitespace. */
const SENDABLE_TOKEN = /^[\t\x20-\x7e\xa0-\xff]*[\x21-\x7e\xa0-\xff]$/;
const CONNECTIONS_MAX = 64;
const TIMEOUTS = { requestTimeout: 10_000, headersTimeout: 5_000, connectionsCheckingInterval: 1_000 };

/**
 * Builds expensive responses one at a time, each in a separate event-loop iteration and followed by a pause. Requests
 * for a response that is already queued share it. A client that polls rapidly therefore costs little time, and the
 * queue is bounded by the number of distinct responses.
 */
export class SharedAnswers<T> {
  private readonly waiting = new Map<string, Promise<T>>();
  private last: Promise<unknown> = Promise.resolve();

  /** Returns the response called `name`, which `make` builds when it reaches the head of the queue. */
  get(name: string, make: () => T | Promise<T>): Promise<T> {
    const waiting = this.waiting.get(name);
    if (waiting !== undefined) return waiting;
    const answer = this.last.then(async () => {
      await nextIteration();
      this.waiting.delete(name);
      return await make();
    });
    this.waiting.set(name, answer);
    this.last = answer.catch(() => undefined).then(() => sleep(PAUSE_MS, { ref: false }));
    return answer;
  }
}

/** Building a response takes a few milliseconds. */
const PAUSE_MS = 20;
