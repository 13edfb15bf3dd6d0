import { RpcError } from '../../base/index.js';
import type { CallContext } from '../../rpc/index.js';
import type { ReplyReader } from './reply-budget.js';

/** The client of a call, as the reader of its replies. */
export class CallReader implements ReplyReader {
  private readonly context: CallContext;

  constructor(context: CallContext) {
    this.context = context;
  }

  get user(): string {
    return this.context.peer.fingerprint;
  }

  get unsentBytes(): number {
    return this.context.unsentBytes;
  }
}

/** Only this director is closing, so replace `CLOSED` with an error that makes clients retry on another director. */
export function forClients(error: RpcError): RpcError {
  if (error.reason !== 'CLOSED') return error;
  const reason = error.maybeExecuted ? 'PROPOSAL_UNKNOWN' : 'NO_LEADER';
  return RpcError.of(reason, 'this director is closing; try another one', { cause: error });
}
