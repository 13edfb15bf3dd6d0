import type { RetryPolicy } from '../../../base/index.js';
import type { KvCommand } from '../../protocol/command.js';
import type { KvAnswer, KvReply } from '../../protocol/reply.js';

/** The type of the answer to each command, unless the command is rejected. */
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

/** The reply to a command that was not rejected. */
export type ReplyTo<Command extends KvCommand> = KvReply & {
  readonly answer: Extract<KvAnswer, { readonly type: (typeof ANSWERS)[Command['type']] }>;
};

/** Runs a command that may be retried any number of times. */
export type RunCommand = <Command extends KvCommand>(command: Command, timeoutMs: number) => Promise<ReplyTo<Command>>;

/** `DEADLINE` ends one attempt of a command, which may have time left. */
export const COMMAND_RETRIES: RetryPolicy = { backoff: { baseMs: 10, maxMs: 500 }, exceptions: { DEADLINE: true } };
