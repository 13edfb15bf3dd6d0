import {
  BYTE_LIST_HEAD_BYTES,
  ByteWriter,
  byteListCount,
  LIMITS,
  LIST_LENGTH_BYTES,
  listItemEnd,
  RpcError,
} from '../../../base/index.js';
import type { WritePriority } from '../../../raft/index.js';
import { LANE_PAYLOAD_MAX } from '../../../rpc/index.js';
import { queueMicrotask } from '../../../system/index.js';
import type { AttemptSettle, MetadataBackend } from '../../backend.js';
import { COMMAND_RETRIES } from './command-reply.js';

/** A put that may be batched with others; see `countPuts`. */
export interface SharedPut extends AttemptSettle {
  /** Upper bound for the length of the encoded request. */
  readonly sizeBytes: number;
  readonly timeoutMs: number;
  /** The puts of a batch share their session, so that its expiry rejects them all. */
  readonly sessionId: number;
  /** Appends the encoded request to `to`. @throws RpcError `KV_INVALID` */
  write(to: ByteWriter): void;
  /** Called before the put is sent in a call that may outlast it. It must then time out by itself. */
  watchDeadline(): void;
  /** Like `resolve`, for the reply in bytes `from` to `to` of `replies`. */
  resolveFrom(replies: Uint8Array, from: number, to: number): void;
  /** @param isOfBatch the call had other puts too */
  reject(error: RpcError, isOfBatch?: boolean): void;
}

/**
 * Batches the puts of one event-loop iteration into one call, because a call costs the client and the leader several
 * times as much as an additional put in a batch. This adds no delay: the call is sent in a microtask, right after the
 * code that issued the puts.
 */
export class CommandBatcher {
  private readonly backend: Pick<MetadataBackend, 'execute' | 'executeAll'>;
  private readonly priority: WritePriority;
  private puts: SharedPut[] = [];
  /** The encoded requests (`encodeByteList`). The leading count is filled in when the batch is sent. */
  private readonly list = new ByteWriter(LIMITS.laneFrameBytesMax);
  /** The bounds of the whole timeouts of the batched puts, and of the time that they have left. */
  private timeoutMinMs = 0;
  private timeoutMaxMs = 0;
  private shortestMs = 0;
  private longestMs = 0;
  private sessionId = 0;

  constructor(backend: CommandBatcher['backend'], priority: WritePriority) {
    this.backend = backend;
    this.priority = priority;
  }

  /** Identifies the batch that has not been sent yet. */
  get batch(): object {
    return this.puts;
  }

  /**
   * @param leftMs what remains of the put's timeout
   * @throws RpcError `KV_INVALID` when the put cannot be encoded; then nothing was added
   */
  add(put: SharedPut, leftMs: number): void {
    if (!this.fits(put)) this.send();
    this.write(put);
    if (this.puts.push(put) === 1) {
      this.sessionId = put.sessionId;
      this.shortestMs = leftMs;
      this.longestMs = leftMs;
      this.timeoutMinMs = put.timeoutMs;
      this.timeoutMaxMs = put.timeoutMs;
      queueMicrotask(this.send);
      return;
    }
    this.shortestMs = Math.min(this.shortestMs, leftMs);
    this.longestMs = Math.max(this.longestMs, leftMs);
    this.timeoutMinMs = Math.min(this.timeoutMinMs, put.timeoutMs);
    this.timeoutMaxMs = Math.max(this.timeoutMaxMs, put.timeoutMs);
  }

  fits({ sizeBytes, signal, sessionId, timeoutMs }: SharedPut): boolean {
    const { puts, list } = this;
    if (puts.length === 0) return true;
    if (signal !== puts[0]?.signal || sessionId !== this.sessionId) return false;
    if (puts.length === COMMANDS_MAX || list.length + LIST_LENGTH_BYTES + sizeBytes > BYTES_MAX) return false;
    // A director keeps all puts until the call ends, and should not execute one long after its timeout.
    return Math.max(timeoutMs, this.timeoutMaxMs) <= TIMEOUT_RATIO_MAX * Math.min(timeoutMs, this.timeoutMinMs);
  }

  /** Rejects the puts that have not been sent yet. */
  withdraw(error: RpcError): void {
    const { puts } = this;
    this.puts = [];
    for (const put of puts) put.reject(error);
  }

  private write(put: SharedPut): void {
    const { list } = this;
    if (this.puts.length === 0) {
      list.clear();
      list.uint32LE(0);
    }
    const start = list.length;
    try {
      list.uint32LE(0);
      put.write(list);
      list.setUint32LE(start, list.length - start - LIST_LENGTH_BYTES);
    } catch (error) {
      list.truncate(start);
      throw error;
    }
  }

  /** Sends the current batch. */
  readonly send = (): void => {
    const { puts, shortestMs, longestMs, list } = this;
    const [first] = puts;
    if (first === undefined) return;
    this.puts = [];
    list.setUint32LE(0, puts.length);
    const requests = list.copyOut();
    if (puts.length > 1) {
      // If the call ended while a put has time left for a retry, that put would be sent again needlessly.
      const isUneven = longestMs - shortestMs >= COMMAND_RETRIES.backoff.baseMs / 2;
      if (isUneven) for (const put of puts) put.watchDeadline();
      this.backend.executeAll(requests, isUneven ? longestMs : shortestMs, new ListSettle(puts), this.priority);
      return;
    }
    const request = requests.subarray(BYTE_LIST_HEAD_BYTES + LIST_LENGTH_BYTES);
    this.backend.execute(request, shortestMs, first, this.priority);
  };
}

class ListSettle implements AttemptSettle {
  readonly signal: AttemptSettle['signal'];
  private readonly puts: readonly SharedPut[];

  constructor(puts: readonly SharedPut[]) {
    this.signal = puts[0]?.signal;
    this.puts = puts;
  }

  resolve(replies: Uint8Array): void {
    const { puts } = this;
    if (byteListCount(replies) !== puts.length) {
      this.reject(
        RpcError.of('PEER_VIOLATION', 'a director’s reply is not a list with one result per command', {
          maybeExecuted: true,
        }),
      );
      return;
    }
    let at = BYTE_LIST_HEAD_BYTES;
    for (const put of puts) {
      const end = listItemEnd(replies, at);
      put.resolveFrom(replies, at + LIST_LENGTH_BYTES, end);
      at = end;
    }
  }

  reject(error: RpcError): void {
    for (const put of this.puts) put.reject(error, true);
  }
}

/** A larger batch would be sent as a transfer on a dedicated stream. Encoding it as a message adds up to 5 bytes. */
const BYTES_MAX = LANE_PAYLOAD_MAX - 5;
const COMMANDS_MAX = 256;
const TIMEOUT_RATIO_MAX = 2;
