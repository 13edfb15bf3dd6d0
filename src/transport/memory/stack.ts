import type { Connection, TrafficClass } from '../connection.js';
import type { Frame } from './frame.js';

/**
 * The protocol stack of an endpoint. It decides when the work on a handshake or a packet is done, so that a simulation
 * can charge CPU time for it. It must keep the packets of a connection in order.
 */
export interface ProtocolStack {
  /** With `tcp`, a handshake ends with a greeting from the server, which takes another round trip. */
  readonly protocol: 'quic' | 'tcp' | undefined;
  /** Calls `start` when the client's first flight is ready to be sent. */
  dial(connection: Connection, start: () => void): void;
  /** A first flight has arrived. It may be a retransmission, and its client may have abandoned it. */
  receiveHello(client: Connection, read: () => void): void;
  receivePacket(connection: Connection, frames: readonly Frame[], read: () => void): void;
  /** A datagram that belongs to no connection has arrived. */
  receiveDatagram(read: () => void): void;
  /** A packet or a datagram was sent. */
  onSent(): void;
  onStreamOpened(connection: Connection, trafficClass: TrafficClass): void;
}

interface EventLoop {
  defer(run: () => void): void;
  whenRead(run: () => void): void;
}

/** The default stack, whose work takes no time. */
export function instantStack(loop: EventLoop): ProtocolStack {
  return {
    protocol: undefined,
    dial: (_connection, start) => loop.defer(start),
    receiveHello: (_client, read) => loop.whenRead(read),
    receivePacket: (_connection, _frames, read) => loop.whenRead(read),
    receiveDatagram: (read) => loop.whenRead(read),
    onSent() {},
    onStreamOpened() {},
  };
}
