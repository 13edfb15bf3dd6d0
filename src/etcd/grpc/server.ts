import { MalformedBytes } from '../../base/index.js';
import type { AcceptStream } from '../http2/connection.js';
import { encodeHeaders } from '../http2/header-encoder.js';
import type { ServerStream, StreamReader } from '../http2/stream.js';
import {
  errorTrailers,
  MESSAGE_HEAD_BYTES,
  MessageAssembler,
  messageHead,
  OK_BLOCK,
  parseTimeout,
  RESPONSE_BLOCK,
  RESPONSE_HEADERS,
  type RequestLimits,
  withMessageHead,
} from './framing.js';
import { type Call, LongResponse, type Methods, type UnaryMethod } from './method.js';
import { CANCELLED, GrpcError, STATUS, TOO_MANY } from './status.js';
import { StreamCall } from './stream-call.js';

export interface GrpcServerOptions<User> extends RequestLimits {
  readonly methods: Methods<User>;
  /** Calls the function when a client that wants a leader has none here. Returns a function that forgets it. */
  readonly onLeaderLost: (end: (error: GrpcError) => void) => () => void;
  /** Called for each call that is denied, with its path. */
  readonly onDenied: (user: User, path: string, error: GrpcError) => void;
  /** Turns what a method throws into the error that the client gets. */
  readonly errorOf: (thrown: unknown) => GrpcError;
}

/** Serves gRPC (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md) over HTTP/2 streams. */
export class GrpcServer<User> {
  private readonly options: GrpcServerOptions<User>;

  constructor(options: GrpcServerOptions<User>) {
    this.options = options;
  }

  /** Accepts the calls of one connection. */
  callsOf(user: User): AcceptStream {
    const running = { count: 0 };
    return (stream, headers) => {
      const path = headers.get(':path') ?? '';
      const method = this.options.methods[path];
      if (!(headers.get('content-type') ?? '').startsWith('application/grpc')) return notGrpc(stream, headers);
      if (method === undefined) return refused(stream, unknown(path));
      // A client that cancels its calls does not stop what they have begun.
      if (running.count >= RUNNING_MAX) return refused(stream, TOO_MANY);
      const limits = this.options;
      if (method.kind === 'unary') {
        const timeoutMs = Math.min(parseTimeout(headers.get('grpc-timeout')) ?? TIMEOUT_MS, TIMEOUT_MS);
        return new UnaryCall(this, method, stream, { user, path, timeoutMs, running, limits });
      }
      const call = new StreamCall(method, stream, user, limits);
      running.count += 1;
      const forget =
        headers.get('hasleader') === 'true' ? limits.onLeaderLost((error) => call.finish(error)) : undefined;
      void method
        .run(call)
        .then(
          () => call.finish(),
          (thrown: unknown) => call.finish(this.failure(thrown, user, path)),
        )
        .finally(() => {
          forget?.();
          running.count -= 1;
        });
      return call;
    };
  }

  /** The error for the client. */
  failure(thrown: unknown, user: User, path: string): GrpcError {
    const error = this.errorOf(thrown);
    if (error.status === STATUS.permissionDenied) this.options.onDenied(user, path, error);
    return error;
  }

  private errorOf(thrown: unknown): GrpcError {
    if (thrown instanceof GrpcError) return thrown;
    if (thrown instanceof MalformedBytes) {
      return new GrpcError(STATUS.internal, `grpc: failed to unmarshal the received message: ${thrown.message}`);
    }
    return this.options.errorOf(thrown);
  }
}

interface UnaryContext<User> {
  readonly user: User;
  readonly path: string;
  readonly timeoutMs: number;
  /** The calls of the connection whose methods have not ended. */
  readonly running: { count: number };
  readonly limits: RequestLimits;
}

class UnaryCall<User> implements StreamReader, Call<User> {
  readonly user: User;
  readonly timeoutMs: number;
  private readonly path: string;
  private readonly server: GrpcServer<User>;
  private readonly method: UnaryMethod<User>;
  private readonly stream: ServerStream;
  private readonly running: { count: number };
  private readonly memory: RequestLimits['memory'];
  private readonly assembler: MessageAssembler;
  private hasRequest = false;
  private cancelling: AbortController | undefined;
  isCancelled = false;

  constructor(server: GrpcServer<User>, method: UnaryMethod<User>, stream: ServerStream, context: UnaryContext<User>) {
    this.server = server;
    this.method = method;
    this.stream = stream;
    this.user = context.user;
    this.path = context.path;
    this.timeoutMs = context.timeoutMs;
    this.running = context.running;
    this.memory = context.limits.memory;
    this.assembler = new MessageAssembler(context.limits, (message) => this.run(message));
  }

