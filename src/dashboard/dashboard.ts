import { readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { displacedBy, FlotillaError, messageOf, QUEUE_PREFIXES, RpcError, type Timer } from '../base/index.js';
import { certificateOf, type HttpPages, remoteOf } from '../observability/index.js';
import { authorizeAction, parseAction } from './action-requests.js';
import { buildHistory } from './build-history.js';
import { buildSnapshot, withoutMessages } from './build-snapshot.js';
import { findChildren, findJobs, type JobReader } from './job-requests.js';
import { changeKey, type KeyReader, listKeys, readKey } from './key-requests.js';
import { NodeAnswers } from './node-answers.js';
import type { MetadataAccess } from './snapshot.js';
import type { DashboardSource } from './source.js';
import { readStoredWork } from './stored-work.js';

export interface DashboardOptions {
  /** The metadata access of everyone who may read the endpoint. Certificates restrict it further. */
  readonly metadata: MetadataAccess;
  /** The token that changing jobs requires. Without one, jobs are read-only. */
  readonly actionToken?: string | undefined;
}

/**
 * The dashboard on a director's HTTP endpoint: static files, a stream of cluster updates, and requests for keys and
 * jobs. It polls the other nodes only while a browser is connected.
 */
export class Dashboard implements HttpPages {
  private readonly source: DashboardSource;
  private readonly metadataAccess: MetadataAccess;
  private readonly actionToken: string | undefined;
  private readonly answers: NodeAnswers;
  private readonly subscribers = new Map<ServerResponse, LiveSubscriber>();
  private timer: Timer | undefined;
  private isRunning = false;
  private isClosed = false;
  private historyMs = Number.NEGATIVE_INFINITY;

  constructor(source: DashboardSource, { metadata, actionToken }: DashboardOptions) {
    this.source = source;
    this.metadataAccess = metadata;
    this.actionToken = actionToken;
    this.answers = new NodeAnswers(source);
  }

  has(path: string): boolean {
    return [LIVE, KEYS, KEY, WORK, JOBS, JOB, CHILDREN, ACTION].includes(path) || isAsset(path);
  }

  isPublic(path: string): boolean {
    return isAsset(path);
  }

  async answer(request: IncomingMessage, response: ServerResponse, path: string): Promise<void> {
    try {
      if (isAsset(path)) sendAsset(request, response, assetAt(path));
      else if (path === LIVE) this.subscribe(request, response);
      else if (path === ACTION) await this.answerAction(request, response);
      else if ([JOBS, JOB, CHILDREN].includes(path)) await this.answerJobs(request, response, path);
      else await this.answerKeys(request, response, path);
    } catch (thrown) {
      const error = RpcError.from(thrown);
      if (error.reason === 'FORBIDDEN') {
        const call = { remote: remoteOf(request), method: `${request.method} ${path}`, error };
        this.source.onForbidden(certificateOf(request)?.raw, call);
      }
      sendJson(response, STATUS_OF[error.code] ?? 500, { error: messageOf(thrown) });
    }
  }

  /** Closes the streams of clients whose certificate has expired or been revoked. */
  endDenied(): void {
    for (const [response, { reader }] of this.subscribers) if (!reader.isAccepted()) response.destroy();
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    for (const response of this.subscribers.keys()) response.destroy();
    this.subscribers.clear();
  }

  /** @throws FlotillaError `OPTION_INVALID` when too many browsers are connected */
  private subscribe(request: IncomingMessage, response: ServerResponse): void {
    const sender = certificateOf(request)?.fingerprint256 ?? remoteOf(request).host;
    if (this.subscribers.size >= READERS_MAX && !this.makeRoomFor(sender)) {
      throw new FlotillaError(
        'OPTION_INVALID',
        `${READERS_MAX} browsers are already connected to this director; close some`,
      );
    }
    const type = 'text/event-stream; charset=utf-8';
    response.writeHead(200, { ...HEADERS, 'content-type': type, 'cache-control': 'no-store' });
    response.flushHeaders();
    this.subscribers.set(response, { reader: this.readerOf(request), sender, skipped: 0 });
    response.on('close', () => this.subscribers.delete(response));
    this.historyMs = Number.NEGATIVE_INFINITY;
    if (this.isRunning) return;
    this.isRunning = true;
    void this.run();
  }

  /** One round: polls the nodes and updates the browsers. */
  private async run(): Promise<void> {
    const { source, subscribers } = this;
    const { clock, logger } = source;
    const startedMs = clock.nowMs();
    try {
      await this.answers.refresh();
      const answers = this.answers.list();
      const snapshot = buildSnapshot(source, answers, this.answers.members);
      const hasActions = this.actionToken !== undefined;
      const nowMs = clock.nowMs();
      const isHistoryDue = nowMs - this.historyMs >= HISTORY_MS;
      const history = isHistoryDue
        ? formatEvent('history', buildHistory(this.answers.histories(), nowMs, clock.wallMs()))
        : '';
      if (isHistoryDue) this.historyMs = nowMs;
      this.endDenied();
      for (const [response, subscriber] of subscribers) {
        if (response.destroyed) continue;
        const metadata = accessOf(subscriber.reader);
        const verdict = subscriber.reader.maySeeErrors() ? snapshot.verdict : withoutMessages(snapshot.verdict);
        // A large snapshot causes backpressure, so a history that was written separately would always be skipped.
        sendEvents(
          response,
          subscriber,
          formatEvent('snapshot', { ...snapshot, verdict, metadata, hasActions }) + history,
        );
      }
    } catch (error) {
      logger.warn({ error }, 'the dashboard could not be updated');
    }
    if (subscribers.size === 0 || this.isClosed) {
      this.isRunning = false;
      return;
    }
    const pauseMs = Math.max(PAUSE_MS_MIN, ROUND_MS - (clock.nowMs() - startedMs));
    this.timer = clock.setTimer(pauseMs, () => void this.run(), { unref: true });
  }

  private async answerKeys(request: IncomingMessage, response: ServerResponse, path: string): Promise<void> {
    const { method = 'GET', url = '' } = request;
    const metadata = this.source.metadata();
    if (metadata === undefined)
      throw RpcError.of('NO_LEADER', 'the director is still bootstrapping or joining its cluster');
    const query = new URL(url, 'http://director').searchParams;
    const reader = this.readerOf(request);
    if (path !== KEY) {
      sendJson(
        response,
        200,
        await (path === KEYS
          ? listKeys(metadata, reader, query)
          : readStoredWork(metadata, reader, this.jobReaderOf(request, response))),
      );
      return;
    }
    const key = query.get('key') ?? '';
    if (method === 'GET' || method === 'HEAD') {
      const found = await readKey(metadata, reader, key);
      sendJson(response, found === undefined ? 404 : 200, found ?? { error: 'this key no longer exists' });
      return;
    }
    // A page of another origin cannot send this header, so it cannot use the visitor's certificate to change keys.
    if (request.headers['x-flotilla'] !== 'dashboard')
      throw RpcError.of('FORBIDDEN', 'keys can be changed only from the dashboard');
    await changeKey(metadata, reader, request, key);
    sendJson(response, 200, {});
  }

  private async answerJobs(request: IncomingMessage, response: ServerResponse, path: string): Promise<void> {
    if (this.metadataAccess === 'none') {
      throw RpcError.of('FORBIDDEN', 'no permission to read jobs: see --http-metadata', { details: { right: 'read' } });
    }
    const query = new URL(request.url ?? '', 'http://director').searchParams;
    const reader = this.jobReaderOf(request, response);
    if (path !== JOB) {
      sendJson(response, 200, await (path === JOBS ? findJobs(reader, query) : findChildren(reader, query)));
      return;
    }
    const job = await reader?.open(query.get('method') ?? '', query.get('id') ?? '');
    sendJson(
      response,
      job === undefined ? 404 : 200,
      job ?? { error: 'this job does not exist, or is no longer kept' },
    );
  }

  private async answerAction(request: IncomingMessage, response: ServerResponse): Promise<void> {
    // This also rejects the CORS preflight, without which no other origin can send the token's header.
    if (request.method !== 'POST') {
      response.setHeader('allow', 'POST');
      sendJson(response, 405, { error: 'only POST is allowed' });
      return;
    }
    authorizeAction(request.headers, this.actionToken);
    const action = parseAction(new URL(request.url ?? '', 'http://director').searchParams);
    await this.source.act(certificateOf(request)?.raw, remoteOf(request), action);
    sendJson(response, 200, {});
  }

  /** Jobs are stored values, so a dashboard that shows no keys shows no jobs. */
  private jobReaderOf(request: IncomingMessage, response: ServerResponse): JobReader | undefined {
    if (this.metadataAccess === 'none') return undefined;
    const closed = new AbortController();
    response.once('close', () => closed.abort());
    return this.source.jobs(certificateOf(request)?.raw, closed.signal);
  }

  /** Disconnects a browser of the sender that has the most, unless this one has its share. */
  private makeRoomFor(sender: string): boolean {
    const all = [...this.subscribers];
    const [response] = all[displacedBy(sender, all, ([, subscriber]) => subscriber.sender)] ?? [];
    response?.destroy();
    return response !== undefined && this.subscribers.delete(response);
  }

  /** The permissions of a request's sender. A client certificate also restricts them to its cluster permissions. */
  private readerOf(request: IncomingMessage): Reader {
    const certificate = certificateOf(request)?.raw;
    const holder = certificate === undefined ? undefined : this.source.holderOf(certificate);
    const has = (permission: string, key: string): boolean => {
      if (certificate === undefined) return true;
      return holder?.may(key === '' ? permission : `${permission}:${key}`) ?? false;
    };
    const access = this.metadataAccess;
    return {
      isAccepted: () => certificate === undefined || this.source.accepts(certificate),
      maySeeErrors: () => access !== 'none' && has('administer', ''),
      mayRead: (key) => access !== 'none' && has('read', key),
      mayWrite: (key) => {
        // The page holds no locks, so every entry of a queue belongs to someone else.
        const isQueued = QUEUE_PREFIXES.some((prefix) => key.startsWith(prefix));
        return access === 'write' && has('write', key) && (!isQueued || has('administer', ''));
      },
    };
  }
}

interface Reader extends KeyReader {
  /** Whether the reader's certificate is still valid. Readers without one have presented a token, or are local. */
  isAccepted(): boolean;
  /** Whether the reader may see the messages of failed calls, which can quote any tenant's data. */
  maySeeErrors(): boolean;
}

function accessOf(reader: KeyReader): MetadataAccess {
  if (!reader.mayRead('')) return 'none';
  return reader.mayWrite('') ? 'write' : 'read';
}

function sendAsset({ method }: IncomingMessage, response: ServerResponse, { type, body }: Asset): void {
  response.writeHead(200, { ...HEADERS, ...PAGE_HEADERS, 'content-type': type, 'cache-control': 'no-cache' });
  response.end(method === 'HEAD' ? undefined : body);
}

function sendJson(response: ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, { ...HEADERS, 'content-type': 'application/json', 'cache-control': 'no-store' });
  response.end(JSON.stringify(body));
}

