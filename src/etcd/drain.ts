import type { MetadataUser } from '../metadata/index.js';
import { queueMicrotask } from '../system/index.js';
import { etcdError } from './errors.js';
import type { GrpcError } from './grpc/status.js';

/** Ends the calls that could wait indefinitely when the director drains, so that their clients move to another one. */
export class Drain {
  hasStarted = false;
  /** The callers whose streams were ended. They may have a backlog of events, which is not worth waiting for. */
  readonly interrupted = new Set<MetadataUser>();
  private readonly listeners = new Set<(error: GrpcError) => void>();
  private readonly connections = new WeakMap<object, Drain>();

  /** The drain for the streams of a caller's connection alone. It starts when the client is no longer trusted. */
  ofConnection(user: MetadataUser & { readonly certified?: object }): Drain {
    const connection = user.certified ?? user;
    return this.connections.getOrInsertComputed(connection, () => new Drain());
  }

  /** Calls `end` when the drain starts, or in a microtask if it has started. Returns a function that unregisters it. */
  onStart(end: (error: GrpcError) => void): () => void {
    this.listeners.add(end);
    if (this.hasStarted) queueMicrotask(() => this.start());
    return () => this.listeners.delete(end);
  }

  /** Ends a stream that has no natural end when this drain or that of its connection starts. */
  endOnStart(stream: { user: MetadataUser; signal: AbortSignal; finish(error: GrpcError): void }): void {
    if (stream.signal.aborted) return;
    for (const drain of [this, this.ofConnection(stream.user)]) {
      const forget = drain.onStart((error) => {
        drain.interrupted.add(stream.user);
        stream.finish(error);
      });
      stream.signal.addEventListener('abort', forget);
    }
  }

  start(): void {
    this.hasStarted = true;
    for (const end of this.listeners) {
      this.listeners.delete(end);
      end(etcdError('stopped'));
    }
  }
}
