import { MalformedBytes } from '../../base/index.js';
import type { AcceptStream } from '../http2/connection.js';
import { encodeHeaders } from '../http2/header-encoder.js';
import type { Http2StreamReader, ServerStream } from '../http2/stream.js';
import type { UserMemory } from '../memory.js';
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
import {
  type GrpcCall,
  type GrpcMethods,
  LargeResponse,
  type Method,
  type StreamMethod,
  type UnaryMethod,
} from './method.js';
import { CANCELLED, GrpcError, STATUS, TOO_MANY } from './status.js';
import { StreamCall } from './stream-call.js';

export interface GrpcServerOptions<User> {
  /** Maximum size of a request. */
  readonly messageBytesMax: number;
  readonly memoryOf: (user: User) => UserMemory;
  readonly methods: GrpcMethods<User>;
  /** Calls `end` when this director loses its leader, for streams that require one. Returns a function that unregisters it. */
  readonly onLeaderLost: (end: (error: GrpcError) => void) => () => void;
  /** Called for each call that is denied, with its path. */
  readonly onDenied: (user: User, path: string, error: GrpcError) => void;
  /** Turns what a method throws into the error that the client gets. */
  readonly errorOf: (thrown: unknown) => GrpcError;
  /** Adapts each error to the way in which clients retry the call. Default: errors are sent as they are. */
  readonly adapt?: (error: GrpcError, path: string, needsLeader: boolean) => GrpcError;
  /** Identifies the caller from its connection and headers. Default: the user of the connection. */
  readonly callerOf?: (connection: User, headers: Headers) => User;
  /** Rejects a call by throwing. The method waits for a promise that it returns. Default: all calls are admitted. */
  readonly admit?: (user: User, path: string, headers: Headers) => Promise<void> | undefined;
  /** Serves the requests that are not gRPC, and counts them in `running`. Default: they are unknown methods. */
  readonly acceptHttp?: (
    connection: User,
    stream: ServerStream,
    headers: Headers,
    running: { count: number },
  ) => Http2StreamReader;
}

type Headers = ReadonlyMap<string, string>;

/** Serves gRPC (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md) over HTTP/2 streams. */
export class GrpcServer<User> {
  private readonly options: GrpcServerOptions<User>;

  constructor(options: GrpcServerOptions<User>) {
    this.options = options;
  }

  /** Accepts the calls of one connection. */
  callsOf(connection: User): AcceptStream {
    const running = { count: 0 };
    const { methods, callerOf, admit, acceptHttp, messageBytesMax, memoryOf } = this.options;
    return (stream, headers) => {
      const path = headers.get(':path') ?? '';
      const needsLeader = headers.get('hasleader') === 'true';
      const user = callerOf?.(connection, headers) ?? connection;
      const memory = memoryOf(user);
      // Cancelling a call does not stop the work that it has started.
      if (running.count >= RUNNING_MAX || !memory.openStream()) {
        return rejectStream(stream, this.failure(TOO_MANY, { user, path, needsLeader }));
      }
      stream.onClosed = memory.closeStream;
      if (!(headers.get('content-type') ?? '').startsWith('application/grpc')) {
        return acceptHttp?.(connection, stream, headers, running) ?? rejectStream(stream, unknown(path));
      }
      let method = Object.hasOwn(methods, path) ? methods[path] : undefined;
      if (method === undefined) return rejectStream(stream, unknown(path));
      try {
        const admitted = admit?.(user, path, headers);
        if (admitted !== undefined) method = after(admitted, method);
      } catch (thrown) {
        return rejectStream(stream, this.failure(thrown, { user, path, needsLeader }));
      }
      const timeoutMs = parseTimeout(headers.get('grpc-timeout')) ?? TIMEOUT_MS;
      const limits = { messageBytesMax, memory };
      const context = { user, path, needsLeader, timeoutMs, running, limits };
      if (method.kind === 'unary') return new UnaryCall(this, method, stream, context);
      return this.startStream(method, stream, context);
    };
  }

  private startStream(
    method: StreamMethod<User>,
    stream: ServerStream,
    context: GrpcCallContext<User>,
  ): Http2StreamReader {
    const { user, needsLeader, running, limits } = context;
    const call = new StreamCall(method, stream, user, limits, (thrown) => this.failure(thrown, context));
    running.count += 1;
    const forget = needsLeader ? this.options.onLeaderLost((error) => call.finish(error)) : undefined;
    void method
      .run(call)
      .then(
        () => call.finish(),
        (thrown: unknown) => call.finish(this.errorOf(thrown)),
      )
      .finally(() => {
        forget?.();
        running.count -= 1;
      });
    return call;
  }

  /** The error for the client. */
  failure(thrown: unknown, { user, path, needsLeader }: CallOrigin<User>): GrpcError {
    const error = this.errorOf(thrown);
    if (error.status === STATUS.permissionDenied) this.options.onDenied(user, path, error);
    return this.options.adapt?.(error, path, needsLeader) ?? error;
  }

