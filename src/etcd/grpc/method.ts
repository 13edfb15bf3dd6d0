import { decodeMessage } from '../protobuf/decode.js';
import { encodeMessage } from '../protobuf/encode.js';
import type { Draft, Message, Schema } from '../protobuf/schema.js';
import type { GrpcError } from './status.js';
import type { StreamCall } from './stream-call.js';

/** Who calls, and how long he waits. */
export interface Call<User> {
  readonly user: User;
  /** Time that the caller gives the call, in milliseconds. */
  readonly timeoutMs: number;
  /** Aborted when the caller has given up. */
  readonly signal: AbortSignal;
  /** The same as `signal.aborted`, where the signal is only made on demand. */
  readonly isCancelled?: boolean;
  /** Bytes of replies that the caller's connection has not taken yet. */
  readonly waitingBytes: number;
}

/** One request, one reply. */
export interface UnaryMethod<User> {
  readonly kind: 'unary';
  readonly request: Schema;
  readonly response: Schema;
  /** @param headBytes how many bytes to leave free before the reply */
  run(request: Buffer, call: Call<User>, headBytes: number): Promise<Buffer | LongResponse>;
  /** Like `run`, for a request that did not come as protobuf. */
  runDecoded(request: Message<Schema>, call: Call<User>): Promise<Draft<Schema> | LongResponse>;
}

/** Any number of requests and replies. */
export interface StreamMethod<User> {
  readonly kind: 'stream';
  readonly request: Schema;
  readonly response: Schema;
  run(call: StreamCall<User>): Promise<void>;
  /** Like `run`, for requests that do not come as protobuf. */
  runDecoded(stream: MessageStream<Schema, Schema, User>): Promise<void>;
}

/** The server's side of a call with any number of decoded requests and responses. */
export interface MessageStream<Request extends Schema, Response extends Schema, User> {
  readonly user: User;
  /** Aborted when the client is gone, or the call has ended. */
  readonly signal: AbortSignal;
  /** Bytes that the client has not taken yet. */
  readonly waitingBytes: number;
  /** Ends when the client sends nothing more or is gone. */
  requests(): AsyncGenerator<Message<Request>, void, undefined>;
  /** Answers that the call has begun. Clients wait for it. */
  begin(): void;
  send(response: Draft<Response>): void;
  /** Resolves when the client has taken everything, or is gone. */
  room(): Promise<void>;
  /** Ends the call, with an error if it failed. */
  finish(error?: GrpcError): void;
}

export type Method<User> = UnaryMethod<User> | StreamMethod<User>;

/** The methods of one or more services by their path, such as `/etcdserverpb.KV/Put`. */
export type Methods<User> = Readonly<Record<string, Method<User>>>;

type Reply<Response extends Schema> = Draft<Response> | LongResponse;

export function unary<Request extends Schema, Response extends Schema, User>(
  request: Request,
  response: Response,
  run: (request: Message<Request>, call: Call<User>) => Reply<Response> | Promise<Reply<Response>>,
): UnaryMethod<User> {
  return {
    kind: 'unary',
    request,
    response,
    run: async (bytes, call, headBytes) => {
      const reply = await run(decodeMessage(request, bytes), call);
      return reply instanceof LongResponse ? reply : encodeMessage(response, reply, headBytes);
    },
    runDecoded: async (decoded, call) => await run(decoded as Message<Request>, call),
  };
}

export function streaming<Request extends Schema, Response extends Schema, User>(
  request: Request,
  response: Response,
  run: (stream: MessageStream<Request, Response, User>) => Promise<void>,
): StreamMethod<User> {
  return {
    kind: 'stream',
    request,
    response,
    run: async (call) => await run(new ProtobufStream(call, request, response)),
    runDecoded: async (stream) => await run(stream as unknown as MessageStream<Request, Response, User>),
  };
}

class ProtobufStream<Request extends Schema, Response extends Schema, User>
  implements MessageStream<Request, Response, User>
{
  readonly user: User;
  readonly signal: AbortSignal;
  private readonly call: StreamCall<User>;
  private readonly request: Request;
  private readonly response: Response;

  constructor(call: StreamCall<User>, request: Request, response: Response) {
    this.call = call;
    this.user = call.user;
    this.signal = call.signal;
    this.request = request;
    this.response = response;
  }

  get waitingBytes(): number {
    return this.call.waitingBytes;
  }

  async *requests(): AsyncGenerator<Message<Request>, void, undefined> {
    for await (const bytes of this.call.requests()) yield decodeMessage(this.request, bytes);
  }

  begin(): void {
    this.call.begin();
  }

  send(response: Draft<Response>): void {
    this.call.send((headBytes) => encodeMessage(this.response, response, headBytes));
  }

  room(): Promise<void> {
    return this.call.room();
  }

  finish(error?: GrpcError): void {
    this.call.finish(error);
  }
}

/**
 * A response that is encoded in parts, so that a long one takes no long time at once. Each part is the encoding of some of the
 * fields; one after the other they are the whole message, whose lists have the items of all parts.
 */
export class LongResponse {
  readonly parts: readonly Buffer[];
  readonly bytes: number;

  constructor(parts: readonly Buffer[]) {
    this.parts = parts;
    this.bytes = parts.reduce((sum, { length }) => sum + length, 0);
  }
}
