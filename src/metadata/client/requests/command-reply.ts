import { REASONS, type RpcError } from '../../../base/index.js';
import type { KvCommand } from '../../protocol/command.js';
import type { KvAnswer, KvReply } from '../../protocol/reply.js';

/** The type of the answer to each command, unless the command is refused. */
export const ANSWERS = {
  put: 'put',
  delete: 'delete',
  range: 'range',
  txn: 'txn',
  grantLease: 'lease',
  openLease: 'lease',
  createLease: 'lease',
  keepAlive: 'lease',
  timeToLive: 'lease',
  revokeLease: 'revoked',
  expireLeases: 'expired',
  compact: 'compacted',
} as const satisfies Record<KvCommand['type'], KvAnswer['type']>;

/** The reply to a command that was not refused. */
export type ReplyTo<Command extends KvCommand> = KvReply & {
  readonly answer: Extract<KvAnswer, { readonly type: (typeof ANSWERS)[Command['type']] }>;
};

/** Runs a command that may be repeated any number of times. */
export type RunCommand = <Command extends KvCommand>(command: Command, timeoutMs: number) => Promise<ReplyTo<Command>>;

/**
 * Whether a later attempt at the same command may succeed without anybody's help. It is false for a full disk, for
 * example, because somebody has to free space first, and no command waits for that.
 */
export function isTransient({ reason, retryable }: RpcError): boolean {
  // `DEADLINE` ends an attempt, but the command may have time left.
  return REASONS[reason].passing !== 'no' && (retryable || reason === 'DEADLINE');
}