interface Asset {
  readonly type: string;
  readonly body: Buffer;
}

/**
 * Whether a path is one of the page's static files. They reveal nothing about the cluster, so anyone who can reach the
 * endpoint may read them.
 */
function isAsset(path: string): boolean {
  return Object.hasOwn(FILES, path);
}

/**
 * Returns a static file, cached after the first read.
 *
 * @throws RpcError `CLOSED` when the files are missing, for example after bundling
 */
function assetAt(path: string): Asset {
  const { file, type } = FILES[path] ?? { file: '', type: '' };
  let asset = loaded.get(path);
  if (asset === undefined) {
    try {
      asset = { type, body: readFileSync(new URL(`./page/${file}`, import.meta.url)) };
    } catch {
      const message = 'the files of the dashboard are not next to the code: keep flotilla-rpc external when you bundle';
      throw RpcError.of('CLOSED', message);
    }
    loaded.set(path, asset);
  }
  return asset;
}

/** A browser connected to the dashboard. It receives server-sent events as fast as it reads them. */
interface LiveSubscriber {
  /** The browser's certificate, or its address if it has none. */
  readonly sender: string;
  /** Its permissions are checked again for each event, because they may change. */
  readonly reader: Reader;
  /** The number of consecutive skipped rounds. */
  skipped: number;
}

