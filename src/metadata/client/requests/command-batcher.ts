import {
  BYTE_LIST_HEAD_BYTES,
  ByteWriter,
  byteListCount,
  LIMITS,
  LIST_LENGTH_BYTES,
  listItemEnd,
  RpcError,
} from '../../../base/index.js';
import { LANE_PAYLOAD_MAX } from '../../../rpc/index.js';
import { queueMicrotask } from '../../../system/index.js';
import type { AttemptSettle, SharedPut } from '../../backend.js';
import { COMMAND_RETRIES } from './command-reply.js';

/**
 * Batches the puts of one event-loop iteration into one call, because a call costs the client and the leader several
 * times as much as an additional put in a batch. This adds no delay: the call is sent in a microtask, right after the
 * code that issued the puts.
 */
export class CommandBatcher {
  private readonly owner: BatcherOwner;
  private puts: SharedPut[] = [];
  /** The encoded requests (`encodeByteList`). The leading count is filled in when the batch is sent. */
  private readonly list = new ByteWriter(LIMITS.laneFrameBytesMax);
  /** The shortest and the longest timeout of the batched puts. */
  private shortestMs = 0;
  private longestMs = 0;

  constructor(owner: BatcherOwner) {
    this.owner = owner;
  }

  /** @throws RpcError `KV_INVALID` when the put cannot be encoded; then nothing was added */
  add(put: SharedPut, timeoutMs: number): void {
    if (!this.fits(put, timeoutMs)) this.send();
    this.write(put);
    if (this.puts.push(put) === 1) {
      this.shortestMs = timeoutMs;
      this.longestMs = timeoutMs;
      queueMicrotask(this.send);
    } else if (timeoutMs < this.shortestMs) this.shortestMs = timeoutMs;
    else if (timeoutMs > this.longestMs) this.longestMs = timeoutMs;
  }

  private fits({ bytesMax, signal }: SharedPut, timeoutMs: number): boolean {
    const { puts, list } = this;
    if (puts.length === 0) return true;
    if (signal !== puts[0]?.signal) return false;
    if (puts.length === COMMANDS_MAX || list.length + LIST_LENGTH_BYTES + bytesMax > BYTES_MAX) return false;
    // A director keeps all puts until the call ends, and should not execute one long after its timeout.
    return Math.max(timeoutMs, this.longestMs) <= TIMEOUT_RATIO_MAX * Math.min(timeoutMs, this.shortestMs);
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
      // If the call ended while a put has time left for a retry, that put would fall behind later ones.
      const isUneven = longestMs - shortestMs >= COMMAND_RETRIES.backoff.baseMs / 2;
      if (isUneven) for (const put of puts) put.watchDeadline();
      this.owner.sendList(requests, isUneven ? longestMs : shortestMs, new ListSettle(puts, requests));
      return;
    }
    const request = requests.subarray(BYTE_LIST_HEAD_BYTES + LIST_LENGTH_BYTES);
    first.keep(request);
    this.owner.sendOne(request, shortestMs, first);
  };
}

/** Sends a batch of puts: a single put as a request, several as a list of requests that gets a list of replies. */
interface BatcherOwner {
  sendOne(request: Uint8Array, timeoutMs: number, settle: AttemptSettle): void;
  sendList(requests: Uint8Array, timeoutMs: number, settle: AttemptSettle): void;
}

class ListSettle implements AttemptSettle {
  readonly signal: AttemptSettle['signal'];
  private readonly puts: readonly SharedPut[];
  private readonly requests: Uint8Array;

  constructor(puts: readonly SharedPut[], requests: Uint8Array) {
    this.signal = puts[0]?.signal;
    this.puts = puts;
    this.requests = requests;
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
    const { puts, requests } = this;
    let at = BYTE_LIST_HEAD_BYTES;
    for (const put of puts) {
      const end = listItemEnd(requests, at);
      put.keep(requests.subarray(at + LIST_LENGTH_BYTES, end));
      put.reject(error);
      at = end;
    }
  }
}

/** A larger batch would be sent as a transfer on a dedicated stream. Encoding it as a message adds up to 5 bytes. */
const BYTES_MAX = LANE_PAYLOAD_MAX - 5;
const COMMANDS_MAX = 256;
const TIMEOUT_RATIO_MAX = 2;
