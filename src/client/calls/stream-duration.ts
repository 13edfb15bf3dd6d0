import type { RpcError } from '../../base/index.js';
import { type ClientRequest, MethodCalls } from '../../rpc/index.js';
import type { CallEnvironment } from './environment.js';

/** Measures one streaming call, with all its attempts, for the client's metrics. */
export class StreamDuration {
  private readonly env: CallEnvironment;
  private readonly request: ClientRequest;
  private readonly startedAtMs: number;
  private hasEnded = false;

  constructor(env: CallEnvironment, request: ClientRequest) {
    this.env = env;
    this.request = request;
    this.startedAtMs = env.clock.nowMs();
  }

  /** Only the first outcome is recorded. */
  end(error?: Pick<RpcError, 'code'>): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    const { clock, streamCalls } = this.env;
    const { name } = this.request.method;
    const { priority = 'data' } = this.request.options;
    const calls = streamCalls.getOrInsertComputed(name, () => new MethodCalls(name));
    const durationMs = clock.nowMs() - this.startedAtMs;
    if (error === undefined) calls.succeeded(priority, durationMs);
    else calls.failed(priority, error, durationMs);
  }
}
