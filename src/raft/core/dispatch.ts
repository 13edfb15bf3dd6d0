import { unreachable } from '../../base/index.js';
import type { MemberId } from '../log-entry.js';
import { onPreVoteReply, onPreVoteRequest, onTimeoutNow, onVoteReply, onVoteRequest } from './leadership/election.js';
import { onQuietReply, onQuietRequest } from './leadership/quiescence.js';
import { askForTime } from './leadership/transfer.js';
import type { RaftMessage } from './message.js';
import type { MessageTraits } from './message-traits.js';
import type { RaftNode } from './node.js';
import { onReadIndexReply, onReadIndexRequest } from './read-index.js';
import { onAppendAccept, onAppendReject, onAppendRequest } from './replication/append-entries.js';
import { onHeartbeat } from './replication/heartbeat.js';
import { onHeartbeatReply } from './replication/heartbeat-reply.js';
import { onInstallSnapshot } from './replication/snapshot.js';
import { becomeFollower } from './transitions.js';

/**
 * Dispatches a message to the handler for its type. Its term, and the leader that sent it, have already been checked.
 */
export function dispatch(node: RaftNode, from: MemberId, message: RaftMessage): void {
  const { leadership } = node;
  switch (message.type) {
    case 'preVoteRequest':
      onPreVoteRequest(node, from, message);
      break;
    case 'preVoteReply':
      onPreVoteReply(node, from, message);
      break;
    case 'voteRequest':
      onVoteRequest(node, from, message);
      break;
    case 'voteReply':
      onVoteReply(node, from, message);
      break;
    case 'appendRequest':
      onAppendRequest(node, from, message);
      break;
    case 'appendAccept':
      if (leadership !== undefined) onAppendAccept(node, leadership, from, message);
      break;
    case 'appendReject':
      if (leadership !== undefined) onAppendReject(node, leadership, from, message);
      break;
    case 'heartbeat':
      onHeartbeat(node, from, message);
      break;
    case 'heartbeatReply':
      if (leadership !== undefined) onHeartbeatReply(node, leadership, from, message);
      break;
    case 'quietRequest':
      onQuietRequest(node, from, message);
      break;
    case 'quietReply':
      if (leadership !== undefined) onQuietReply(node, leadership, from, message);
      break;
    case 'installSnapshot':
      onInstallSnapshot(node, from, message);
      break;
    case 'timeoutNow':
      onTimeoutNow(node);
      break;
    case 'readIndexRequest':
      onReadIndexRequest(node, from, message);
      break;
    case 'readIndexReply':
      onReadIndexReply(node, message);
      break;
    case 'newerTerm':
      break; // checkTerm has adopted its term, and it carries nothing else
    default:
      unreachable(message);
  }
}

/**
 * Compares the term of a message with the member's own (Raft dissertation, section 3.3). The member adopts a newer
 * term; `MessageTraits.whenOlder` defines what happens to a message with an older one.
 *
 * @returns whether the message should be handled
 */
export function checkTerm(node: RaftNode, from: MemberId, message: RaftMessage, traits: MessageTraits): boolean {
  if (message.term === node.term) return true;
  if (message.term > node.term) return onNewerTerm(node, from, message, traits);
  return onOlderTerm(node, from, message, traits);
}

function onNewerTerm(node: RaftNode, from: MemberId, message: RaftMessage, { isFromLeader }: MessageTraits): boolean {
  // A pre-vote and its grant carry the term that the candidate would start, so that term is not adopted.
  if (message.type === 'preVoteRequest') return !node.isLeaderAlive && !node.isWritingVote;
  if (message.type === 'preVoteReply' && message.isGranted) return true;
  // A reply to `announceLog` must not end the election that this member is waiting for.
  if (message.type === 'preVoteReply' && !node.isInPreVote) return false;
  // A member in contact with its leader ignores candidates (section 4.2.3), unless the leader itself asked for the
  // election.
  if (message.type === 'voteRequest' && !message.isTransfer && node.isLeaderAlive) return false;
  becomeFollower(node, message.term, isFromLeader ? from : undefined, { reason: 'newerTerm', by: from });
  return true;
}

function onOlderTerm(node: RaftNode, from: MemberId, message: RaftMessage, { whenOlder }: MessageTraits): boolean {
  const { outbox, term } = node;
  switch (whenOlder) {
    case 'replyWithTerm':
      if (node.isTakingOver) askForTime(node, from, message);
      else outbox.now({ type: 'newerTerm', to: from, term });
      return false;
    case 'rejectPreVote':
      outbox.now({ type: 'preVoteReply', to: from, term, isGranted: false });
      return false;
    case 'rejectVote':
      outbox.afterPersist({ type: 'voteReply', to: from, term, isGranted: false });
      return false;
    case 'handle':
      return true;
    case 'drop':
      return false;
  }
}
