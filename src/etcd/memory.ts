import type { Socket } from 'node:net';
import { Quota } from '../base/index.js';

/**
 * Limits the memory that clients occupy on a director, with incomplete requests and unread replies. A user gets half of the request
 * memory that the others leave. It may fill the reply memory, which one large range needs, but not the reserve beyond that.
 */
export class ClientMemory {
  private readonly unread: UnreadReplies;
  private readonly received: Quota;
  private readonly streams: Quota;
  private readonly prepared = new Quota(Number.POSITIVE_INFINITY);
  private readonly waitingBytesMax: number;

  /** @param bytesMax the budget for these clients: half of it for requests, and half for replies */
  constructor(unread: UnreadReplies, bytesMax = Number.POSITIVE_INFINITY) {
    this.unread = unread;
    this.received = new Quota(Math.min(RECEIVED_BYTES_MAX, bytesMax / 2));
    this.streams = new Quota(Math.min(STREAMS_MAX, Math.max(STREAMS_MIN, bytesMax / STREAM_BYTES)));
    this.waitingBytesMax = Math.min(WAITING_BYTES_MAX, bytesMax / 2);
  }

  /** By how many bytes replies exceed their limit. Negative while below the limit. */
  get excessBytes(): number {
    return this.unread.bytes() + this.prepared.total - this.waitingBytesMax;
  }

  of(user: string): UserMemory {
    return {
      take: (bytes) => this.received.take(user, bytes),
      give: (bytes) => this.received.give(user, bytes),
      openStream: () => this.streams.take(user),
      closeStream: () => this.streams.give(user),
      prepare: (bytes) => void (bytes > 0 ? this.prepared.take(user, bytes) : this.prepared.give(user, -bytes)),
      isFull: () => this.excessBytes > 0 && !this.mayUseReserve(user),
    };
  }

  private mayUseReserve(user: string): boolean {
    const held = new Map(this.prepared.entries());
    for (const [name, bytes] of this.unread.byUser()) held.set(name, (held.get(name) ?? 0) + bytes);
    let freeBytes = this.waitingBytesMax * (1 + RESERVE_SHARE);
    // A user's last reply can exceed the limit by any amount, which must not cost the others their reserve.
    for (const bytes of held.values()) freeBytes -= Math.min(bytes, this.waitingBytesMax);
    return (held.get(user) ?? 0) < freeBytes;
  }
}

/** The replies that clients have not read. */
export interface UnreadReplies {
  bytes(): number;
  /** One entry per connection. */
  byUser(): Iterable<readonly [user: string, bytes: number]>;
}

/** One user's part of {@link ClientMemory}. */
export interface UserMemory {
  /** Reserves memory for received bytes. Returns false if they do not fit. */
  take(bytes: number): boolean;
  /** Releases memory that {@link take} has reserved. */
  give(bytes: number): void;
  /** Counts an HTTP/2 stream, which takes memory even while it is idle. Returns false if the user has its share. */
  openStream(): boolean;
  readonly closeStream: () => void;
  /** Counts bytes of a large reply that is not complete yet. A negative number releases them. */
  prepare(bytes: number): void;
  /** Whether sending should pause until clients have read their pending replies. */
  isFull(): boolean;
}

/** A client with unsent replies. */
export interface WaitingClient {
  readonly socket: Pick<Socket, 'bytesWritten' | 'writableLength' | 'destroy'>;
  readonly waitingBytes: number;
}

/**
 * Disconnects clients that do not read their replies while the reply budget is exhausted. Otherwise a hundred stalled clients
 * could block large replies to everyone else indefinitely.
 */
export class StalledClients {
  /** How many bytes each client had read at the last check. */
  private taken = new Map<WaitingClient['socket'], number>();

  /**
   * Call it periodically. Among the clients that have read nothing since the last call, it disconnects those with the largest
   * backlog until `excessBytes` are free.
   */
  check(clients: Iterable<WaitingClient>, excessBytes: number): void {
    const before = this.taken;
    this.taken = new Map();
    const stalled: WaitingClient[] = [];
    for (const client of clients) {
      const { socket, waitingBytes } = client;
      if (waitingBytes === 0) continue;
      const takenBytes = socket.bytesWritten - socket.writableLength;
      this.taken.set(socket, takenBytes);
      if (before.get(socket) === takenBytes) stalled.push(client);
    }
    stalled.sort((a, b) => b.waitingBytes - a.waitingBytes);
    let leftBytes = excessBytes;
    for (const { socket, waitingBytes } of stalled) {
      if (leftBytes <= 0) return;
      leftBytes -= waitingBytes;
      socket.destroy();
    }
  }
}

/** One stream is allowed for this much of the budget, within the two limits. */
const STREAM_BYTES = 4 * 1024;
const STREAMS_MIN = 16_384;
const STREAMS_MAX = 200_000;
const RECEIVED_BYTES_MAX = 128 * 1024 * 1024;
const WAITING_BYTES_MAX = 256 * 1024 * 1024;
/** In addition to the reply memory, for users that hold little while it is full. */
const RESERVE_SHARE = 1 / 8;
