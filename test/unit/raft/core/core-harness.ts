import { nodeId, Prng } from '../../../../src/base/index.js';
import type { Effects, Restored } from '../../../../src/raft/core/effects.js';
import { logIndex, memberId, term } from '../../../../src/raft/core/ids.js';
import { bootstrap } from '../../../../src/raft/core/log/restore.js';
import type { RaftMessage } from '../../../../src/raft/core/message.js';
import type { RaftOptions } from '../../../../src/raft/core/options.js';
import { RaftCore } from '../../../../src/raft/core/raft-core.js';
import type { LogEntry } from '../../../../src/raft/index.js';
import { testRaftOptions } from '../../../support/options.js';

/** A message without the fields that every test would repeat. */
export type Sent = RaftMessage extends infer M ? (M extends RaftMessage ? Omit<M, 'to'> : never) : never;

/** One core of a group of `size` members (ids 1 to size), with a disk that completes writes on demand. */
export class CoreHarness {
  readonly core: RaftCore;
  readonly id = memberId(1);
  nowMs = 0;
  private sequence = 0;

  constructor(o: { size?: number; restored?: Restored; options?: Partial<RaftOptions> } = {}) {
    const names = Array.from({ length: o.size ?? 3 }, (_, at) => nodeId(`n${at + 1}`));
    const options = testRaftOptions({ electionTimeoutMs: 100, heartbeatIntervalMs: 10, ...o.options });
    const parts = { id: this.id, random: new Prng('harness'), nowMs: 0, options };
    this.core = new RaftCore(parts, o.restored ?? bootstrap(names));
  }

  /** Steps a message of member `from`. */
  step(from: number, message: Sent): void {
    this.core.step(memberId(from), { ...message, to: this.id } as RaftMessage, this.nowMs);
  }

  /** Drains without finishing the write. */
  drain(): Effects {
    const effects = checkedDrain(this.core);
    this.sequence = effects.persist?.sequence ?? this.sequence;
    return effects;
  }

  /** The disk completes all pending writes. */
  sync(): void {
    this.core.persisted(this.sequence, this.nowMs);
  }

  /** Drains and syncs until nothing is left, and returns everything that was sent. */
  settle(): RaftMessage[] {
    const sent: RaftMessage[] = [];
    for (;;) {
      const effects = this.drain();
      sent.push(...effects.sendNow, ...effects.sendAfterPersist.messages);
      const last = effects.apply.entries.at(-1);
      if (last !== undefined) this.core.applied(last.index);
      if (effects.persist === undefined) return sent;
      this.sync();
    }
  }

  /** Lets the election timer run out and wins the pre-vote and the election with member 2's vote. */
  lead(): void {
    this.campaign();
    this.step(2, { type: 'voteReply', term: this.core.status().term, isGranted: true });
    this.settle();
  }

  /** Lets the election timer run out and wins the pre-vote. */
  campaign(): RaftMessage[] {
    this.nowMs = Math.ceil(this.core.nextDeadlineMs());
    this.core.tick(this.nowMs);
    this.settle();
    this.step(2, { type: 'preVoteReply', term: term(this.core.status().term + 1), isGranted: true });
    return this.settle();
  }
}

export function position(
  index: number,
  at: number,
): { index: ReturnType<typeof logIndex>; term: ReturnType<typeof term> } {
  return { index: logIndex(index), term: term(at) };
}

export function entry(index: number, at: number, text = ''): LogEntry {
  return { ...position(index, at), type: 'commands', data: new TextEncoder().encode(text) };
}

/** Those messages that are of one type. */
export function ofType<T extends RaftMessage['type']>(
  messages: readonly RaftMessage[],
  type: T,
): Extract<RaftMessage, { type: T }>[] {
  return messages.filter((message): message is Extract<RaftMessage, { type: T }> => message.type === type);
}

/** Drains, and fails if there is output although the core reported none. */
export function checkedDrain(core: RaftCore): Effects {
  const mayHaveEffects = core.mayHaveEffects();
  const effects = core.drain();
  const { persist, sendNow, sendAfterPersist, apply, readStates, events } = effects;
  const items = [
    persist,
    apply.snapshot,
    ...sendNow,
    ...sendAfterPersist.messages,
    ...apply.entries,
    ...readStates,
    ...events,
  ];
  if (!mayHaveEffects && items.some((item) => item !== undefined))
    throw new Error('effects that `mayHaveEffects` has denied');
  return effects;
}
