import { LIMITS } from '../../base/index.js';
import { REPLY_FULL } from '../machine/execute.js';
import type { TxnOpReply, TxnReply } from '../protocol/reply.js';
import { decodeReply } from '../protocol/reply-codec.js';
import { encodeReply } from '../protocol/reply-encoder.js';

/**
 * Makes a transaction's reply fit into a message, although each of its operations may return 2 MiB. The client reads what is
 * omitted from the history. Deleted entries go first, because the history always has them.
 */
export function shortenReply(reply: Uint8Array): Uint8Array {
  if (reply.length <= BYTES_MAX) return reply;
  const { revision, answer } = decodeReply(reply);
  if (answer.type !== 'txn') return reply;
  const withoutDeleted = omit(answer, 'delete');
  const shorter = encodeReply({ revision, answer: withoutDeleted });
  return shorter.length <= BYTES_MAX ? shorter : encodeReply({ revision, answer: omit(withoutDeleted, 'range') });
}

function omit(txn: TxnReply, type: 'delete' | 'range'): TxnReply {
  const replies = txn.replies.map((reply): TxnOpReply | TxnReply => {
    if (reply.type === 'txn') return omit(reply, type);
    if (reply.type !== type) return reply;
    return reply.type === 'delete' ? { ...reply, previous: [] } : REPLY_FULL;
  });
  return { ...txn, replies };
}

/** The rest is for the header of a binary message. */
const BYTES_MAX = LIMITS.messageBytesDefault - 5;
