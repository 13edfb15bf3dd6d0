import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { setImmediate } from 'node:timers/promises';
import { MalformedBytes } from '../../base/index.js';
import type { MetadataUser } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdErrorOf } from '../errors.js';
import { LongResponse, type MessageStream, type Method, type Methods } from '../grpc/method.js';
import { GrpcError, STATUS } from '../grpc/status.js';
import { decodeMessage, FIELDS_MAX } from '../protobuf/decode.js';
import { fromJson, toJson } from '../protobuf/json.js';
import type { Draft, Message, Schema } from '../protobuf/schema.js';
import { readBody } from './body.js';
import { JSON_PATHS } from './paths.js';

/**
 * Answers a request of etcd's JSON gateway, such as `POST /v3/kv/put` with `{"key":"Zm9v","value":"YmFy"}`. Returns false when
 * it has no such path.
 */
export async function answerJson(
  { methods, context }: { readonly methods: Methods<MetadataUser>; readonly context: EtcdContext },
  user: MetadataUser,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<boolean> {
  const path = JSON_PATHS[request.url ?? ''] ?? '';
  const method = methods[path];
  if (method === undefined) return false;
  const gone = new AbortController();
  response.on('close', () => gone.abort());
  try {
    if (request.method !== 'POST') throw new GrpcError(STATUS.unimplemented, 'Method Not Allowed');
    const input = fromJson(method.request, parse(await readBody(request, context.memory)));
    await run(method, input, { user, response, signal: gone.signal });
  } catch (thrown) {
    const failure = errorOf(thrown);
    const { status, message } = failure;
    if (status === STATUS.permissionDenied) context.audit.denied(user, path, failure);
    const error = { error: message, code: status, message };
    if (response.headersSent) response.end(`${JSON.stringify({ error })}\n`);
    else send(response, HTTP_STATUS[status] ?? 500, error);
  }
  return true;
}

interface Exchange {
  readonly user: MetadataUser;
  readonly response: ServerResponse;
  readonly signal: AbortSignal;
}

async function run(method: Method<MetadataUser>, input: Message<Schema>, exchange: Exchange): Promise<void> {
  const { user, response, signal } = exchange;
  if (method.kind === 'stream') {
    await method.run(new JsonStream(method.response, input, exchange));
    response.end();
    return;
  }
  const call = { user, signal, timeoutMs: TIMEOUT_MS, waitingBytes: response.writableLength };
  const reply = await method.runDecoded(input, call);
  if (reply instanceof LongResponse) await sendInParts(method.response, reply, exchange);
  else send(response, 200, toJson(method.response, reply));
}

async function sendInParts(schema: Schema, reply: LongResponse, { response, signal }: Exchange): Promise<void> {
  response.writeHead(200, JSON_HEADERS);
  for (const text of jsonTexts(schema, reply.parts)) {
    response.write(text);
    if (response.writableNeedDrain) await once(response, 'drain', { signal });
    await setImmediate(); // Others may go on in between.
  }
  response.end();
}

/** A call with one request, whose responses are lines of `{"result":...}`. It goes on until the client leaves. */
class JsonStream implements MessageStream<Schema, Schema, MetadataUser> {
  readonly user: MetadataUser;
  readonly signal: AbortSignal;
  private readonly schema: Schema;
  private readonly input: Message<Schema>;
  private readonly response: ServerResponse;

  constructor(schema: Schema, input: Message<Schema>, { user, response, signal }: Exchange) {
    this.schema = schema;
    this.input = input;
    this.user = user;
    this.response = response;
    this.signal = signal;
  }

  get waitingBytes(): number {
    return this.response.writableLength;
  }

  async *requests(): AsyncGenerator<Message<Schema>, void, undefined> {
    yield this.input;
  }

  begin(): void {
    if (!this.response.headersSent) this.response.writeHead(200, JSON_HEADERS);
  }

  send(message: Draft<Schema>): void {
    this.begin();
    this.response.write(`${JSON.stringify({ result: toJson(this.schema, message) })}\n`);
  }

  async room(): Promise<void> {
    if (this.response.writableNeedDrain) await once(this.response, 'drain', { signal: this.signal }).catch(() => []);
  }

  finish(error?: GrpcError): void {
    if (error !== undefined) this.response.write(`${JSON.stringify({ error: { message: error.message } })}\n`);
    this.response.end();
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

function send(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, JSON_HEADERS);
  response.end(JSON.stringify(body));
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
    for (const [name, value] of Object.entries(toJson(schema, decodeMessage(schema, part)))) {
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
const TIMEOUT_MS = 10_000;
const HTTP_STATUS: Readonly<Record<number, number>> = {
  [STATUS.invalidArgument]: 400,
  [STATUS.outOfRange]: 400,
  [STATUS.failedPrecondition]: 400,
  [STATUS.unauthenticated]: 401,
  [STATUS.permissionDenied]: 403,
  [STATUS.notFound]: 404,
  [STATUS.alreadyExists]: 409,
  [STATUS.resourceExhausted]: 429,
  [STATUS.unimplemented]: 501,
  [STATUS.unavailable]: 503,
  [STATUS.deadlineExceeded]: 504,
};
