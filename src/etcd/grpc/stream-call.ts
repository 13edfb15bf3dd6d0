import { Denque } from '../../base/index.js';
import { sleep } from '../../system/index.js';
import { encodeHeaders } from '../http2/header-encoder.js';
import type { Http2StreamReader, ServerStream } from '../http2/stream.js';
import { decodeMessage } from '../protobuf/decode.js';
import { encodeMessage } from '../protobuf/encode.js';
import type { Draft, Message, Schema } from '../protobuf/schema.js';
import {
  errorTrailers,
  MESSAGE_HEAD_BYTES,
  MessageAssembler,
  OK_BLOCK,
  RESPONSE_BLOCK,
  type RequestLimits,
  withMessageHead,
} from './framing.js';
import type { MessageStream, StreamMethod } from './method.js';
import { GrpcError, TOO_MANY } from './status.js';

/** The server's side of a streaming call. */
export class StreamCall<User> implements Http2StreamReader, MessageStream<Schema, Schema, User> {
  readonly user: User;
  readonly signal: AbortSignal;
  private readonly method: StreamMethod<User>;
  private readonly stream: ServerStream;
  private readonly failure: (error: GrpcError) => GrpcError;
  private readonly ending = new AbortController();
  private readonly assembler: MessageAssembler;
  private readonly memory: RequestLimits['memory'];
  private readonly waiting = new Denque<Buffer>();
  private hasClientEnded = false;
  private hasStarted = false;
  private wake: () => void = () => undefined;

  /** @param failure returns the error for the client */
  constructor(
    method: StreamMethod<User>,
    stream: ServerStream,
    user: User,
    limits: RequestLimits,
    failure: (error: GrpcError) => GrpcError,
  ) {
    this.failure = failure;
    this.method = method;
    this.stream = stream;
    this.user = user;
    this.signal = this.ending.signal;
    this.memory = limits.memory;
    this.assembler = new MessageAssembler(limits, (message) => {
      if (!this.memory.take(message.length + MESSAGE_COST_BYTES)) throw TOO_MANY;
      // The message is copied, because it may wait long and is part of a larger buffer.
      this.waiting.push(Buffer.from(message));
      this.wake();
    });
  }

  get waitingBytes(): number {
    return this.stream.waitingBytes;
  }

  async drained(): Promise<void> {
    await this.stream.drained();
    // Other clients may have exhausted the reply budget.
    while (this.memory.isFull() && !this.signal.aborted) await sleep(FULL_PAUSE_MS);
  }

  async *requests(): AsyncGenerator<Message<Schema>, void, undefined> {
    for (;;) {
      const next = this.waiting.shift();
      if (next !== undefined) {
        this.memory.give(next.length + MESSAGE_COST_BYTES);
        yield decodeMessage(this.method.request, next);
      } else if (this.hasClientEnded || this.signal.aborted) return;
      else {
        await new Promise<void>((resolve) => {
          this.wake = resolve;
        });
      }
    }
  }

  send(response: Draft<Schema>): void {
    if (this.signal.aborted) return;
    this.begin();
    this.stream.send(withMessageHead(encodeMessage(this.method.response, response, MESSAGE_HEAD_BYTES)));
  }

  /** Sends the headers, if that has not happened. Clients wait for them. */
  begin(): void {
    if (this.hasStarted) return;
    this.hasStarted = true;
    this.stream.start(RESPONSE_BLOCK);
  }

  finish(error?: GrpcError): void {
    if (this.signal.aborted) return;
    this.begin();
    this.stream.finish(error === undefined ? OK_BLOCK : encodeHeaders(errorTrailers(this.failure(error))));
    this.forget();
  }

  data(bytes: Buffer): void {
    try {
      this.assembler.add(bytes);
      if (this.waiting.length > REQUESTS_MAX) throw TOO_MANY;
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      this.finish(error);
    }
  }

  end(): void {
    this.hasClientEnded = true;
    this.wake();
  }

  reset(): void {
    this.forget();
  }

  private forget(): void {
    this.assembler.release();
    for (let message = this.waiting.shift(); message !== undefined; message = this.waiting.shift()) {
      this.memory.give(message.length + MESSAGE_COST_BYTES);
    }
    this.ending.abort();
    this.wake();
  }
}

/** Maximum number of queued requests per stream. */
const REQUESTS_MAX = 50_000;
/** The memory overhead of each message. */
const MESSAGE_COST_BYTES = 200;
const FULL_PAUSE_MS = 50;
