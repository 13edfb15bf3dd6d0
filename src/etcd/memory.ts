import type { Socket } from 'node:net';

/**
 * Limits what all clients together can make a director keep: the beginnings of requests whose rest does not come, and replies
 * that nobody takes.
 */
export class ClientMemory {
  private readonly waitingBytes: () => number;
  private readonly receivedBytesMax: number;
  private readonly waitingBytesMax: number;
  private receivedBytes = 0;
  private preparedBytes = 0;

  /**
   * @param waitingBytes returns the bytes of all replies that clients have not taken
   * @param bytesMax what the node may keep for these clients: half of it for requests, and half for replies
   */
  constructor(waitingBytes: () => number, bytesMax = Number.POSITIVE_INFINITY) {
    this.waitingBytes = waitingBytes;
    this.receivedBytesMax = Math.min(RECEIVED_BYTES_MAX, bytesMax / 2);
    this.waitingBytesMax = Math.min(WAITING_BYTES_MAX, bytesMax / 2);
  }

  /** Whether no more should be sent until clients have taken what waits. */
  get isFull(): boolean {
    return this.excessBytes > 0;
  }

  /** By how many bytes the limit is exceeded. It is negative while there is room. */
  get excessBytes(): number {
    return this.waitingBytes() + this.preparedBytes - this.waitingBytesMax;
  }

  /** Counts bytes of a long reply that is not complete yet. A negative number ends that. */
  prepare(bytes: number): void {
    this.preparedBytes += bytes;
  }

  /** Counts received bytes that are kept. Returns false when there is no room for them. */
  take(bytes: number): boolean {
    if (this.receivedBytes + bytes > this.receivedBytesMax) return false;
    this.receivedBytes += bytes;
    return true;
  }

  /** Counts bytes that are kept no longer. */
  give(bytes: number): void {
    this.receivedBytes -= bytes;
  }
}

/** A client for which replies wait. */
export interface WaitingClient {
  readonly socket: Pick<Socket, 'bytesWritten' | 'writableLength' | 'destroy'>;
  readonly waitingBytes: number;
}

/**
 * Closes connections of clients that take none of their replies while there is no room for those of others. Without that, a
 * hundred silent clients could keep everybody else from long replies for ever.
 */
export class StalledClients {
  /** How many bytes each client had taken at the last look. */
  private taken = new Map<WaitingClient['socket'], number>();

  /**
   * Call it at regular intervals. Of the clients that have taken nothing since the last call, those that hold most lose their
   * connection, until `excessBytes` are free.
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
