import { BlockPool } from '../../base/index.js';
import { copyOf, type ThreadEvent, type ThreadTurn } from './messages.js';

/**
 * Collects what the thread has to tell the main thread. Received bytes of all streams are put into one block, which changes its
 * owner with the message and comes back when the handlers have read it. So a transfer allocates no memory.
 */
export class Outbox {
  /** How many received bytes wait. */
  receivedBytes = 0;
  /** Whether anything waits besides bytes from the middle of a stream. */
  isUrgent = false;
  /** Whether anything waits besides news about bytes. */
  hasNews = false;
  private events: ThreadEvent[] = [];
  private spent: ArrayBuffer[] = [];
  private block: Buffer | undefined;
  private readonly pool = new BlockPool(BLOCK_BYTES, SPARE_BLOCKS);

  get isEmpty(): boolean {
    return this.events.length === 0 && this.spent.length === 0;
  }

  add(event: ThreadEvent): void {
    this.events.push(event);
    this.isUrgent = true;
    this.hasNews ||= event.type !== 'written';
  }

  hasRoom(bytes: number): boolean {
    return this.receivedBytes + bytes <= BLOCK_BYTES;
  }

  /** Copies received bytes, for which there must be room. Those that follow each other on a stream become one event. */
  addData(connection: number, stream: number, data: Buffer, fin: boolean): void {
    this.block ??= this.pool.acquire();
    const start = this.receivedBytes;
    const end = start + data.length;
    this.block.set(data, start);
    this.receivedBytes = end;
    this.isUrgent ||= fin;
    const last = this.events.at(-1);
    const isSequel = last?.type === 'data' && last.connection === connection && last.stream === stream;
    if (isSequel && end - last.start <= PIECE_BYTES_MAX) {
      last.end = end;
      last.fin = fin;
    } else this.events.push({ type: 'data', connection, stream, start, end, fin });
  }

  /** Returns a block of the main thread, whose bytes were sent. */
  addSpent(block: ArrayBuffer): void {
    this.spent.push(block);
  }

  /** A block of received bytes has come back. */
  reuse(block: ArrayBuffer): void {
    this.pool.release(Buffer.from(block));
  }

  /** Returns everything that waits. The outbox does not use its blocks any more, so they can be transferred. */
  take(): Pick<ThreadTurn, 'events' | 'received' | 'spent'> {
    const { events, spent } = this;
    const received = this.takeReceived();
    this.events = [];
    this.spent = [];
    this.receivedBytes = 0;
    this.isUrgent = false;
    this.hasNews = false;
    return { events, received, spent };
  }

  private takeReceived(): ArrayBuffer | undefined {
    const { block, receivedBytes } = this;
    if (block === undefined || receivedBytes === 0) return undefined;
    // Otherwise a few bytes would occupy a whole block for as long as the main thread is busy.
    if (receivedBytes < BLOCK_BYTES / 4) return copyOf(block.subarray(0, receivedBytes));
    this.block = undefined;
    return block.buffer as ArrayBuffer;
  }
}

/** The size of the blocks for received bytes. */
export const BLOCK_BYTES = 512 * 1024;
const SPARE_BLOCKS = 4;
/** A handler gets no more at once than from a stream in its own thread. */
const PIECE_BYTES_MAX = 64 * 1024;
