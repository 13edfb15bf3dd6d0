import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { MetadataUser } from '../../metadata/index.js';
import { endLongQueues } from '../../system/index.js';
import type { EtcdContext } from '../context.js';
import type { Methods } from '../grpc/method.js';
import { ETCD_VERSION } from '../maintenance/service.js';
import { answerJson } from './json-gateway.js';
import { answerKey, KEYS } from './key-requests.js';
import { JSON_PATHS } from './paths.js';

/**
 * Serves HTTP/1.1 on connections that it is given with `emit('connection', socket)`.
 *
 * @param mayWrite whether this client may change something, as far as its rights allow
 * @param mayName whether this client may call the server by the name in its header `host`
 */
export function createHttpServer(
  context: EtcdContext,
  methods: Methods<MetadataUser>,
  userOf: (request: IncomingMessage) => MetadataUser | undefined,
  mayWrite: (request: IncomingMessage) => boolean,
  mayName: (request: IncomingMessage) => boolean,
): Server {
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const user = userOf(request);
    if (user === undefined || request.headers.origin !== undefined) {
      text(response, 403, user === undefined ? 'the certificate is not accepted' : 'requests of web pages are refused');
      return;
    }
    const { url = '' } = request;
    if (answerProbe(context, url, response)) return;
    // A web page must not use the rights that this machine has. For a name of its own, its browser sends no origin.
    if (!mayName(request)) text(response, 421, 'the header host names another server; use the IP address');
    else if (isWrite(request) && !mayWrite(request)) text(response, 403, READ_ONLY);
    else if (url.startsWith(KEYS)) await answerKey(context, user, request, response);
    else if (!(await answerJson({ methods, context }, user, request, response))) notFound(url, response);
  };
  const server = createServer(TIMEOUTS, (request, response) => {
    respond(request, response).catch((error: unknown) => {
      context.host.logger.warn({ error }, 'a request to the etcd gateway failed');
      response.destroy();
    });
  });
  endLongQueues(server);
  // It never listens itself, but looks for requests that take too long only after this event.
  server.emit('listening');
  return server;
}

/** Answers what balancers and probes ask. Returns false for other paths. */
function answerProbe({ host }: EtcdContext, url: string, response: ServerResponse): boolean {
  const hasLeader = host.store.group.leadership.leader !== undefined;
  const status = hasLeader ? 200 : 503;
  switch (url.split('?', 1)[0]) {
    case '/version':
      text(response, 200, VERSION, JSON_TYPE);
      return true;
    case '/health':
      text(response, status, JSON.stringify({ health: String(hasLeader), reason: hasLeader ? '' : 'no leader' }));
      return true;
    case '/readyz':
      text(response, status, hasLeader ? 'ok' : 'no leader');
      return true;
    case '/livez':
      text(response, 200, 'ok');
      return true;
    default:
      return false;
  }
}

function notFound(url: string, response: ServerResponse): void {
  if (url.startsWith('/v3/')) text(response, 404, '{"code":5,"message":"Not Found"}', JSON_TYPE);
  else text(response, 404, '404 page not found');
}

function text(response: ServerResponse, status: number, body: string, type = 'text/plain; charset=utf-8'): void {
  response.writeHead(status, { 'content-type': type, 'cache-control': 'no-store' });
  response.end(`${body}\n`);
}

/**
 * Whether a request over HTTP may change something. Any program on the machine can send one without a certificate, so such
 * requests only read unless the operator allows more.
 */
function isWrite({ method = '', url = '' }: IncomingMessage): boolean {
  if (url.startsWith(KEYS)) return method !== 'GET' && method !== 'HEAD';
  const call = JSON_PATHS[url];
  return call !== undefined && !READS.has(call);
}

const READ_ONLY =
  'without a certificate, requests over HTTP/1.1 only read: start the directors with --etcd-http-writes, or use https and a client certificate';
const JSON_TYPE = 'application/json';
const VERSION = JSON.stringify({ etcdserver: ETCD_VERSION, etcdcluster: ETCD_VERSION, storage: ETCD_VERSION });
const TIMEOUTS = { requestTimeout: 30_000, headersTimeout: 10_000 };
const READS: ReadonlySet<string> = new Set([
  '/etcdserverpb.KV/Range',
  '/etcdserverpb.Watch/Watch',
  ...['LeaseTimeToLive', 'LeaseLeases'].map((name) => `/etcdserverpb.Lease/${name}`),
  '/etcdserverpb.Cluster/MemberList',
  ...['Alarm', 'Status', 'Hash', 'HashKV', 'Snapshot'].map((name) => `/etcdserverpb.Maintenance/${name}`),
  ...['AuthStatus', 'Authenticate', 'UserGet', 'UserList', 'RoleGet', 'RoleList'].map(
    (name) => `/etcdserverpb.Auth/${name}`,
  ),
  ...['Leader', 'Observe'].map((name) => `/v3electionpb.Election/${name}`),
]);
