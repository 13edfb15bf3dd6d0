import type { SocketAddress, Timer } from '../base/index.js';
import { methodRef, type NodeChannel, type OpenChannel } from '../rpc/index.js';
import type { NodeRuntime } from './runtime.js';
import { NodeService } from './service.js';

/**
 * Uses each new ticket key on a node's sockets, and gets new session tickets from directors. A rotation makes all tickets
 * invalid, and only a handshake yields one. So a connection that is older than the key could not be resumed when it breaks.
 */
export class TicketRenewal {
  private readonly deps: TicketRenewalDependencies;
  private readonly channels = new Set<NodeChannel>();
  private key: Uint8Array | undefined;
  private timer: Timer | undefined;

  constructor(deps: TicketRenewalDependencies) {
    this.deps = deps;
  }

  useKey(key: Uint8Array): void {
    const { runtime, spreadMs } = this.deps;
    const isRotation = this.key !== undefined && Buffer.compare(key, this.key) !== 0;
    this.key = key;
    runtime.endpoint.setTicketKey(key);
    runtime.bulkEndpoint?.setTicketKey(key);
    if (isRotation) this.renewAfter(spreadMs * runtime.random.float());
  }

  /** Renews the tickets `delayMs` after the other directors should have the current key. */
  renewAfter(delayMs: number): void {
    const renew = (): void => {
      this.timer = undefined;
      for (const address of this.deps.directors()) void this.fetchTicket(address);
    };
    this.timer ??= this.deps.runtime.clock.setTimer(APPLY_MS + delayMs, renew, { unref: true });
  }

  close(): void {
    this.timer?.cancel();
    for (const channel of this.channels) void channel.close();
  }

  /** The ticket precedes the first reply. A failure costs only a full handshake later. */
  private async fetchTicket(address: SocketAddress): Promise<void> {
    const channel = this.deps.open({ address, role: 'director', id: undefined });
    this.channels.add(channel);
    await channel.unary(PING, {}, { priority: 'control', timeoutMs: TIMEOUT_MS }).catch(() => undefined);
    this.channels.delete(channel);
    await channel.close();
  }
}

export interface TicketRenewalDependencies {
  readonly runtime: NodeRuntime;
  readonly open: OpenChannel;
  /** The directors to which the node keeps a connection. */
  readonly directors: () => readonly SocketAddress[];
  /** The handshakes of all nodes are spread over this time. */
  readonly spreadMs: number;
}

const PING = methodRef(NodeService, 'ping');
/** Time for all directors to apply a rotation. */
const APPLY_MS = 1_000;
const TIMEOUT_MS = 10_000;
