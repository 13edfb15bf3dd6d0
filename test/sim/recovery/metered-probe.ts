import type { TcpProbe } from '../../../src/transport/fallback/tcp-probe.js';
import { handshakeQueue } from '../../../src/transport/handshake-queue.js';
import type { MemoryNetworkOptions } from '../../../src/transport/memory/index.js';
import type { MeteredProcess } from './metered-process.js';
import { PROBE_PRICES } from './prices.js';

/** The fallback's TCP probe between two simulated processes. The server pays for it even if the client has cancelled it. */
export class MeteredProbe implements TcpProbe {
  isAccepted = false;
  /** Whether the client has read the answer. */
  isAnswered = false;
  private readonly network: MemoryNetworkOptions;
  private readonly client: MeteredProcess;
  private readonly done: (failure?: string) => void;
  private isOver = false;

  constructor(network: MemoryNetworkOptions, client: MeteredProcess, done: (failure?: string) => void) {
    this.network = network;
    this.client = client;
    this.done = done;
    client.charge(PROBE_PRICES.clientMs);
  }

  cancel(): void {
    this.isOver = true;
  }

  /** The server's kernel accepts the connection. Its process answers after the handshakes that arrived earlier. */
  accept(server: MeteredProcess): void {
    this.isAccepted = true;
    const start = (): void => server.compute(0, () => this.end(undefined));
    server.receive(
      () => handshakeQueue(server.sliceClock).add(start, this.network.handshakeTimeoutMs),
      PROBE_PRICES.serverMs,
    );
  }

  /** The server has been killed. */
  reset(): void {
    this.end('the TCP connection has failed: ECONNRESET');
  }

  refuse(): void {
    this.end('the TCP connection has failed: ECONNREFUSED');
  }

  private end(failure: string | undefined): void {
    if (this.isOver) return;
    const read = (): void => {
      if (this.isOver) return;
      this.isOver = true;
      this.isAnswered = failure === undefined;
      this.done(failure);
    };
    this.network.clock.setTimer(this.network.latencyMs, () => this.client.receive(read));
  }
}
