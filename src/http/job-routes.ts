import { createHash, randomUUID } from 'node:crypto';
import { FlotillaError, isRecord, LIMITS, REASONS, RpcError, setOrigin } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import type { JobCaller, JobError, JobMethod, JobSnapshot } from '../jobs/index.js';
import { USER_HEADER } from '../rpc/index.js';
import { toJsonForm } from './browser/json-form.js';
import { errorJson, publicError, Rejection } from './errors.js';
import type { HttpExchange } from './exchange.js';
import type { Exposure } from './exposure.js';
import type { HttpRequest, HttpResponse } from './http-message.js';
import { formatOf, isGetOrHead, isStreamRequest, readInput, rejectQueryMessage } from './request-body.js';
import { wholeResponse } from './response-body.js';

/** Submits calls with `Prefer: respond-async` as durable jobs, and serves them at `/SERVICE/METHOD/jobs/TOKEN`. */
export class JobRoutes {
  private readonly client: ClusterClient;
  private readonly exposure: Exposure;
  private readonly names: readonly string[];

  /** @throws FlotillaError `OPTION_INVALID` */
  constructor(client: ClusterClient, exposure: Exposure, names: readonly string[]) {
    this.client = client;
    this.exposure = exposure;
    this.names = names;
    const wrong = names.find((name) => !METHOD_NAME.test(name) || !exposure.has(name) || this.takesStream(name));
    if (wrong === undefined) return;
    throw new FlotillaError(
      'OPTION_INVALID',
      `jobs has ${wrong}, which is not an exposed unary or server-streaming method: name each in full, such as videos.transcode`,
    );
  }

  /** Returns `undefined` for an ordinary call. */
  serve(exchange: HttpExchange, authenticate: Authenticate): Promise<HttpResponse> | undefined {
    const { request, settings } = exchange;
    const { pathname } = request.url;
    if (this.names.length === 0 || !pathname.startsWith(settings.prefix)) return undefined;
    const [, service, method, token] = PATH.exec(pathname.slice(settings.prefix.length)) ?? [];
    const name = `${service}.${method}`;
    if (!this.names.includes(name) && !this.names.includes(this.exposure.currentName(name))) return undefined;
    if (token !== undefined) return this.follow(exchange, name, token, authenticate);
    // A preference that cannot be met is ignored (RFC 7240, section 2). A job stores one JSON message, and the client of a
    // stream could not read a 202.
    if (!prefersAsync(request) || isStreamRequest(request) || this.takesStream(name)) return undefined;
    return this.submit(exchange, name, authenticate);
  }

  private async submit(exchange: HttpExchange, name: string, authenticate: Authenticate): Promise<HttpResponse> {
    const format = formatOf(exchange.request, { kind: 'unary' });
    // Without workers, the kind of a method that is exposed by name is unknown.
    if (this.exposure.kindOf(name) !== 'unary') rejectQueryMessage(exchange.request);
    const { headers, input } = await exchange.prepare(async () => ({
      headers: await authenticate(name),
      input: await readInput(exchange, format),
    }));
    const user = headers[USER_HEADER];
    const key = exchange.request.headers.get('idempotency-key') || randomUUID();
    // Without users, whoever guesses the key can read the job.
    if (user === undefined && key.length < 32) {
      throw new Rejection('INPUT_INVALID', 'idempotency-key must have at least 32 random characters, such as a UUID');
    }
    const token = digest(user, key);
    const { fairnessKey, signal } = exchange.callOptions(headers);
    const submitJob = await this.jobsOf(name);
    const options = { id: idOf(name, token), inheritedKey: fairnessKey, headers, signal };
    const { id, isDuplicate } = await submitJob(input, options).catch(rejectSubmit);
    exchange.release();
    // Relative, because a framework or proxy may have removed a prefix.
    exchange.headers.set('location', `${name.split('.').at(-1)}/jobs/${token}`);
    exchange.headers.set('preference-applied', 'respond-async');
    exchange.headers.set('content-type', 'application/json');
    const path = `/${name.replace(/\.(?=\w+$)/, '/')}/jobs/${token}`;
    return { status: 202, headers: exchange.headers, body: Buffer.from(JSON.stringify({ id, path, isDuplicate })) };
  }

