import type { Socket } from 'node:net';

/** Limits the memory that all clients together can occupy on a director, with incomplete requests and unread replies. */
export class ClientMemory {
  private readonly waitingBytes: () => number;
  private readonly receivedBytesMax: number;
  private readonly waitingBytesMax: number;
  private receivedBytes = 0;
  private preparedBytes = 0;

  /**
   * @param waitingBytes returns the bytes of all replies that clients have not read
   * @param bytesMax the budget for these clients: half of it for requests, and half for replies
   */
  constructor(waitingBytes: () => number, bytesMax = Number.POSITIVE_INFINITY) {
    this.waitingBytes = waitingBytes;
    this.receivedBytesMax = Math.min(RECEIVED_BYTES_MAX, bytesMax / 2);
    this.waitingBytesMax = Math.min(WAITING_BYTES_MAX, bytesMax / 2);
  }

  /** Whether sending should pause until clients have read their pending replies. */
  get isFull(): boolean {
    return this.excessBytes > 0;
  }

  /** By how many bytes the limit is exceeded. Negative while below the limit. */
  get excessBytes(): number {
    return this.waitingBytes() + this.preparedBytes - this.waitingBytesMax;
  }

  /** Counts bytes of a large reply that is not complete yet. A negative number releases them. */
  prepare(bytes: number): void {
    this.preparedBytes += bytes;
  }

  /** Reserves memory for received bytes. Returns false if they do not fit. */
  take(bytes: number): boolean {
    if (this.receivedBytes + bytes > this.receivedBytesMax) return false;
    this.receivedBytes += bytes;
    return true;
  }

  /** Releases memory that {@link take} has reserved. */
  give(bytes: number): void {
    this.receivedBytes -= bytes;
  }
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
  look(clients: Iterable<WaitingClient>, excessBytes: number): void {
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

const RECEIVED_BYTES_MAX = 128 * 1024 * 1024;
const WAITING_BYTES_MAX = 256 * 1024 * 1024;
