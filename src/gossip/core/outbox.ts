import type { NodeId, SocketAddress } from '../../base/index.js';
import { GOSSIP_BOUNDS } from './bounds.js';
import { type BroadcastQueue, retransmitLimit } from './broadcast-queue.js';
import { datagramHeaderSize, messageSize } from './codec/datagram-codec.js';
import type { FallbackProbe, GossipEffects, GossipEvent, OutgoingDatagram, PushPullExchange } from './effects.js';
import type { GossipMessage, MemberUpdate } from './messages.js';
import type { GossipOptions } from './options.js';
import { SEAL_OVERHEAD_BYTES } from './sealing/datagram-sealer.js';

/** Collects the effects of a core until `drain`, and piggybacks queued updates on each datagram. */
export class GossipOutbox {
  readonly counters = { datagrams: 0, bytes: 0, exchanges: 0, fallbacks: 0 };
  private readonly options: GossipOptions;
  private readonly broadcasts: BroadcastQueue;
  private readonly headerBytes: number;
  private effects = newEffects();

  constructor(options: GossipOptions, queue: BroadcastQueue, self: NodeId) {
    this.options = options;
    this.broadcasts = queue;
    this.headerBytes = SEAL_OVERHEAD_BYTES + datagramHeaderSize(self);
  }

  /** Adds a datagram that starts with `head`, followed by as many updates as fit. */
  send(to: SocketAddress, receiver: NodeId, head: readonly GossipMessage[], liveCount: number): void {
    const messages: GossipMessage[] = [];
    const sizeBytes = this.fill(messages, head, liveCount, this.options.datagramBytesMax);
    if (messages.length === 0) return;
    this.effects.datagrams.push({ to, receiver, messages, sizeBytes });
    this.counters.datagrams += 1;
    this.counters.bytes += sizeBytes;
  }

  /** The messages of a probe over a lane, or of its answer: `head`, filled up with updates to `laneProbeBytesMax`. */
  laneMessages(head: readonly GossipMessage[], liveCount: number): GossipMessage[] {
    const messages: GossipMessage[] = [];
    this.fill(messages, head, liveCount, GOSSIP_BOUNDS.laneProbeBytesMax);
    return messages;
  }

  fallback(fallback: FallbackProbe): void {
    this.effects.fallbacks.push(fallback);
    this.counters.fallbacks += 1;
  }

  exchange(exchange: PushPullExchange): void {
    this.effects.exchanges.push(exchange);
    this.counters.exchanges += 1;
  }

  event(event: GossipEvent): void {
    this.effects.events.push(event);
  }

  leaveDone(): void {
    this.effects.leaveDone = true;
  }

  drain(): GossipEffects {
    const { effects } = this;
    const { datagrams, exchanges, fallbacks, events } = effects;
    const isEmpty = datagrams.length + exchanges.length + fallbacks.length + events.length === 0;
    if (isEmpty && !effects.leaveDone) return NO_EFFECTS;
    this.effects = newEffects();
    return effects;
  }

  /** Adds `head` and as many updates as fit to `messages`. Returns the size after encoding and encryption. */
  private fill(messages: GossipMessage[], head: readonly GossipMessage[], liveCount: number, bytesMax: number): number {
    let sizeBytes = this.headerBytes;
    for (const message of head) {
      sizeBytes += messageSize(message);
      messages.push(message);
    }
    if (this.broadcasts.size === 0) return sizeBytes;
    const limit = retransmitLimit(this.options.retransmitMult, liveCount);
    return sizeBytes + this.broadcasts.collect(bytesMax - sizeBytes, limit, messages as MemberUpdate[]);
  }
}

interface CollectedEffects {
  datagrams: OutgoingDatagram[];
  exchanges: PushPullExchange[];
  fallbacks: FallbackProbe[];
  events: GossipEvent[];
  leaveDone: boolean;
}

function newEffects(): CollectedEffects {
  return { datagrams: [], exchanges: [], fallbacks: [], events: [], leaveDone: false };
}

const NO_EFFECTS: GossipEffects = Object.freeze(newEffects());
