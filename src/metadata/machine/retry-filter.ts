import {
  BYTE_LIST_HEAD_BYTES,
  decodeByteList,
  encodeByteList,
  LIST_LENGTH_BYTES,
  listItemEnd,
} from '../../base/index.js';
import type { RetryFilter } from '../../raft/index.js';
import type { SessionStamp } from '../protocol/command.js';
import { encodeRequest, SESSION_FLAG } from '../protocol/command-codec.js';
import { decodeRequest } from '../protocol/command-decoder.js';
import { asBuffer } from '../protocol/request-bytes.js';
import { checkRequest, limitsAt } from './check-command.js';
import { PutReader } from './put-reader.js';

/**
 * Replaces the retry of a write that is already in the log by its session stamp. A session answers a known sequence number
 * with the stored reply, whichever command carries it, and the stamp can only be committed after the write.
 */
export class SessionRetryFilter implements RetryFilter {
  private readonly machine: { readonly level: number };
  private readonly isApplied: (stamp: SessionStamp) => boolean;
  private readonly plainPut = new PutReader();
  /** The entry of each write by session and sequence number. A whole generation is dropped once it has been applied. */
  private newer = new Map<number, Map<number, Entry>>();
  private older = new Map<number, Map<number, Entry>>();
  private olderIndex = 0;
  private lastIndex = 0;
  private entry: Entry = { index: 0 };

  constructor(machine: SessionRetryFilter['machine'], isApplied: SessionRetryFilter['isApplied']) {
    this.machine = machine;
    this.isApplied = isApplied;
  }

  shorten(commands: Uint8Array, pendingIndex: number): Uint8Array {
    if (this.olderIndex < pendingIndex)
      [this.older, this.newer, this.olderIndex] = [this.newer, new Map(), this.lastIndex];
    this.entry = { index: 0 };
    const list = asBuffer(commands);
    let shortened: Uint8Array[] | undefined;
    for (let at = BYTE_LIST_HEAD_BYTES, position = 0; at < list.length; at = listItemEnd(list, at), position += 1) {
      const session = this.stampOf(list, at + LIST_LENGTH_BYTES, listItemEnd(list, at));
      if (session === undefined) continue;
      if (this.isInLog(session, pendingIndex)) {
        shortened ??= decodeByteList(list) as Uint8Array[];
        shortened[position] = encodeRequest({ command: NO_COMMAND, origin: 'user', session });
      } else this.newer.set(session.id, (this.newer.get(session.id) ?? new Map()).set(session.sequence, this.entry));
    }
    return shortened === undefined ? commands : encodeByteList(shortened);
  }

  appended(index: number): void {
    this.entry.index = index;
    this.lastIndex = index;
  }

  private isInLog(stamp: SessionStamp, pendingIndex: number): boolean {
    const entry = this.newer.get(stamp.id)?.get(stamp.sequence) ?? this.older.get(stamp.id)?.get(stamp.sequence);
    return entry === this.entry || (entry !== undefined && entry.index >= pendingIndex) || this.isApplied(stamp);
  }

  /** An invalid request has none: it leaves no reply in the session, and nobody has checked that the session is the sender's. */
  private stampOf(list: Buffer, from: number, to: number): SessionStamp | undefined {
    if (this.plainPut.read(list, from, to)) return this.plainPut;
    if (list[from + 1] !== SESSION_FLAG) return undefined;
    try {
      const limits = limitsAt(this.machine.level);
      const request = decodeRequest(list.subarray(from, to), limits.stepsMax);
      checkRequest(request, limits);
      return request.session;
    } catch {
      return undefined;
    }
  }
}

interface Entry {
  /** 0 unless it was appended. */
  index: number;
}

/** Changes nothing, and fails if it is ever executed. */
const NO_COMMAND = { type: 'timeToLive', lease: 0, withKeys: false } as const;
