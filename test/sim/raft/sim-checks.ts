import type { Effects } from '../../../src/raft/core/effects.js';
import type { RaftMessage } from '../../../src/raft/core/message.js';
import type { RaftNode } from '../../../src/raft/core/node.js';
import type { RaftCore } from '../../../src/raft/core/raft-core.js';
import type { HardState, LogEntry, MemberId } from '../../../src/raft/index.js';
import { systemCrc32 } from '../../../src/system/index.js';

/** A property of figure 3.2 of the Raft dissertation does not hold. */
export class SafetyViolation extends Error {
  override readonly name = 'SafetyViolation';
}

/** The checker's state for one incarnation of one member. */
export interface Watched {
  readonly id: MemberId;
  readonly core: RaftCore;
  /** Commit index at the last check. */
  commit: number;
  /** The last term in which it was seen leading. */
  ledTerm: number;
  /** Whether it was quiesced at the last check. */
  isQuiesced?: boolean;
}

/**
 * Checks the five safety properties and vote durability over a whole run, by inspecting every member after each of its
 * steps. Its global view lets it compare state that no single member could.
 */
export class SimChecks {
  /** The highest index that any member has committed, which a linearizable read must see. */
  committedTo = 0;
  /** How often a leader was quiesced. */
  quiet = 0;
  private readonly leaders = new Map<number, MemberId>();
  private readonly entries = new Map<string, { readonly before: number | undefined; readonly text: string }>();
  private readonly committed = new Map<number, { readonly term: number; readonly inTerm: number }>();
  private readonly appliedEntries = new Map<number, string>();
  private readonly appliedTexts = new Map<number, string>();
  private readonly hashes = new Map<number, string>();
  private readonly votes = new Map<string, MemberId>();
  private readonly votedIn = new Map<MemberId, number>();
  private readonly terms = new Map<MemberId, number>();
  /** The highest log index that each member has acknowledged, unless a leader has overwritten it since. */
  private readonly promised = new Map<MemberId, number>();
  /** The term of each member's latest acknowledgement. */
  private readonly promisedIn = new Map<MemberId, number>();

  /** Checks a member's state and effects after a step. */
  look(watched: Watched, effects: Effects): void {
    const node = inside(watched.core);
    this.terms.set(node.id, node.term);
    this.checkElection(watched, node);
    if (node.isQuiesced && node.role === 'leader' && watched.isQuiesced !== true) this.quiet += 1;
    watched.isQuiesced = node.isQuiesced;
    const { entries = [] } = effects.persist ?? {};
    for (const entry of entries) this.checkMatching(node, entry);
    const replacedFrom = entries[0]?.index ?? Number.POSITIVE_INFINITY;
    if (replacedFrom <= this.promisedBy(node.id)) this.promised.set(node.id, replacedFrom - 1);
    this.checkCommit(watched, node);
  }

  /** Votes count from the moment they are sent. */
  sent(from: MemberId, message: RaftMessage): void {
    if (message.type === 'voteRequest') this.vote(from, message.term, from);
    if (message.type === 'voteReply' && message.isGranted) this.vote(from, message.term, message.to);
    // A message that waited for the disk may be sent after a newer leader has replaced the entries that it refers to.
    if (message.type === 'appendAccept' && message.term === this.terms.get(from)) {
      this.promised.set(from, Math.max(this.promisedBy(from), message.match));
      this.promisedIn.set(from, message.term);
    }
  }

  /** After a restart, every vote and acknowledgement that was sent must still be stored. */
  restarted(id: MemberId, { term, vote }: HardState, lastIndex: number): void {
    const voted = this.votes.get(`${id}/${term}`);
    if (term < (this.votedIn.get(id) ?? 0))
      fail(`durable votes: member ${id} comes back in term ${term}, it voted later`);
    if (voted !== undefined && voted !== vote)
      fail(`durable votes: member ${id} forgot its vote for ${voted} in ${term}`);
    // A snapshot whose last entry is from a later term than the acknowledgement has replaced a log that had diverged before it.
    const isOverwritten = (this.committed.get(lastIndex)?.term ?? 0) > (this.promisedIn.get(id) ?? 0);
    if (isOverwritten) this.promised.set(id, Math.min(this.promisedBy(id), lastIndex));
    const promised = this.promisedBy(id);
    if (lastIndex < promised)
      fail(`durable log: member ${id} acknowledged ${promised} and comes back with ${lastIndex}`);
  }

