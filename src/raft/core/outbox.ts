import type { LogIndex, SnapshotMeta } from '../log-entry.js';
import type { RaftEvent, ReadRejection, ReadState } from './effects.js';
import type { MessageAfterPersist, MessageNow, ReadId } from './message.js';

/**
 * The effects since the last `drain()`. Lists are allocated with their first item: with many groups, an empty list
 * would live until its group runs again, and be promoted to the old generation of the heap.
 */
export class RaftOutbox {
  sendNow: MessageNow[] | undefined;
  sendAfterPersist: MessageAfterPersist[] | undefined;
  readStates: ReadState[] | undefined;
  events: RaftEvent[] | undefined;
  /** A snapshot of the leader that has become durable. The state machine has to be restored from it. */
  restore: SnapshotMeta | undefined;

  get isEmpty(): boolean {
    return (this.sendNow ?? this.sendAfterPersist ?? this.readStates ?? this.events ?? this.restore) === undefined;
  }

  /** Sends a message without waiting for the disk. */
  now(message: MessageNow): void {
    this.sendNow = added(this.sendNow, message);
  }

  /** Sends a message when everything that has changed so far is durable. */
  afterPersist(message: MessageAfterPersist): void {
    this.sendAfterPersist = added(this.sendAfterPersist, message);
  }

  event(event: RaftEvent): void {
    this.events = added(this.events, event);
  }

  readReady(id: ReadId, index: LogIndex): void {
    this.readStates = added(this.readStates, { id, index });
  }

  readRejected(id: ReadId, rejection: ReadRejection): void {
    this.readStates = added(this.readStates, { id, index: undefined, rejection });
  }

  clear(): void {
    this.sendNow = undefined;
    this.sendAfterPersist = undefined;
    this.readStates = undefined;
    this.events = undefined;
    this.restore = undefined;
  }
}

function added<T>(list: T[] | undefined, item: T): T[] {
  if (list === undefined) return [item];
  list.push(item);
  return list;
}
