import type { Prng } from '../../../src/base/index.js';
import type { RaftMessage } from '../../../src/raft/core/message.js';
import { traitsOf } from '../../../src/raft/core/message-traits.js';
import { messageBytes } from '../../../src/raft/network/encode-messages.js';
import { type LinkShape, LossyLink } from '../bottleneck/lossy-link.js';
import { payloadOf, SafetyViolation } from './sim-checks.js';
import type { SimEvents } from './sim-events.js';
import type { SimMember } from './sim-member.js';

/** What streams need from the network. */
export interface StreamFaults {
  readonly isCalm: boolean;
  isCut(from: SimMember['id'], to: SimMember['id']): boolean;
  delayMs(): number;
}

/** One direction of a connection between two processes. */
interface Connection {
  readonly targetLife: number | undefined;
  /** When the last message of each traffic class arrives. */
  readonly arrivalsMs: Record<string, number>;
  /** The last entry that was sent, by term. */
  readonly sent: Map<number, number>;
  isBroken: boolean;
}

/**
 * Carries messages as between directors: reliably and in order within a traffic class, while heartbeats overtake
 * entries. A partition or a crash breaks the connection, which loses all that is in flight, and its sender is notified.
 * Checks that no entry is sent twice on one connection in one term.
 */
export class SimStreams {
  private readonly faults: StreamFaults;
  private readonly events: SimEvents;
  private readonly random: Prng;
  private readonly shape: LinkShape;
  private readonly connections = new Map<string, Connection>();
  private readonly links = new Map<string, LossyLink>();

  constructor(faults: StreamFaults, events: SimEvents, random: Prng, shape: LinkShape) {
    this.faults = faults;
    this.events = events;
    this.random = random;
    this.shape = shape;
  }

  send(source: SimMember, target: SimMember | undefined, message: RaftMessage): void {
    const { events } = this;
    const { life } = source.process;
    const key = `${source.id}/${life}>${message.to}`;
    const targetLife = target?.process.life;
    const connection: Connection = this.connections.get(key) ?? {
      targetLife,
      arrivalsMs: {},
      sent: new Map(),
      isBroken: false,
    };
    this.connections.set(key, connection);
    if (connection.isBroken) return;
    checkOnce(connection, source, message);
    const { trafficClass } = traitsOf(message);
    const atMs = Math.max(connection.arrivalsMs[trafficClass] ?? 0, events.nowMs + this.delayMs(source, message));
    connection.arrivalsMs[trafficClass] = atMs + ORDER_MS;
    events.after(atMs - events.nowMs, () => {
      if (connection.isBroken) return;
      const isThere = target?.isLive === true && target.process.life === connection.targetLife;
      if (isThere && !this.faults.isCut(source.id, target.id)) {
        target.process.enter(target.process.life, () => target.receive(source.id, message));
        return;
      }
      connection.isBroken = true;
      source.process.enter(life, () => {
        this.connections.delete(key);
        source.core?.reportUnreachable(message.to, source.nowMs);
        source.pump();
      });
    });
  }

  /** Each traffic class has its own queue, because data waits in the sender while control messages pass. */
  private delayMs(source: SimMember, message: RaftMessage): number {
    if (this.faults.isCalm) return this.faults.delayMs();
    const name = `${traitsOf(message).trafficClass} ${source.id}>${this.shape.isShared ? 'all' : message.to}`;
    const link = this.links.get(name) ?? new LossyLink(this.shape, this.random.fork(name));
    this.links.set(name, link);
    return link.pass(this.events.nowMs, messageBytes(message));
  }
}

function checkOnce({ sent }: Connection, source: SimMember, message: RaftMessage): void {
  const { to, term } = message;
  for (const { index } of payloadOf(message)) {
    if (index <= (sent.get(term) ?? 0)) {
      throw new SafetyViolation(
        `member ${source.id} sends entry ${index} to ${to} twice on one connection in term ${term}`,
      );
    }
    sent.set(term, index);
  }
}

/** Keeps the messages of a stream apart, so that rounding cannot reorder them. */
const ORDER_MS = 1e-6;
