import {
  type Clock,
  type Logger,
  type NodeRole,
  type Random,
  type SocketAddress,
  silentLogger,
  type Timer,
} from '../../../src/base/index.js';
import { gossipNodeOptions, parseOptions } from '../../../src/config/index.js';
import type { GossipNodeOptions } from '../../../src/gossip/gossip-node.js';
import { GossipNode, Keyring } from '../../../src/gossip/index.js';
import { RpcChannel, RpcServer } from '../../../src/node/standalone.js';
import { ChannelPool, type Implementation } from '../../../src/rpc/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import type { DatagramReceiver } from '../../../src/transport/endpoint.js';
import type { Endpoint } from '../../../src/transport/index.js';

export interface GossipHostOptions extends Partial<GossipNodeOptions> {
  readonly endpoint: Endpoint;
  readonly clock: Clock;
  readonly random: Random;
  readonly serverLogger?: Logger;
}

export const KEY = new Uint8Array(32).fill(7);
export const CLUSTER = 'test-cluster';

/** A gossip node with its RPC server, on any transport. It can be paused like a process under SIGSTOP. */
export class GossipHost {
  readonly node: GossipNode;
  readonly endpoint: Endpoint;
  readonly server: RpcServer;
  /** Every raw datagram received from the network. */
  readonly received: { readonly bytes: Uint8Array; readonly from: SocketAddress }[] = [];
  private readonly heldBack: (() => void)[] = [];
  private isPaused = false;
  private receiver: DatagramReceiver | undefined;

  constructor(role: NodeRole, id: string, options: GossipHostOptions) {
    const { endpoint, clock, random } = options;
    const identity = testIdentity(role, id);
    this.endpoint = endpoint;
    this.node = new GossipNode({
      ...{ id: identity.id, role, address: endpoint.address, random },
      keyring: new Keyring(CLUSTER, [KEY]),
      channels: new ChannelPool(
        (target) => new RpcChannel({ endpoint, target, identity, clock, random, logger: silentLogger }),
        clock,
      ),
      logger: silentLogger,
      ...gossipNodeOptions(parseOptions().gossip),
      ...options,
      clock: this.pausable(clock),
      endpoint: { datagrams: (receive, limits) => endpoint.datagrams(this.taking(receive), limits) },
    });
    const services = [this.gated(this.node.service)];
    const logger = options.serverLogger ?? silentLogger;
    this.server = new RpcServer({ identity, services, clock, random, logger });
    endpoint.listen((connection) => this.server.accept(connection));
  }

  get id() {
    return this.node.id;
  }

  get address(): SocketAddress {
    return this.endpoint.address;
  }

  states(): Record<string, string> {
    return Object.fromEntries(this.node.members().map(({ id, state }) => [id, state]));
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    for (const run of this.heldBack.splice(0)) run();
  }

  /** Delivers bytes to the node's port from an arbitrary source. */
  inject(bytes: Uint8Array, from: SocketAddress): void {
    this.receiver?.(bytes, from);
  }

  /** Stops without notifying any peer. */
  async kill(): Promise<void> {
    this.node.close();
    this.server.close();
    await this.endpoint.close();
  }

  private whenRunning(run: () => void): void {
    if (this.isPaused) this.heldBack.push(run);
    else run();
  }

  private taking(receive: DatagramReceiver): DatagramReceiver {
    this.receiver = receive;
    return (bytes, from) => {
      this.received.push({ bytes: Uint8Array.from(bytes), from });
      this.whenRunning(() => receive(bytes, from));
    };
  }

  private pausable(clock: Clock): Clock {
    return {
      nowMs: () => clock.nowMs(),
      wallMs: () => clock.wallMs(),
      setTimer: (delayMs, fire, options): Timer => clock.setTimer(delayMs, () => this.whenRunning(fire), options),
    };
  }

  private gated({ service, handlers }: Implementation): Implementation {
    const gated = Object.entries(handlers).map(([name, handle]) => [
      name,
      async (input: unknown, context: Parameters<typeof handle>[1]) => {
        await new Promise<void>((resolve) => this.whenRunning(resolve));
        return handle(input, context);
      },
    ]);
    return { service, handlers: Object.fromEntries(gated) };
  }
}
