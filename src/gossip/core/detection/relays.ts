import { type Deadline, DeadlineHeap, type NodeId, type SocketAddress } from '../../../base/index.js';
import { GOSSIP_BOUNDS } from '../bounds.js';
import type { GossipContext } from '../context.js';
import type { PingRequest } from '../messages.js';

/**
 * Probes that this node relays for others (SWIM, section 3.1). It pings the target and forwards the ack. When none has
 * come after 80 % of the probe timeout, it sends a nack, which shows the requester that this node is healthy
 * (Lifeguard, section IV-A). An ack that comes later is still forwarded.
 */
export class Relays {
  private readonly context: GossipContext;
  private readonly bySeq = new Map<number, Relay>();
  private readonly deadlines = new DeadlineHeap<Relay>();

  constructor(context: GossipContext) {
    this.context = context;
  }

  nextMs(): number {
    return this.deadlines.nextMs();
  }

  onPingRequest(request: PingRequest, requester: NodeId, requesterAddress: SocketAddress): void {
    const { context } = this;
    if (this.bySeq.size >= GOSSIP_BOUNDS.relaysMax) {
      context.counters.relaysRefused += 1;
      return;
    }
    const seq = context.nextSeq();
    const relay: Relay = {
      seq,
      requester,
      requesterAddress,
      requesterSeq: request.seq,
      wantsNack: request.wantsNack,
      deadline: undefined,
    };
    this.bySeq.set(seq, relay);
    relay.deadline = this.deadlines.add(context.activeMs + context.options.probeTimeoutMs * NACK_SHARE, relay);
    context.counters.relayed += 1;
    context.outbox.send(
      request.address,
      request.target,
      [{ type: 'ping', seq, target: request.target }],
      context.table.liveCount,
    );
  }

  /** Ignores an ack that belongs to none of these probes. */
  onAck(seq: number): void {
    const relay = this.bySeq.get(seq);
    if (relay === undefined) return;
    this.end(relay);
    this.reply(relay, 'ack');
  }

  tick(): void {
    const { context } = this;
    while (this.deadlines.nextMs() <= context.activeMs) {
      const { value: relay } = this.deadlines.pop() as Deadline<Relay>;
      relay.deadline = undefined;
      if (!relay.wantsNack) {
        this.end(relay);
        continue;
      }
      relay.wantsNack = false;
      relay.deadline = this.deadlines.add(context.activeMs + context.options.probeIntervalMs, relay);
      context.counters.nacksSent += 1;
      this.reply(relay, 'nack');
    }
  }

  private reply({ requester, requesterAddress, requesterSeq }: Relay, type: 'ack' | 'nack'): void {
    const { outbox, table } = this.context;
    outbox.send(requesterAddress, requester, [{ type, seq: requesterSeq }], table.liveCount);
  }

  private end(relay: Relay): void {
    if (relay.deadline !== undefined) this.deadlines.remove(relay.deadline);
    this.bySeq.delete(relay.seq);
  }
}

interface Relay {
  readonly seq: number;
  readonly requester: NodeId;
  readonly requesterAddress: SocketAddress;
  readonly requesterSeq: number;
  /** Whether a nack is still to be sent. */
  wantsNack: boolean;
  deadline: Deadline<Relay> | undefined;
}

/** Share of the probe timeout after which the nack is sent. */
const NACK_SHARE = 0.8;
