import { eitherSignal, typeOf } from '../../base/index.js';
import type { ClusterClient } from '../../client/index.js';
import { JobService } from '../../jobs/protocol/index.js';
import {
  type ClusterCallOptions,
  isCollection,
  isNodeStream,
  type Messages,
  type MethodRef,
  messagesOf,
  withMessages,
} from '../../rpc/index.js';
import { type MeasuredStream, MethodRecord } from './method-record.js';
import type { TestPeriod } from './test-period.js';

export interface CallDefaults {
  readonly filter: string | undefined;
  /** For streams of replies, which have no timeout by default. */
  readonly streamTimeoutMs: number | undefined;
}

/**
 * Makes a client measure every call by its method. It replaces the client's own entry points, because an interceptor
 * would copy each input, and would see neither the waits for jobs nor the key-value store.
 */
export class MeasuredClient {
  readonly methods = new Map<string, MethodRecord>();
  /** The time that a stream's first message and its end are charged with; see `LoadTarget`. Set it around a call. */
  waitedMs = 0;
  private readonly period: TestPeriod;
  private readonly defaults: CallDefaults;

  constructor(client: ClusterClient, period: TestPeriod, defaults: CallDefaults) {
    this.period = period;
    this.defaults = defaults;
    const { unary, serverStream, clientStream, bidiStream, callAllWorkers, metadata } = client;
    client.unary = (method, input, options) =>
      this.recordOf(nameOf(method, input)).reply(() => unary.call(client, method, input, this.withFilter(options)));
    client.callAllWorkers = (method, input, filter = defaults.filter, options) =>
      this.recordOf(`${method}/all`).reply(() => callAllWorkers.call(client, method, input, filter, options));
    client.serverStream = (method, input, options) => {
      const stream = this.open(method);
      return read(stream, serverStream.call(client, method, input, this.forReplies(stream, options)));
    };
    client.bidiStream = (method, inputs, options) => {
      const stream = this.open(method);
      return read(stream, bidiStream.call(client, method, counted(stream, inputs), this.forReplies(stream, options)));
    };
    client.clientStream = (method, inputs, options) => {
      const stream = this.open(method);
      const reply = clientStream.call(client, method, counted(stream, inputs), this.withFilter(options));
      reply.then(
        () => stream.succeed(),
        (error: unknown) => stream.fail(error),
      );
      return reply;
    };
    for (const name of METADATA_OPERATIONS) {
      const run = metadata[name] as (...args: unknown[]) => Promise<unknown>;
      const measured = (...args: unknown[]) => this.recordOf(`kv.${name}`).reply(() => run.apply(metadata, args));
      Object.assign(metadata, { [name]: measured });
    }
  }

  private open({ name }: MethodRef): MeasuredStream {
    return this.recordOf(name).openStream(this.waitedMs, this.defaults.streamTimeoutMs);
  }

  private recordOf(name: string): MethodRecord {
    const key = this.methods.has(name) || this.methods.size < METHODS_MAX ? name : OTHER_METHODS;
    const record = this.methods.get(key) ?? new MethodRecord(this.period);
    this.methods.set(key, record);
    return record;
  }

  private withFilter(options: ClusterCallOptions | undefined): ClusterCallOptions | undefined {
    const { filter } = this.defaults;
    return filter === undefined || options?.filter !== undefined ? options : Object.assign({}, options, { filter });
  }

  private forReplies({ stream }: MeasuredStream, options: ClusterCallOptions | undefined): ClusterCallOptions {
    return Object.assign({}, this.withFilter(options), {
      timeoutMs: options?.timeoutMs ?? this.defaults.streamTimeoutMs,
      ownerSignal: eitherSignal(options?.ownerSignal, stream.stopped),
    });
  }
}

/** The requests for jobs are named after the job's method, as in `media.transcode/submit`. */
function nameOf({ name }: MethodRef, input: unknown): string {
  if (!name.startsWith(`${JobService.name}.`)) return name;
  const request = input as { readonly method?: string; readonly jobs?: readonly { readonly method?: string }[] };
  return `${request.method ?? request.jobs?.[0]?.method ?? 'jobs'}/${name.slice(JobService.name.length + 1)}`;
}

async function* read(stream: MeasuredStream, replies: AsyncIterable<unknown>): AsyncGenerator<unknown, void> {
  let hasFailed = false;
  try {
    for await (const message of replies) {
      stream.receive(message);
      yield message;
    }
  } catch (error) {
    hasFailed = true;
    stream.fail(error);
    throw error;
  } finally {
    // This includes a reader that has left its loop early.
    if (!hasFailed) stream.succeed();
  }
}

/** Counts the messages of an input. Other kinds of sources are not counted, because a wrapper would change their call. */
function counted(stream: MeasuredStream, input: Messages): Messages {
  const messages = messagesOf(input);
  if (isCollection(messages)) stream.sendList(messages);
  else if (isNodeStream(messages)) messages.on('data', (chunk) => stream.send(chunk));
  else if (typeOf(messages).endsWith('Generator')) return withMessages(input, send(stream, messages)) as Messages;
  return input;
}

async function* send(stream: MeasuredStream, messages: Messages): AsyncGenerator<unknown, void> {
  for await (const message of messages) {
    stream.send(message);
    yield message;
  }
}

const METADATA_OPERATIONS = ['get', 'put', 'delete', 'range', 'count', 'txn'] as const;
/** A script may compute its method names. */
const METHODS_MAX = 100;
const OTHER_METHODS = '(other methods)';