  /** State machine safety: no two members apply different entries at the same index. */
  applied(id: MemberId, { index, term, data }: LogEntry): void {
    const text = `${term}:${hashOf(data)}`;
    const known = this.appliedEntries.get(index) ?? text;
    if (known !== text) fail(`state machine safety: member ${id} applies another entry ${index}`);
    this.appliedEntries.set(index, text);
  }

  /** The same check when only the commands are visible. */
  appliedCommands(id: MemberId, index: number, commands: readonly Uint8Array[]): void {
    const text = commands.map(hashOf).join();
    const known = this.appliedTexts.get(index) ?? text;
    if (known !== text) fail(`state machine safety: member ${id} applies other commands at ${index}`);
    this.appliedTexts.set(index, text);
  }

  /** The same entries produce the same state, even if they arrived as a snapshot. */
  state(id: MemberId, index: number, hash: string): void {
    const known = this.hashes.get(index) ?? hash;
    if (known !== hash) fail(`state machine safety: the state of member ${id} differs after entry ${index}`);
    this.hashes.set(index, hash);
  }

  /** Reads see everything that was committed anywhere when they began. */
  read(id: MemberId, index: number, mustSee: number, mode: string): void {
    if (index < mustSee) fail(`linearizable reads: a ${mode} read at ${id} sees ${index}, ${mustSee} was committed`);
  }

  private checkElection(watched: Watched, node: RaftNode): void {
    if (node.role !== 'leader' || watched.ledTerm === node.term) return;
    watched.ledTerm = node.term;
    const other = this.leaders.get(node.term) ?? node.id;
    if (other !== node.id) fail(`election safety: members ${other} and ${node.id} lead term ${node.term}`);
    this.leaders.set(node.term, node.id);
    for (const [index, { term, inTerm }] of this.committed) {
      if (inTerm >= node.term || index < node.log.baseIndex) continue;
      if (node.log.termAt(index as never) === term) continue;
      fail(`leader completeness: leader ${node.id} of term ${node.term} lacks committed entry ${index}/${term}`);
    }
  }

  private checkMatching(node: RaftNode, { index, term, type, data }: LogEntry): void {
    const key = `${index}/${term}`;
    const before = node.log.termAt((index - 1) as never);
    const text = `${type}${hashOf(data)}`;
    const known = this.entries.get(key);
    if (known === undefined) this.entries.set(key, { before, text });
    else if (known.text !== text || (before !== undefined && known.before !== undefined && known.before !== before)) {
      fail(`log matching: member ${node.id} has another entry ${key}`);
    }
  }

  private checkCommit(watched: Watched, { id, log, term }: RaftNode): void {
    if (log.commit < watched.commit) fail(`commit of member ${id} goes back from ${watched.commit} to ${log.commit}`);
    for (let index = Math.max(watched.commit, log.baseIndex - 1) + 1; index <= log.commit; index += 1) {
      const mine = log.termAt(index as never);
      if (mine === undefined) continue;
      const known = this.committed.get(index);
      if (known === undefined) this.committed.set(index, { term: mine, inTerm: term });
      else if (known.term !== mine) fail(`member ${id} commits ${index}/${mine}, ${index}/${known.term} was committed`);
    }
    watched.commit = log.commit;
    this.committedTo = Math.max(this.committedTo, log.commit);
  }

  private promisedBy(id: MemberId): number {
    return this.promised.get(id) ?? 0;
  }

  private vote(voter: MemberId, term: number, candidate: MemberId): void {
    const key = `${voter}/${term}`;
    const known = this.votes.get(key) ?? candidate;
    if (known !== candidate) fail(`durable votes: member ${voter} votes for ${known} and ${candidate} in term ${term}`);
    this.votes.set(key, candidate);
    this.votedIn.set(voter, Math.max(this.votedIn.get(voter) ?? 0, term));
  }
}

/** The internal state of a core, which only checks may inspect. */
export function inside(core: RaftCore): RaftNode {
  return Reflect.get(core, 'node') as RaftNode;
}

/** The entries of a message that must cross a connection only once. A probe may repeat a no-op, which has no data. */
export function payloadOf(message: RaftMessage): readonly LogEntry[] {
  return message.type === 'appendRequest' ? message.entries.filter(({ data }) => data.length > 0) : [];
}

function hashOf(data: Uint8Array): number {
  return systemCrc32(data) ^ data.length;
}

function fail(what: string): never {
  throw new SafetyViolation(what);
}
