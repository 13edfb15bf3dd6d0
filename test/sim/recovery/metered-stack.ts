import { CLOSE_CODES } from '../../../src/base/index.js';
import { handshakeQueue } from '../../../src/transport/handshake-queue.js';
import type { Connection, TrafficClass } from '../../../src/transport/index.js';
import type { MemoryConnection } from '../../../src/transport/memory/connection.js';
import type { Frame } from '../../../src/transport/memory/frame.js';
import type { ProtocolStack } from '../../../src/transport/memory/stack.js';
import type { MeteredProcess } from './metered-process.js';
import { COLD_AFTER_MS, PRICES, type Prices, type Protocol } from './prices.js';

/**
 * Charges a process for the handshakes and packets of one protocol.
 *
 * Inbound handshakes start through the real `HandshakeQueue`. The later steps of all handshakes share another queue,
 * which advances once per event-loop iteration, like that of unauthenticated peers in `DatagramInbox`.
 */
export class MeteredStack implements ProtocolStack {
  readonly protocol: Protocol;
  private readonly process: MeteredProcess;
  private readonly prices: Prices;
  private readonly onDial: (connection: Connection) => void;
  private readonly steps: HandshakeStep[] = [];
  private readonly knownClients = new WeakSet<Connection>();
  /** The packets of a connection that wait behind a step of its handshake. */
  private readonly held = new Map<Connection, (() => void)[]>();
  private readonly links = new WeakMap<Connection, Set<TrafficClass>>();
  private lastPacketMs = Number.NEGATIVE_INFINITY;

  constructor(protocol: Protocol, process: MeteredProcess, onDial: (connection: Connection) => void) {
    this.protocol = protocol;
    this.process = process;
    this.prices = PRICES[protocol];
    this.onDial = onDial;
  }

  dial(connection: Connection, start: () => void): void {
    this.onDial(connection);
    this.process.defer(start, this.prices.dialMs);
  }

  /** A server cannot tell that a client has abandoned its handshake, so it pays for the answer in any case. */
  receiveHello(client: MemoryConnection, read: () => void): void {
    if (this.knownClients.has(client)) {
      // The kernel acknowledges TCP segments, so only QUIC retransmits to a slow process.
      if (this.protocol === 'quic') this.receiveDatagram(() => undefined);
      return;
    }
    this.knownClients.add(client);
    this.process.receive(() => this.accept(client, read), this.prices.packetMs);
  }

  receivePacket(connection: Connection, frames: readonly Frame[], read: () => void): void {
    const stepMs = this.priceOfStep(connection, frames);
    const onRead = (): void => {
      const held = this.held.get(connection);
      if (held !== undefined) held.push(read);
      else if (stepMs === undefined || connection.state === 'closed') read();
      else this.holdUntilPaid(connection, stepMs, read);
    };
    this.process.receive(onRead, stepMs === undefined ? this.priceOfPacket() : 0);
  }

  receiveDatagram(read: () => void): void {
    this.process.receive(read, this.priceOfPacket());
  }

  onSent(): void {
    this.process.charge(this.priceOfPacket());
  }

  /** Over TCP, each traffic class has a link with its own handshake. Both sides pay, but the stream does not wait for it. */
  onStreamOpened(connection: MemoryConnection, trafficClass: TrafficClass): void {
    if (this.protocol !== 'tcp' || !connection.initiator) return;
    const links = this.links.get(connection) ?? new Set(['control']);
    if (links.has(trafficClass)) return;
    this.links.set(connection, links.add(trafficClass));
    const { dialMs, answerMs, resumed } = this.prices;
    this.process.charge(dialMs + resumed.clientMs);
    const server = connection.other?.endpoint.stack;
    if (server instanceof MeteredStack) server.queue({ cpuMs: answerMs + resumed.serverMs, run() {} });
  }

  /** Queues an inbound handshake, and drops it if it is still queued or half open at its timeout. */
  private accept(client: MemoryConnection, read: () => void): void {
    const { process, prices } = this;
    const { handshakeTimeoutMs } = client.endpoint.options;
    const queue = handshakeQueue(process.sliceClock);
    let sinceMs = process.nowMs();
    let isQueued = true;
    const start = (): void => {
      isQueued = false;
      if (this.protocol === 'quic') sinceMs = process.nowMs();
      process.compute(prices.answerMs - prices.packetMs, read);
    };
    const checkTimeout = (): void => {
      if (!isQueued && client.other?.state !== 'connecting') return;
      if (process.nowMs() - sinceMs <= queue.timeoutMs(handshakeTimeoutMs)) {
        process.setTimer(HOUSEKEEPING_MS, checkTimeout);
        return;
      }
      queue.delete(start);
      client.other?.close(CLOSE_CODES.NONE, 'the handshake has timed out');
    };
    process.setTimer(handshakeTimeoutMs, checkTimeout);
    queue.add(start, handshakeTimeoutMs);
  }

  private priceOfPacket(): number {
    const nowMs = this.process.nowMs();
    const isCold = nowMs - this.lastPacketMs >= COLD_AFTER_MS;
    this.lastPacketMs = nowMs;
    return this.prices.packetMs + (isCold ? this.prices.coldMs : 0);
  }

  /** `undefined` if the packet is not a step of the handshake. */
  private priceOfStep({ initiator, resumed }: Connection, [frame]: readonly Frame[]): number | undefined {
    if (frame?.type === 'serverHello') return this.handshakePrices(frame.resumed).clientMs;
    return frame?.type === 'finished' && !initiator ? this.handshakePrices(resumed).serverMs : undefined;
  }

  private handshakePrices(isResumed: boolean) {
    return isResumed ? this.prices.resumed : this.prices.full;
  }

  private holdUntilPaid(connection: Connection, cpuMs: number, read: () => void): void {
    const held = [read];
    this.held.set(connection, held);
    const run = (): void => {
      this.held.delete(connection);
      for (const readPacket of held) readPacket();
    };
    this.queue({ cpuMs, run });
  }

  private queue(step: HandshakeStep): void {
    this.steps.push(step);
    if (this.steps.length === 1) this.startStep();
  }

  private startStep(): void {
    const [step] = this.steps;
    if (step === undefined) return;
    this.process.defer(() => {
      step.run();
      this.steps.shift();
      this.startStep();
    }, step.cpuMs);
  }
}

interface HandshakeStep {
  readonly cpuMs: number;
  run(): void;
}

/** The interval at which the real transports check their timeouts. */
const HOUSEKEEPING_MS = 1_000;