  private errorOf(thrown: unknown): GrpcError {
    if (thrown instanceof GrpcError) return thrown;
    if (thrown instanceof MalformedBytes) {
      return new GrpcError(STATUS.internal, `grpc: failed to unmarshal the received message: ${thrown.message}`);
    }
    return this.options.errorOf(thrown);
  }
}

interface CallOrigin<User> {
  readonly user: User;
  readonly path: string;
  readonly needsLeader: boolean;
}

interface GrpcCallContext<User> extends CallOrigin<User> {
  readonly timeoutMs: number;
  /** The calls of the connection whose methods have not ended. */
  readonly running: { count: number };
  readonly limits: RequestLimits;
}

class UnaryCall<User> implements Http2StreamReader, GrpcCall<User> {
  readonly user: User;
  readonly timeoutMs: number;
  readonly givenTimeoutMs: number;
  private readonly origin: CallOrigin<User>;
  private readonly server: GrpcServer<User>;
  private readonly method: UnaryMethod<User>;
  private readonly stream: ServerStream;
  private readonly running: { count: number };
  private readonly memory: RequestLimits['memory'];
  private readonly assembler: MessageAssembler;
  private hasRequest = false;
  private cancelling: AbortController | undefined;
  isCancelled = false;

  constructor(
    server: GrpcServer<User>,
    method: UnaryMethod<User>,
    stream: ServerStream,
    context: GrpcCallContext<User>,
  ) {
    this.server = server;
    this.method = method;
    this.stream = stream;
    this.user = context.user;
    this.origin = context;
    this.timeoutMs = Math.min(context.timeoutMs, TIMEOUT_MS);
    this.givenTimeoutMs = context.timeoutMs;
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

  /** Hardly any call needs it, so it is created lazily. */
  get signal(): AbortSignal {
    this.cancelling ??= new AbortController();
    if (this.isCancelled) this.cancelling.abort(CANCELLED);
    return this.cancelling.signal;
  }

  /** @throws GrpcError when requests take too much memory */
  private run(message: Buffer): void {
    if (this.hasRequest) return;
    this.hasRequest = true;
    // The method may wait for a leader or in a queue, and needs the request until then.
    const keptBytes = message.length > LARGE_BYTES ? message.length : 0;
    if (keptBytes > 0 && !this.memory.take(keptBytes)) throw TOO_MANY;
    this.running.count += 1;
    this.method.run(message, this, MESSAGE_HEAD_BYTES).then(
      (reply) => {
        this.memory.give(keptBytes);
        this.running.count -= 1;
        if (reply instanceof LargeResponse) this.respondInParts(reply);
        else this.stream.respond(RESPONSE_BLOCK, withMessageHead(reply), OK_BLOCK);
      },
      (thrown: unknown) => {
        this.memory.give(keptBytes);
        this.running.count -= 1;
        this.fail(thrown);
      },
    );
  }

  private respondInParts({ parts, bytes }: LargeResponse): void {
    this.stream.start(RESPONSE_BLOCK);
    this.stream.send(messageHead(bytes));
    for (const part of parts) this.stream.send(part);
    this.stream.finish(OK_BLOCK);
  }

  private fail(thrown: unknown): void {
    this.assembler.release();
    this.hasRequest = true;
    this.stream.finish(failureBlock(this.server.failure(thrown, this.origin)));
  }
}

/** Returns a method that runs when `admitted` has resolved, and fails with its error. */
function after<User>(admitted: Promise<void>, method: Method<User>): Method<User> {
  admitted.catch(() => undefined); // The request may never come.
  if (method.kind === 'unary') {
    return { ...method, run: (request, call, headBytes) => admitted.then(() => method.run(request, call, headBytes)) };
  }
  const run: StreamMethod<User>['run'] = (stream) => admitted.then(() => method.run(stream));
  return { ...method, run };
}

/** Ends a stream that nobody reads. */
function rejectStream(stream: ServerStream, error: GrpcError): Http2StreamReader {
  stream.finish(failureBlock(error));
  return stream.reader;
}

/** A response that consists of trailers only. */
function failureBlock(error: GrpcError): Buffer {
  return failureBlocks.getOrInsertComputed(error, () => encodeHeaders([...RESPONSE_HEADERS, ...errorTrailers(error)]));
}

function unknown(path = ''): GrpcError {
  const [, service = '', method = ''] = path.split('/');
  return new GrpcError(STATUS.unimplemented, `unknown method ${method} for service ${service}`);
}

/** Many calls can fail with the same error. */
const failureBlocks = new WeakMap<GrpcError, Buffer>();
/** Smaller requests are not counted, because the number of calls is limited. */
const LARGE_BYTES = 16 * 1024;
/** Maximum number of in-flight calls per connection. */
const RUNNING_MAX = 4_096;
/** Maximum timeout of a call, except for a commit in progress. etcd gives a proposal 5 s plus two election timeouts. */
const TIMEOUT_MS = 10_000;
