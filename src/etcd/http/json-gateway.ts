import { MalformedBytes } from '../../base/index.js';
import type { MetadataUser } from '../../metadata/index.js';
import { nextIteration } from '../../system/index.js';
import { etcdErrorOf } from '../errors.js';
import { inSlices } from '../grpc/in-slices.js';
import { LargeResponse, type MessageStream, type Method, type StreamMethod, type UnaryMethod } from '../grpc/method.js';
import { GrpcError, STATUS } from '../grpc/status.js';
import { FIELDS_MAX } from '../protobuf/decode.js';
import { encodedToJson, fromJson, toJson } from '../protobuf/json.js';
import type { Draft, Message, Schema } from '../protobuf/schema.js';
import { readBody, readObjects } from './body.js';
import type { HttpExchange } from './exchange.js';
import { type ApiRequest, HTTP_STATUS, TIMEOUT_MS } from './request.js';

/** Answers a request of etcd's JSON gateway, such as `POST /v3/kv/put` with `{"key":"Zm9v","value":"YmFy"}`. */
export async function answerJson(request: ApiRequest, method: Method<MetadataUser>): Promise<void> {
  const { context, user, exchange } = request;
  const { call = '' } = request.route;
  try {
    await request.admit();
    if (!READS.has(call) && !request.mayWrite()) return;
    if (exchange.method !== 'POST') throw new GrpcError(STATUS.unimplemented, 'Method Not Allowed');
    if (method.kind === 'stream') await runStream(request, method);
    else await runUnary(request, method);
  } catch (thrown) {
    const failure = errorOf(thrown);
    const { status, message } = failure;
    if (status === STATUS.permissionDenied) context.audit.denied(user, call, failure);
    const error = { error: message, code: status, message };
    if (exchange.headersSent) exchange.end(`${JSON.stringify({ error })}\n`);
    else send(exchange, HTTP_STATUS[status] ?? 500, error);
  }
}

async function runUnary(request: ApiRequest, method: UnaryMethod<MetadataUser>): Promise<void> {
  const { user, exchange, route, limits } = request;
  const input = fromJson(method.request, parse(await readBody(exchange.body(), limits)));
  // The same call lists alarms, and activates or deactivates one.
  if (route.call === ALARM && input.action !== 0 && !request.mayWrite()) return;
  const call = {
    user,
    signal: exchange.signal,
    timeoutMs: TIMEOUT_MS,
    get waitingBytes() {
      return exchange.waitingBytes;
    },
  };
  const reply = await method.runDecoded(input, call);
  if (reply instanceof LargeResponse) await sendInParts(method.response, reply, request);
  else send(exchange, 200, toJson(method.response, reply));
}

async function runStream(
  { context, user, exchange, limits }: ApiRequest,
  method: StreamMethod<MetadataUser>,
): Promise<void> {
  const objects = readObjects(exchange.body(), limits);
  const decode = (object: Buffer): Message<Schema> => fromJson(method.request, parse(object));
  try {
    // A malformed first request gets its own HTTP status, and an empty body counts as an empty request.
    const first = decode((await objects.next()).value ?? Buffer.alloc(0));
    async function* requests(): AsyncGenerator<Message<Schema>, void, undefined> {
      yield first;
      for await (const object of inSlices(objects, context.host.clock)) {
        await exchange.drained();
        if (exchange.signal.aborted) return;
        yield decode(object);
      }
    }
    const stream = new JsonStream(method.response, requests, user, exchange);
    await method.run(stream);
    stream.finish();
  } finally {
    // It may be waiting for the client, which ends with the response.
    objects.return().catch(() => undefined);
  }
}

async function sendInParts(
  schema: Schema,
  reply: LargeResponse,
  { context, user, exchange }: ApiRequest,
): Promise<void> {
  exchange.begin(200, JSON_HEADERS);
  // The parts that have not been sent take memory too, and one HTTP/2 connection can have thousands of replies.
  context.memoryOf(user).prepare(reply.bytes);
  try {
    for (const text of jsonTexts(schema, reply.parts)) {
      exchange.write(text);
      await exchange.drained();
      if (exchange.signal.aborted) return;
      await nextIteration(); // Yields to other clients.
    }
    exchange.end();
  } finally {
    context.memoryOf(user).prepare(-reply.bytes);
  }
}

