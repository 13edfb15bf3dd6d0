import type { LogEntry } from '../log-entry.js';
import type { Apply, Effects } from './effects.js';
import { logIndex, minIndex } from './ids.js';
import { wake } from './leadership/wake.js';
import { decodeConfig } from './membership/config-codec.js';
import type { MessageNow } from './message.js';
import type { RaftNode } from './node.js';
import type { RaftOutbox } from './outbox.js';
import { mayNeedAppend, sendAppends } from './replication/send-appends.js';

/** Returns all effects since the last call, and starts with an empty outbox. */
export function collectEffects(node: RaftNode): Effects {
  const { log, outbox, persistence, leadership } = node;
  if (leadership !== undefined) {
    const before = outbox.sendNow?.length;
    sendAppends(node, leadership);
    if (outbox.sendNow?.length !== before) wake(node);
  }
  const entries = log.slice(persistence.next, log.lastIndex, Number.POSITIVE_INFINITY);
  const persist = persistence.issue(entries, node.hardState, node.nowMs);
  const apply = nextApply(node, outbox);
  const effects = {
    persist,
    sendNow: outbox.sendNow ?? NONE,
    sendAfterPersist: { sequence: persistence.lastSequence, messages: outbox.sendAfterPersist ?? NONE },
    apply,
    readStates: outbox.readStates ?? NONE,
    events: outbox.events ?? NONE,
  };
  outbox.clear();
  return effects;
}

/** Returns the messages that need not wait for the disk, unless an event is pending, which must be handled first. */
export function collectMessages({ outbox }: RaftNode): readonly MessageNow[] {
  const { sendNow } = outbox;
  if (sendNow === undefined || outbox.events !== undefined) return NONE;
  outbox.sendNow = undefined;
  return sendNow;
}

/** Returns false only if {@link collectEffects} has nothing to return. */
export function mayHaveEffects(node: RaftNode): boolean {
  const { log, outbox, persistence, leadership } = node;
  if (!outbox.isEmpty || minIndex(log.commit, log.durable) > log.applied) return true;
  if (persistence.next <= log.lastIndex || persistence.isDue(node.hardState)) return true;
  if (leadership === undefined) return false;
  for (const progress of leadership.peers.values()) if (mayNeedAppend(node, progress)) return true;
  return false;
}

/**
 * What the state machine applies next: a snapshot that was received, then entries that are committed and durable on
 * this member. At most `applyBytesMax` are released to the state machine and not yet applied.
 */
function nextApply(node: RaftNode, outbox: RaftOutbox): Apply {
  const { log, options } = node;
  const snapshot = outbox.restore;
  const to = minIndex(log.commit, log.durable);
  const isBlocked = node.restoring !== undefined || node.applyBytes >= options.applyBytesMax;
  if (isBlocked || to <= log.applied) return snapshot === undefined ? NOTHING : { snapshot, entries: [] };
  const entries = log.slice(logIndex(log.applied + 1), to, options.applyBytesMax - node.applyBytes);
  for (const entry of entries) {
    node.applyBytes += entry.data.length;
    log.applied = entry.index;
    if (entry.type === 'config') reportCommittedConfig(outbox, entry);
  }
  return { snapshot, entries };
}

function reportCommittedConfig(outbox: RaftOutbox, { index, data }: LogEntry): void {
  const config = decodeConfig(data);
  if (config !== undefined) outbox.event({ type: 'configCommitted', index, config });
}

const NONE: readonly never[] = [];
const NOTHING: Apply = { snapshot: undefined, entries: [] };
