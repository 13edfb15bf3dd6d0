import type { IncomingMessage, ServerResponse } from 'node:http';
import { publicEvents } from '../admin/index.js';
import { messageOf, RpcError } from '../base/index.js';
import { certificateOf, type HttpPages, remoteOf } from '../observability/index.js';
import { authorizeAction, parseAction } from './action-requests.js';
import { isAsset, sendAsset } from './assets.js';
import { buildVerdict } from './build-verdict.js';
import { findChildren, findJobs, type JobReader } from './job-requests.js';
import { changeKey, listKeys, readKey } from './key-requests.js';
import { LiveData } from './live-data.js';
import { accessOf, type Reader, readerOf } from './reader.js';
import type { ClusterSnapshot, MetadataAccess } from './snapshot.js';
import type { DashboardSource } from './source.js';
import { readStoredWork } from './stored-work.js';

export interface DashboardOptions {
  /** The metadata access of everyone who may read the endpoint. Certificates restrict it further. */
  readonly metadata: MetadataAccess;
  /** The token that changing jobs requires. Without one, jobs are read-only. */
  readonly actionToken?: string | undefined;
}

/**
 * Routes the requests of the dashboard on a director's HTTP endpoint. The page polls and holds no request open, because a browser
 * has only six HTTP/1.1 connections to a server for all its tabs. The endpoint checks the token or certificate of each request.
 */
export class Dashboard implements HttpPages {
  private readonly source: DashboardSource;
  private readonly metadataAccess: MetadataAccess;
  private readonly actionToken: string | undefined;
  private readonly live: LiveData;

  constructor(source: DashboardSource, { metadata, actionToken }: DashboardOptions) {
    this.source = source;
    this.metadataAccess = metadata;
    this.actionToken = actionToken;
    this.live = new LiveData(source);
  }

  has(path: string): boolean {
    return [LIVE, HISTORY, KEYS, KEY, WORK, JOBS, JOB, CHILDREN, ACTION].includes(path) || isAsset(path);
  }

  isPublic(path: string): boolean {
    return isAsset(path);
  }

  async answer(request: IncomingMessage, response: ServerResponse, path: string): Promise<void> {
    try {
      if (isAsset(path)) sendAsset(request, response, path);
      else if (path === LIVE) sendJson(response, 200, await this.snapshotFor(this.readerOf(request)));
      else if (path === HISTORY) sendJsonText(response, 200, await this.live.historyJson());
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

  /** Adapts the snapshot that all readers share to one of them. */
  private async snapshotFor(reader: Reader): Promise<ClusterSnapshot> {
    const { observation, ...shared } = await this.live.snapshot();
    const events = reader.mayAdminister() ? shared.events : publicEvents(shared.events);
    return {
      ...shared,
      verdict: buildVerdict(observation, reader),
      events,
      metadata: accessOf(reader),
      hasActions: this.actionToken !== undefined,
    };
  }

  private async answerKeys(request: IncomingMessage, response: ServerResponse, path: string): Promise<void> {
    const { method = 'GET', url = '' } = request;
    const metadata = this.source.metadata();
    if (metadata === undefined)
      throw RpcError.of('NO_LEADER', 'the director is still bootstrapping or joining its cluster');
    const query = new URL(url, 'http://director').searchParams;
    const reader = this.readerOf(request);
    if (path === WORK) this.demandLeader();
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
    if (method === 'GET' || method === 'HEAD') {
      sendJson(response, 200, { item: await readKey(metadata, reader, query.get('key') ?? '') });
      return;
    }
    // A page of another origin cannot send this header, so it cannot use the visitor's certificate to change keys.
    if (request.headers['x-flotilla'] !== 'dashboard')
      throw RpcError.of('FORBIDDEN', 'keys can be changed only from the dashboard');
    const conflict = await changeKey(metadata, reader, request, query);
    sendJson(response, conflict === undefined ? 200 : 409, { error: conflict });
  }

  private async answerJobs(request: IncomingMessage, response: ServerResponse, path: string): Promise<void> {
    if (this.metadataAccess === 'none') {
      throw RpcError.of('FORBIDDEN', 'no permission to read jobs: see --http-metadata', { details: { right: 'read' } });
    }
    this.demandLeader();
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

  /** Polls do not wait for an election, because they would occupy the browser's few connections. @throws RpcError `NO_LEADER` */
  private demandLeader(): void {
    const leader = this.source.status().groups.find(({ id }) => id === 0)?.leader;
    if (leader === undefined) throw RpcError.of('NO_LEADER', 'the directors have no leader');
  }

  /** Jobs are stored values, so a dashboard that shows no keys shows no jobs. */
  private jobReaderOf(request: IncomingMessage, response: ServerResponse): JobReader | undefined {
    if (this.metadataAccess === 'none') return undefined;
    const closed = new AbortController();
    response.once('close', () => closed.abort());
    return this.source.jobs(certificateOf(request)?.raw, closed.signal);
  }

  private readerOf(request: IncomingMessage): Reader {
    return readerOf(this.source, this.metadataAccess, certificateOf(request)?.raw);
  }
}

function sendJson(response: ServerResponse, status: number, body: unknown): void {
  sendJsonText(response, status, JSON.stringify(body));
}

function sendJsonText(response: ServerResponse, status: number, json: string): void {
  response.writeHead(status, JSON_HEADERS);
  response.end(json);
}

const JSON_HEADERS = {
  'content-type': 'application/json',
  'cache-control': 'no-store',
  'x-content-type-options': 'nosniff',
};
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
const HISTORY = '/dashboard/history';
const KEYS = '/dashboard/keys';
const KEY = '/dashboard/key';
const WORK = '/dashboard/work';
const JOBS = '/dashboard/jobs';
const JOB = '/dashboard/job';
const CHILDREN = '/dashboard/children';
const ACTION = '/dashboard/action';