/** A call whose requests are JSON objects, one after the other, and whose responses are lines of `{"result":...}`. */
class JsonStream implements MessageStream<Schema, Schema, MetadataUser> {
  readonly user: MetadataUser;
  readonly signal: AbortSignal;
  readonly requests: () => AsyncGenerator<Message<Schema>, void, undefined>;
  private readonly schema: Schema;
  private readonly exchange: HttpExchange;

  constructor(schema: Schema, requests: JsonStream['requests'], user: MetadataUser, exchange: HttpExchange) {
    this.schema = schema;
    this.requests = requests;
    this.user = user;
    this.exchange = exchange;
    this.signal = exchange.signal;
  }

  get waitingBytes(): number {
    return this.exchange.waitingBytes;
  }

  begin(): void {
    if (!this.exchange.headersSent) this.exchange.begin(200, JSON_HEADERS);
  }

  send(message: Draft<Schema>): void {
    this.begin();
    this.exchange.write(`${JSON.stringify({ result: toJson(this.schema, message) })}\n`);
  }

  drained(): Promise<void> {
    return this.exchange.drained();
  }

  finish(error?: GrpcError): void {
    this.begin();
    this.exchange.end(
      error === undefined ? '' : `${JSON.stringify({ error: { code: error.status, message: error.message } })}\n`,
    );
  }
}

function parse(body: Buffer): unknown {
  checkFields(body);
  try {
    return JSON.parse(body.toString() || '{}');
  } catch (error) {
    throw new MalformedBytes((error as Error).message);
  }
}

/** Limits the number of values before they take memory. @throws MalformedBytes */
function checkFields(body: Buffer): void {
  let left = FIELDS_MAX;
  for (const mark of MARKS) {
    for (let at = body.indexOf(mark); at !== -1 && left >= 0; at = body.indexOf(mark, at + 1)) left -= 1;
  }
  if (left < 0) throw new MalformedBytes(`more than ${FIELDS_MAX} fields`);
}

function errorOf(thrown: unknown): GrpcError {
  return thrown instanceof MalformedBytes ? new GrpcError(STATUS.invalidArgument, thrown.message) : etcdErrorOf(thrown);
}

function send(exchange: HttpExchange, status: number, body: object): void {
  exchange.begin(status, JSON_HEADERS);
  exchange.end(JSON.stringify(body));
}

/**
 * Returns the JSON form of a message that is encoded in parts, in about as many texts. The items of a list may lie in several
 * parts, one after the other.
 */
export function* jsonTexts(schema: Schema, parts: readonly Buffer[]): Generator<string> {
  let open: string | undefined;
  let separator = '';
  let text = '{';
  for (const part of parts) {
    for (const [name, value] of Object.entries(encodedToJson(schema, part))) {
      const json = JSON.stringify(value);
      if (name === open) {
        text += `,${json.slice(1, -1)}`;
        continue;
      }
      if (open !== undefined) text += ']';
      text += `${separator}"${name}":${Array.isArray(value) ? json.slice(0, -1) : json}`;
      separator = ',';
      open = Array.isArray(value) ? name : undefined;
    }
    yield text;
    text = '';
  }
  yield `${text}${open === undefined ? '' : ']'}}`;
}

/** What separates the values of JSON. Keys and values are in base64, which has none of these characters. */
const MARKS = [',', '[', '{'];
const JSON_HEADERS = { 'content-type': 'application/json', 'cache-control': 'no-store' };
const ALARM = '/etcdserverpb.Maintenance/Alarm';
/** The read-only calls. */
const READS: ReadonlySet<string> = new Set([
  '/etcdserverpb.KV/Range',
  '/etcdserverpb.Watch/Watch',
  ...['LeaseTimeToLive', 'LeaseLeases'].map((name) => `/etcdserverpb.Lease/${name}`),
  '/etcdserverpb.Cluster/MemberList',
  ALARM,
  ...['Status', 'Hash', 'HashKV', 'Snapshot'].map((name) => `/etcdserverpb.Maintenance/${name}`),
  ...['AuthStatus', 'Authenticate', 'UserGet', 'UserList', 'RoleGet', 'RoleList'].map(
    (name) => `/etcdserverpb.Auth/${name}`,
  ),
  ...['Leader', 'Observe'].map((name) => `/v3electionpb.Election/${name}`),
]);
