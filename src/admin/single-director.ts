import type { Clock, Timer } from '../base/index.js';
import { NodeService } from '../node/index.js';
import {
  type CallOptions,
  type ChannelPool,
  type ChannelTarget,
  type MethodRef,
  methodRef,
  type NodeChannel,
} from '../rpc/index.js';
import type { DirectorCaller } from './cluster-admin.js';

/**
 * Calls one director. A request of an operator may take a minute, so the director is asked meanwhile whether it is alive. A
 * call to one that has died fails with `CONNECTION_LOST` after `rpc.silenceMs`, and not only at its deadline.
 */
export class SingleDirector implements DirectorCaller {
  private readonly channels: ChannelPool;
  private readonly target: ChannelTarget;
  private readonly clock: Clock;
  private readonly channel: NodeChannel;

  constructor(channels: ChannelPool, target: ChannelTarget, clock: Clock) {
    this.channels = channels;
    this.target = target;
    this.clock = clock;
    this.channel = channels.acquire(target).channel;
  }

  async unary(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown> {
    const stop = this.keepAsking();
    try {
      return await this.channel.unary(method, input, options);
    } finally {
      stop();
    }
  }

  repeatable(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown> {
    return this.unary(method, input, options);
  }

  async *serverStream(method: MethodRef, input: unknown, options?: CallOptions): AsyncGenerator<unknown, void> {
    const stop = this.keepAsking();
    try {
      yield* this.channel.serverStream(method, input, options);
    } finally {
      stop();
    }
  }

  /** Asks the director again and again whether it is alive. The pool notices when there is no answer. */
  private keepAsking(): () => void {
    let timer: Timer | undefined;
    let isStopped = false;
    const ask = async (): Promise<void> => {
      await this.channels.ask(this.target, PING, {}, PING_OPTIONS).catch(() => undefined);
      if (!isStopped) askLater();
    };
    const askLater = (): void => {
      timer = this.clock.setTimer(PAUSE_MS, () => void ask(), { unref: true });
    };
    askLater();
    return () => {
      isStopped = true;
      timer?.cancel();
    };
  }
}

const PING = methodRef(NodeService, 'ping');
const PAUSE_MS = 1_000;
const PING_OPTIONS = { timeoutMs: 1_000, priority: 'control' } as const;
