import { decodeMessage } from '../protobuf/decode.js';
import { encodeMessage } from '../protobuf/encode.js';
import type { Draft, Message, Schema } from '../protobuf/schema.js';
import type { GrpcError } from './status.js';

/** The caller and the deadline of a call. */
export interface GrpcCall<User> {
  readonly user: User;
  /** The caller's timeout, up to the server's limit. */
  readonly timeoutMs: number;
  /** The caller's timeout without that limit. */
  readonly givenTimeoutMs?: number;
  /** Aborted when the caller has cancelled. */
  readonly signal: AbortSignal;
  /** The same as `signal.aborted`, where the signal is only made on demand. */
  readonly isCancelled?: boolean;
  /** Bytes of replies that the caller's connection has not read yet. */
  readonly waitingBytes: number;
}

/** One request, one reply. */
export interface UnaryMethod<User> {
  readonly kind: 'unary';
  readonly request: Schema;
  readonly response: Schema;
  /** @param headBytes how many bytes to leave free before the reply */
  run(request: Buffer, call: GrpcCall<User>, headBytes: number): Promise<Buffer | LargeResponse>;
  /** Like `run`, for a request that did not come as protobuf. */
  runDecoded(request: Message<Schema>, call: GrpcCall<User>): Promise<Draft<Schema> | LargeResponse>;
}

/** Any number of requests and replies. */
export interface StreamMethod<User> {
  readonly kind: 'stream';
  readonly request: Schema;
  readonly response: Schema;
  run(stream: MessageStream<Schema, Schema, User>): Promise<void>;
}

/** The server's side of a call with any number of decoded requests and responses. */
export interface MessageStream<Request extends Schema, Response extends Schema, User> {
  readonly user: User;
  /** Aborted when the client is gone, or the call has ended. */
  readonly signal: AbortSignal;
  /** Bytes that the client has not read yet. */
  readonly waitingBytes: number;
  /** Ends when the client sends nothing more or is gone. */
  requests(): AsyncGenerator<Message<Request>, void, undefined>;
  /** Sends the response headers, for which clients wait. */
  begin(): void;
  send(response: Draft<Response>): void;
  /** Resolves when the client has read everything, or is gone. */
  drained(): Promise<void>;
  /** Ends the call, with an error if it failed. */
  finish(error?: GrpcError): void;
}

export type Method<User> = UnaryMethod<User> | StreamMethod<User>;

/** The methods of one or more services by their path, such as `/etcdserverpb.KV/Put`. */
export type GrpcMethods<User> = Readonly<Record<string, Method<User>>>;

type Reply<Response extends Schema> = Draft<Response> | LargeResponse;

export function unary<Request extends Schema, Response extends Schema, User>(
  request: Request,
  response: Response,
  run: (request: Message<Request>, call: GrpcCall<User>) => Reply<Response> | Promise<Reply<Response>>,
): UnaryMethod<User> {
  return {
    kind: 'unary',
    request,
    response,
    run: async (bytes, call, headBytes) => {
      const reply = await run(decodeMessage(request, bytes), call);
      return reply instanceof LargeResponse ? reply : encodeMessage(response, reply, headBytes);
    },
    runDecoded: async (decoded, call) => await run(decoded as Message<Request>, call),
  };
}

export function streaming<Request extends Schema, Response extends Schema, User>(
  request: Request,
  response: Response,
  run: (stream: MessageStream<Request, Response, User>) => Promise<void>,
): StreamMethod<User> {
  return { kind: 'stream', request, response, run: run as StreamMethod<User>['run'] };
}

/**
 * A response that is encoded in parts, so that a large one does not block the event loop. Each part is the encoding of some of the
 * fields; concatenated they form the whole message, whose lists have the items of all parts.
 */
export class LargeResponse {
  readonly parts: readonly Buffer[];
  readonly bytes: number;

  constructor(parts: readonly Buffer[]) {
    this.parts = parts;
    this.bytes = parts.reduce((sum, { length }) => sum + length, 0);
  }
}
