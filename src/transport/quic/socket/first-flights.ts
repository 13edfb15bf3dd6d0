import type { HandshakeQueue } from '../../handshake-queue.js';
import { OVERHEAD_BYTES, PEER_BYTES_MAX } from './inbox.js';

/** Keeps the datagrams of accepted connections until the {@link HandshakeQueue} starts their handshakes. */
export class FirstFlights<Connection> {
  private readonly queue: HandshakeQueue;
  private readonly timeoutMs: number;
  private readonly start: (connection: Connection, reads: readonly SocketRead[]) => void;
  private readonly flights = new Map<Connection, { readonly reads: SocketRead[]; readonly start: () => void }>();
  private bytes = 0;

  /** @param start must not throw */
  constructor(queue: HandshakeQueue, timeoutMs: number, start: FirstFlights<Connection>['start']) {
    this.queue = queue;
    this.timeoutMs = timeoutMs;
    this.start = start;
  }

  get isEmpty(): boolean {
    return this.flights.size === 0;
  }

  has(connection: Connection): boolean {
    return !this.isEmpty && this.flights.has(connection);
  }

  add(connection: Connection): void {
    const reads: SocketRead[] = [];
    const start = (): void => {
      this.delete(connection);
      this.start(connection, reads);
    };
    this.flights.set(connection, { reads, start });
    this.queue.add(start, this.timeoutMs);
  }

  /** Returns false if the datagrams are dropped. All waiting connections together have the memory of one peer. */
  keep(connection: Connection, read: SocketRead): boolean {
    const flight = this.flights.get(connection);
    if (flight === undefined || flight.reads.length >= READS_MAX) return false;
    if (this.bytes + bytesOf(read) > PEER_BYTES_MAX) return false;
    flight.reads.push(read);
    this.bytes += bytesOf(read);
    return true;
  }

  delete(connection: Connection): void {
    const flight = this.flights.get(connection);
    if (flight === undefined) return;
    this.flights.delete(connection);
    this.queue.delete(flight.start);
    for (const read of flight.reads) this.bytes -= bytesOf(read);
  }
}

/** One or more datagrams, each of `segmentBytes` but the last. */
export interface SocketRead {
  readonly datagrams: Buffer;
  readonly segmentBytes: number;
}

function bytesOf({ datagrams }: SocketRead): number {
  return datagrams.length + OVERHEAD_BYTES;
}

/** A flight is handled without yielding. This is more than an initial congestion window of 0-RTT data. */
const READS_MAX = 32;