  private async follow(
    exchange: HttpExchange,
    name: string,
    token: string,
    authenticate: Authenticate,
  ): Promise<HttpResponse> {
    const { method } = exchange.request;
    exchange.headers.set('allow', 'GET, DELETE');
    if (!isGetOrHead(exchange.request) && method !== 'DELETE') {
      throw new Rejection('KIND_MISMATCH', 'use GET or DELETE', 405);
    }
    const user = (await exchange.prepare(() => authenticate(name)))[USER_HEADER];
    const job = (await this.jobsOf(name, user)).get(idOf(name, token));
    const read = async (): Promise<JobSnapshot> => {
      const status = await job.status().catch((error: unknown) => unlessForeign(error, exchange));
      if (status === undefined || status.user !== user) throw new Rejection('JOB_UNKNOWN', 'you have no such job');
      return status;
    };
    if (method === 'DELETE') await read().then(() => job.cancel());
    const { id, state, progress, result, error } = await read();
    const form = (value: unknown): unknown => (value === undefined ? undefined : toJsonForm(value));
    const body = { id, state, progress: form(progress), result: form(result), error: error && shownError(error) };
    exchange.release();
    return wholeResponse(exchange, 'application/json', Buffer.from(JSON.stringify(body)));
  }

  private takesStream(name: string): boolean {
    const kind = this.exposure.kindOf(name);
    return kind === 'clientStream' || kind === 'bidiStream';
  }

  /** @param user for whom the requests are made. A gateway on a worker's client reaches no job of a user without that. */
  private async jobsOf(name: string, user?: string): Promise<JobMethod> {
    const { client } = this;
    const unary: JobCaller['unary'] = (method, input, options) =>
      client.unary(method, input, { ...options, headers: { [USER_HEADER]: user as string } });
    const caller = user === undefined ? client : ({ unary } as JobCaller);
    return (await import('../jobs/index.js')).jobs(caller).methodWith(name, this.exposure.jobDefinitionOf(name));
  }
}

/** Returns the headers for the handler, with the user. */
type Authenticate = (method: string) => Promise<Record<string, string>>;

function prefersAsync({ headers }: HttpRequest): boolean {
  // The quoted value of another preference may contain commas and any word.
  return RESPOND_ASYNC.test((headers.get('prefer') ?? '').replace(QUOTED_STRING, ''));
}

/** Gives a reused key the status 422 and an input that is too large to store 413, and rethrows any other error. */
function rejectSubmit(error: unknown): never {
  const reason = error instanceof RpcError ? error.reason : undefined;
  if (reason === 'JOB_ID_CONFLICT')
    throw new Rejection(reason, 'this idempotency-key was used with another body or other headers', 422);
  if (reason !== 'MESSAGE_TOO_LARGE') throw error;
  const limits = `${LIMITS.jobMessageBytesMax} bytes or the cluster's messageBytesMax`;
  throw new Rejection('MESSAGE_TOO_LARGE', `the input of the job exceeds ${limits}`, 413);
}

/** Another submitter's job looks like none. It may be that of the same user at a gateway with another certificate, so it is logged. */
function unlessForeign(error: unknown, { settings }: HttpExchange): undefined {
  if (!(error instanceof RpcError && isRecord(error.details) && error.details.right === 'administer')) throw error;
  settings.logger.warn(
    {},
    "a request names another user's job, or this gateway lacks the certificate id of the one that has stored it",
  );
  return undefined;
}

/** One-way, so that no URL leads to a job that was submitted elsewhere, even with the id of another method's job. */
function idOf(method: string, token: string): string {
  return `http-${digest(method, token)}`;
}

function digest(...parts: (string | undefined)[]): string {
  return createHash('sha256').update(JSON.stringify(parts)).digest('base64url').slice(0, 32);
}

function shownError({ code, message, reason, details, maybeExecuted, failureId, isInternal }: JobError): unknown {
  const known = Object.hasOwn(REASONS, reason) ? reason : 'HANDLER_FAILED';
  const error = new RpcError(code, message, { reason: known, details, maybeExecuted, failureId, retryable: false });
  return errorJson(publicError(isInternal === true ? setOrigin(error, 'cluster') : error));
}

const METHOD_NAME = /^\w+(?:\.\w+)+$/;
const PATH = /^\/([\w.]+)\/(\w+)(?:\/jobs\/([^/]+))?$/;
const RESPOND_ASYNC = /(?:^|,)\s*respond-async\s*(?:=\s*)?(?:$|[,;])/i;
const QUOTED_STRING = /"(?:[^"\\]|\\.)*"?/g;
