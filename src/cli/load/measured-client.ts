import { linkSignals, RpcError, typeOf } from '../../base/index.js';
import type { ClusterClient } from '../../client/index.js';
import { JobService, type JobUpdate } from '../../jobs/protocol/index.js';
import {
  type ClusterCallOptions,
  isCollection,
  isNodeStream,
  type Messages,
  type MethodRef,
  messagesOf,
  withMessages,
} from '../../rpc/index.js';
import { MethodRecord } from './method-record.js';
import type { MeasuredStream } from './stream-record.js';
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
    const { unary, serverStream, clientStream, bidiStream, gather, metadata } = client;
    client.unary = (method, input, options) =>
      this.recordOf(nameOf(method, input)).reply(
        () => unary.call(client, method, input, this.withFilter(options)),
        method.definition.isSharedPoll === true ? errorOfJob : undefined,
      );
    client.gather = (method, input, options) => {
      const begun = gather.call(client, method, input, this.withFilter(options));
      const measured = this.recordOf(`${method.name}/all`).reply(
        async () => await (await begun).entries(),
        // A reader that leaves its loop early has what it needs.
        (results) => results.filter((result) => !result.ok).find(({ error }) => error.code !== 'CANCELLED')?.error,
      );
      measured.catch(() => undefined);
      return begun;
    };
    client.serverStream = (method, input, options) =>
      this.read(method, options, (_, own) => serverStream.call(client, method, input, own));
    client.bidiStream = (method, inputs, options) =>
      this.read(method, options, (stream, own) => bidiStream.call(client, method, counted(stream, inputs), own));
    client.clientStream = (method, inputs, options) => {
      const stream = this.open(method);
      const reply = clientStream.call(client, method, counted(stream, inputs), this.withFilter(options));
      reply.then(
        () => stream.succeed(),
        (error: unknown) => stream.fail(error, false),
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
    return this.recordOf(name).openStream(this.waitedMs);
  }

  private recordOf(name: string): MethodRecord {
    const key = this.methods.has(name) || this.methods.size < METHODS_MAX ? name : OTHER_METHODS;
    return this.methods.getOrInsertComputed(key, () => new MethodRecord(this.period));
  }

  private withFilter(options: ClusterCallOptions | undefined): ClusterCallOptions | undefined {
    const { filter } = this.defaults;
    return filter === undefined || options?.filter !== undefined ? options : { ...options, filter };
  }

  /** Starts a stream of replies that the end of the test can stop. */
  private read(
    method: MethodRef,
    options: ClusterCallOptions | undefined,
    start: (stream: MeasuredStream, options: ClusterCallOptions) => AsyncIterable<unknown>,
  ): AsyncIterable<unknown> {
    const stream = this.open(method);
    const { signal, unlink } = linkSignals(options?.signal ?? undefined, stream.stopped);
    const timeoutMs = options?.timeoutMs ?? this.defaults.streamTimeoutMs;
    const replies = start(stream, { ...this.withFilter(options), timeoutMs, signal });
    return measuredReplies(stream, replies, unlink);
  }
}

/** The requests for jobs are named after the job's method, as in `media.transcode/submit`. */
function nameOf({ name }: MethodRef, input: unknown): string {
  if (!name.startsWith(`${JobService.name}.`)) return name;
  const request = input as { readonly method?: string; readonly jobs?: readonly { readonly method?: string }[] };
  return `${request.method ?? request.jobs?.[0]?.method ?? 'jobs'}/${name.slice(JobService.name.length + 1)}`;
}

function errorOfJob(updates: unknown): RpcError | undefined {
  const [{ output, status } = {}] = updates as readonly Partial<JobUpdate>[];
  return output === undefined && status?.error ? new RpcError(status.error.code, status.error.message) : undefined;
}

/** Not a generator, which could not be closed while it waits for a message. */
function measuredReplies(
  stream: MeasuredStream,
  replies: AsyncIterable<unknown>,
  onEnd: () => void,
): AsyncIterableIterator<unknown> {
  const iterator = replies[Symbol.asyncIterator]();
  let isOpen = true;
  const end = (record: () => void): void => {
    if (!isOpen) return;
    isOpen = false;
    record();
    onEnd();
  };
  const measured: AsyncIterableIterator<unknown> = {
    next: () =>
      iterator.next().then(
        (result) => {
          if (result.done === true) end(() => stream.succeed());
          else stream.receive(result.value);
          return result;
        },
        (error: unknown) => {
          end(() => stream.fail(error));
          throw error;
        },
      ),
    // A reader that leaves its loop early has what it needs.
    return: async (value) => {
      end(() => stream.succeed(false));
      return (await iterator.return?.(value)) ?? { done: true, value };
    },
    [Symbol.asyncIterator]: () => measured,
  };
  return measured;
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