function formatEvent(event: string, data: unknown): string {
  return `event: ${event}\ndata: ${JSON.stringify(data)}\n\n`;
}

/** Sends the events of a round to one browser, or skips them while the connection is under backpressure. */
function sendEvents(response: ServerResponse, subscriber: LiveSubscriber, events: string): void {
  if (response.writableNeedDrain) {
    subscriber.skipped += 1;
    if (subscriber.skipped > SKIPPED_MAX) response.destroy();
    return;
  }
  subscriber.skipped = 0;
  response.write(events);
}

const HEADERS = { 'x-content-type-options': 'nosniff' };
const STATUS_OF: Readonly<Record<string, number>> = {
  PERMISSION_DENIED: 403,
  INVALID_ARGUMENT: 400,
  NOT_FOUND: 404,
  FAILED_PRECONDITION: 409,
  RESOURCE_EXHAUSTED: 503,
  UNAVAILABLE: 503,
  DEADLINE_EXCEEDED: 504,
};
const LIVE = '/dashboard/live';
const KEYS = '/dashboard/keys';
const KEY = '/dashboard/key';
const WORK = '/dashboard/work';
const JOBS = '/dashboard/jobs';
const JOB = '/dashboard/job';
const CHILDREN = '/dashboard/children';
const ACTION = '/dashboard/action';
const ROUND_MS = 2_000;
const PAUSE_MS_MIN = 500;
const HISTORY_MS = 15_000;
/** The browser may load and run only these files. */
const PAGE_HEADERS = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; '),
  'referrer-policy': 'no-referrer',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
};

const FILES: Readonly<Record<string, { readonly file: string; readonly type: string }>> = {
  '/': { file: 'index.html', type: 'text/html; charset=utf-8' },
  '/dashboard/page.js': { file: 'page.js', type: 'text/javascript; charset=utf-8' },
  '/dashboard/page.css': { file: 'page.css', type: 'text/css; charset=utf-8' },
  '/dashboard/icon.svg': { file: 'icon.svg', type: 'image/svg+xml' },
};
const loaded = new Map<string, Asset>();
const READERS_MAX = 16;
/**
 * A browser that reads nothing for this many rounds is disconnected. If it is still alive, it reconnects automatically.
 */
const SKIPPED_MAX = 15;
