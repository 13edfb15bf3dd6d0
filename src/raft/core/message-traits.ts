import type { RaftMessage } from './message.js';

/** How a message is treated based on its type, regardless of its content. */
export interface MessageTraits {
  /** Only the leader of the message's term sends it, so its receiver knows who leads that term. */
  readonly isFromLeader: boolean;
  /**
   * What a member does with the message when its own term is newer:
   *
   * - `replyWithTerm`: drops it and tells the sender the newer term
   * - `rejectPreVote`, `rejectVote`: denies the vote
   * - `handle`: treats it like a message of the current term
   * - `drop`: ignores it
   */
  readonly whenOlder: 'replyWithTerm' | 'rejectPreVote' | 'rejectVote' | 'handle' | 'drop';
  /**
   * Messages of one class arrive in order; `control` never waits behind `data`, and `bulk` has dedicated connections.
   */
  readonly trafficClass: 'control' | 'data' | 'bulk';
}

/**
 * The traits of a message. A switch finds the row, because a lookup by name takes 10 to 20 ns longer, and every message
 * that is sent or received needs its traits.
 */
export function traitsOf(message: RaftMessage): MessageTraits {
  switch (message.type) {
    case 'appendRequest':
      return TRAITS.appendRequest;
    case 'appendAccept':
      return TRAITS.appendAccept;
    case 'heartbeat':
      return TRAITS.heartbeat;
    case 'heartbeatReply':
      return TRAITS.heartbeatReply;
    case 'readIndexRequest':
      return TRAITS.readIndexRequest;
    case 'readIndexReply':
      return TRAITS.readIndexReply;
    case 'appendReject':
      return TRAITS.appendReject;
    case 'preVoteRequest':
      return TRAITS.preVoteRequest;
    case 'preVoteReply':
      return TRAITS.preVoteReply;
    case 'voteRequest':
      return TRAITS.voteRequest;
    case 'voteReply':
      return TRAITS.voteReply;
    case 'installSnapshot':
      return TRAITS.installSnapshot;
    case 'timeoutNow':
      return TRAITS.timeoutNow;
    case 'newerTerm':
      return TRAITS.newerTerm;
    case 'quietRequest':
      return TRAITS.quietRequest;
    case 'quietReply':
      return TRAITS.quietReply;
  }
}

/**
 * The leader of an older term is told the newer one, and steps down. Otherwise a member whose term is ahead could never
 * rejoin: it ignores the leader, and the others ignore its vote requests while they are in contact with the leader.
 *
 * A read is confirmed by a heartbeat round that began after the read, so the term of a read request or reply does not
 * matter.
 */
const TRAITS: { readonly [Type in RaftMessage['type']]: MessageTraits } = {
  preVoteRequest: { isFromLeader: false, whenOlder: 'rejectPreVote', trafficClass: 'control' },
  preVoteReply: { isFromLeader: false, whenOlder: 'drop', trafficClass: 'control' },
  voteRequest: { isFromLeader: false, whenOlder: 'rejectVote', trafficClass: 'control' },
  voteReply: { isFromLeader: false, whenOlder: 'drop', trafficClass: 'control' },
  appendRequest: { isFromLeader: true, whenOlder: 'replyWithTerm', trafficClass: 'data' },
  appendAccept: { isFromLeader: false, whenOlder: 'drop', trafficClass: 'data' },
  appendReject: { isFromLeader: false, whenOlder: 'drop', trafficClass: 'data' },
  heartbeat: { isFromLeader: true, whenOlder: 'replyWithTerm', trafficClass: 'control' },
  heartbeatReply: { isFromLeader: false, whenOlder: 'drop', trafficClass: 'control' },
  installSnapshot: { isFromLeader: true, whenOlder: 'replyWithTerm', trafficClass: 'bulk' },
  timeoutNow: { isFromLeader: true, whenOlder: 'drop', trafficClass: 'control' },
  readIndexRequest: { isFromLeader: false, whenOlder: 'handle', trafficClass: 'control' },
  readIndexReply: { isFromLeader: false, whenOlder: 'handle', trafficClass: 'control' },
  newerTerm: { isFromLeader: false, whenOlder: 'drop', trafficClass: 'control' },
  quietRequest: { isFromLeader: true, whenOlder: 'replyWithTerm', trafficClass: 'control' },
  quietReply: { isFromLeader: false, whenOlder: 'drop', trafficClass: 'control' },
};
