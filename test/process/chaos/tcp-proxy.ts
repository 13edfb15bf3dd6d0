import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import type { Prng, SocketAddress } from '../../../src/base/index.js';
import type { ProxyDirection, ProxyPath } from '../../../src/testing/index.js';

export interface TcpProxyOptions {
  readonly listen: SocketAddress;
  readonly target: SocketAddress;
  /** The current faults between the client with this IP address and the target. */
  readonly pathOf: (host: string, direction: ProxyDirection) => Partial<ProxyPath> | undefined;
  readonly random: Prng;
}

/**
 * Simulates the effect of path faults on TCP connections: a lost chunk is retransmitted with exponential backoff and
 * blocks everything behind it, including the end of the connection.
 */
export class TcpProxy {
  readonly counters = { chunks: 0, delayed: 0 };
  private readonly options: TcpProxyOptions;
  private readonly server: Server;
  private readonly sockets = new Set<Socket>();

  private constructor(options: TcpProxyOptions) {
    this.options = options;
    this.server = createServer({ noDelay: true, allowHalfOpen: true }, (client) => this.accept(client));
  }

  static async start(options: TcpProxyOptions): Promise<TcpProxy> {
    const proxy = new TcpProxy(options);
    await once(proxy.server.listen(options.listen), 'listening');
    return proxy;
  }

  async close(): Promise<void> {
    for (const socket of this.sockets) socket.destroy();
    await once(this.server.close(), 'close');
  }

  private accept(client: Socket): void {
    const host = client.remoteAddress ?? '';
    const target = connect({ ...this.options.target, noDelay: true, allowHalfOpen: true });
    this.relay(client, target, () => this.options.pathOf(host, 'toTarget'));
    this.relay(target, client, () => this.options.pathOf(host, 'toClient'));
  }

  private relay(from: Socket, to: Socket, pathOf: () => Partial<ProxyPath> | undefined): void {
    let last: Promise<unknown> = Promise.resolve();
    const carry = (deliver: () => void): void => {
      last = Promise.all([last, this.transit(pathOf, to)]).then(deliver);
    };
    this.sockets.add(from);
    from.on('data', (chunk) => carry(() => to.write(chunk)));
    from.on('end', () => carry(() => to.end()));
    from.on('error', () => carry(() => to.destroy()));
    from.on('close', () => {
      this.sockets.delete(from);
      carry(() => to.destroySoon());
    });
  }

  /** Resolves when one chunk has been delivered. */
  private async transit(pathOf: () => Partial<ProxyPath> | undefined, to: Socket): Promise<void> {
    const { random } = this.options;
    this.counters.chunks += 1;
    if (pathOf() === undefined) return;
    this.counters.delayed += 1;
    for (let pauseMs = RTO_MS_MIN; !to.destroyed && random.chance(pathOf()?.lossRate ?? 0); pauseMs *= 2) {
      await wait(Math.min(pauseMs, RTO_MS_MAX));
    }
    const { delayMs = 0, jitterMs = 0 } = pathOf() ?? {};
    await wait(delayMs + random.float() * jitterMs);
  }
}

/**
 * The Linux minimum. Its maximum is two minutes, but the first retransmission that gets through speeds up the others.
 */
const RTO_MS_MIN = 200;
const RTO_MS_MAX = 3_200;
