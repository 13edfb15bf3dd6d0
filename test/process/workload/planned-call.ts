import { setTimeout as sleep } from 'node:timers/promises';
import { type ClusterCallOptions, type ClusterClient, RpcError } from '../../../src/index.js';
import { withoutInputConsumed } from '../../../src/rpc/index.js';
import { CallSide, type Progress } from './call-side.js';
import type { WorkloadCluster } from './cluster.js';
import { type CallPlan, pauses } from './plan.js';
import { LimitedTransfers, Transfers } from './service.js';
import type { Source } from './sources.js';

/** Makes the call of one plan, and tracks both of its sides. */
export class PlannedCall {
  readonly plan: CallPlan;
  /** The messages of the `OVERLOADED` errors after which the call was retried. */
  readonly rejections: string[] = [];
  private readonly cluster: WorkloadCluster;
  private readonly cancellation = new AbortController();
  private readonly resumed = Promise.withResolvers<void>();
  private side: CallSide;
  private source: Source | undefined;
  private error: string | undefined;

  constructor(plan: CallPlan, cluster: WorkloadCluster) {
    this.plan = plan;
    this.cluster = cluster;
    this.side = this.newSide();
  }

  get caller(): Progress {
    return this.side.progress;
  }

  /** `undefined` until the handler has started. */
  get handler(): Progress | undefined {
    return this.cluster.handlers.get(this.plan.id);
  }

  /** An unplanned error, or wrong data on either side. */
  get fault(): string | undefined {
    return this.caller.fault ?? this.handler?.fault ?? this.error;
  }

  get isCancelled(): boolean {
    return this.cancellation.signal.aborted;
  }

  get isPaused(): boolean {
    return this.caller.state === 'paused' || this.handler?.state === 'paused';
  }

  /** Whether both sides have ended. The handler of a cancelled call may never have started. */
  get hasEnded(): boolean {
    const { caller, handler } = this;
    return caller.state === 'ended' && (handler === undefined ? this.isCancelled : handler.state === 'ended');
  }

  /** Prepares the input of the next attempt. After this, `run` makes the call synchronously. */
  async prepare(): Promise<Source> {
    this.source = await this.side.prepareSource(this.cluster.dir);
    return this.source;
  }

  /** Never rejects. A node at its memory limit may reject single calls, so this retries them, as an application would. */
  async run(client: ClusterClient, options?: ClusterCallOptions): Promise<void> {
    for (;;) {
      try {
        await this.attempt(client, options);
        await this.side.checkObserver();
      } catch (thrown) {
        // Each attempt opens its source again.
        const error = withoutInputConsumed(thrown);
        if (!(error instanceof RpcError)) this.error = String(error);
        else if (error.reason === 'OVERLOADED' && this.caller.received === 0) {
          this.rejections.push(error.message);
          await sleep(Math.max(error.retryAfterMs ?? 0, Math.min(100 * this.rejections.length, 1_000)));
          this.side = this.newSide();
          this.source = undefined;
          continue;
        } else if (!this.isCancelled || error.code !== 'CANCELLED') this.error = `${error.reason}: ${error.message}`;
      }
      this.side.end();
      return;
    }
  }

  resume(): void {
    if (pauses(this.plan.request)) this.cluster.resumeHandler(this.plan.id);
    this.resumed.resolve();
  }

  /** A paused handler is not resumed, so it ends only if the cancellation reaches it. */
  cancel(): void {
    this.cancellation.abort();
    this.resumed.resolve();
  }

  private async attempt(client: ClusterClient, given?: ClusterCallOptions): Promise<void> {
    const { plan, side } = this;
    const methods = client.service(plan.isLimited === true ? LimitedTransfers : Transfers);
    const options = { ...given, headers: { plan: JSON.stringify(plan) }, signal: this.cancellation.signal };
    switch (plan.kind) {
      case 'unary':
        return await side.read([await methods.unary(side.nextMessage(), options)]);
      case 'serverStream':
        return await side.read(methods.serverStream(side.nextMessage(), options));
      case 'clientStream':
      case 'bidiStream': {
        const source = this.source ?? (await this.prepare());
        const result = methods[plan.kind](source.open() as AsyncIterable<Uint8Array>, options);
        source.afterCall?.();
        return await side.read(Symbol.asyncIterator in result ? result : [await result]);
      }
    }
  }

  private newSide(): CallSide {
    const { cancel, request, reply } = this.plan;
    const onProgress = ({ sent, received }: Progress): void => {
      const bytes = sent * request.messageBytes + received * reply.messageBytes;
      if (typeof cancel === 'object' && bytes >= cancel.afterBytes) setImmediate(() => this.cancel());
    };
    return new CallSide(this.plan, 'caller', { resumed: this.resumed.promise, onProgress });
  }
}