  get waitingBytes(): number {
    return this.stream.connectionWaitingBytes;
  }

  data(bytes: Buffer): void {
    try {
      this.assembler.add(bytes);
    } catch (error) {
      this.fail(error);
    }
  }

  end(): void {
    if (!this.hasRequest) this.fail(new GrpcError(STATUS.internal, 'grpc: the request has no message'));
  }

  reset(): void {
    this.assembler.release();
    this.hasRequest = true;
    this.isCancelled = true;
    this.cancelling?.abort(CANCELLED);
  }

  /** Hardly any call needs it, so it is made when it is asked for. */
  get signal(): AbortSignal {
    this.cancelling ??= new AbortController();
    if (this.isCancelled) this.cancelling.abort(CANCELLED);
    return this.cancelling.signal;
  }

  /** @throws GrpcError when requests take too much memory */
  private run(message: Buffer): void {
    if (this.hasRequest) return;
    this.hasRequest = true;
    // The method may wait for a leader or for its turn, and needs the request until then.
    const keptBytes = message.length > LONG_BYTES ? message.length : 0;
    if (keptBytes > 0 && !this.memory.take(keptBytes)) throw TOO_MANY;
    this.running.count += 1;
    this.method.run(message, this, MESSAGE_HEAD_BYTES).then(
      (reply) => {
        this.memory.give(keptBytes);
        this.running.count -= 1;
        if (reply instanceof LongResponse) this.respondInParts(reply);
        else this.stream.respond(RESPONSE_BLOCK, withMessageHead(reply), OK_BLOCK);
      },
      (thrown: unknown) => {
        this.memory.give(keptBytes);
        this.running.count -= 1;
        this.fail(thrown);
      },
    );
  }

  private respondInParts({ parts, bytes }: LongResponse): void {
    this.stream.start(RESPONSE_BLOCK);
    this.stream.send(messageHead(bytes));
    for (const part of parts) this.stream.send(part);
    this.stream.finish(OK_BLOCK);
  }

  private fail(thrown: unknown): void {
    this.assembler.release();
    this.hasRequest = true;
    this.stream.finish(failureBlock(this.server.failure(thrown, this.user, this.path)));
  }
}

/** Answers a request of HTTP that is no call, when it has ended. */
function notGrpc(stream: ServerStream, headers: ReadonlyMap<string, string>): StreamReader {
  const end = (): void => {
    if (headers.get(':method') === 'HEAD') stream.finish(NOT_GRPC_BLOCK);
    else stream.respond(NOT_GRPC_BLOCK, NOT_GRPC_TEXT, NOT_GRPC_TRAILERS);
  };
  return { data: () => undefined, end, reset: () => undefined };
}

/** Ends a stream that nobody reads. */
function refused(stream: ServerStream, error: GrpcError): StreamReader {
  stream.finish(failureBlock(error));
  return stream.reader;
}

/** A response that consists of trailers only. */
function failureBlock(error: GrpcError): Buffer {
  const block = failureBlocks.get(error) ?? encodeHeaders([...RESPONSE_HEADERS, ...errorTrailers(error)]);
  failureBlocks.set(error, block);
  return block;
}

function unknown(path = ''): GrpcError {
  const [, service = '', method = ''] = path.split('/');
  return new GrpcError(STATUS.unimplemented, `unknown method ${method} for service ${service}`);
}

/** Many calls can fail with the same error. */
const failureBlocks = new WeakMap<GrpcError, Buffer>();
const NOT_GRPC = new GrpcError(STATUS.invalidArgument, 'the content type is not application/grpc');
const NOT_GRPC_TEXT = Buffer.from(`With HTTP/2 this port serves gRPC only: ${NOT_GRPC.message}.\n`);
const NOT_GRPC_BLOCK = encodeHeaders([
  [':status', '415'],
  ['content-type', 'text/plain'],
]);
const NOT_GRPC_TRAILERS = encodeHeaders(errorTrailers(NOT_GRPC));
/** There cannot be so many calls that shorter requests matter. */
const LONG_BYTES = 16 * 1024;
/** Most calls of one connection that are being executed. */
const RUNNING_MAX = 4_096;
/** Longest time for a call. etcd gives a proposal 5 s plus two election timeouts. */
const TIMEOUT_MS = 10_000;
