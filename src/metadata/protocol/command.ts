import { isText } from './key-text.js';
import type { KeyRange } from './key-value.js';

/** Keys of commands have the form that `keyOfText` returns: a string with one character per byte. */
export interface PutOp {
  readonly type: 'put';
  readonly key: string;
  readonly value: Uint8Array;
  /** The key is deleted when this lease ends; 0 for no lease. */
  readonly lease: number;
  readonly returnPrevious: boolean;
  /** Only changes the lease, and ignores `value`. The key has to exist. */
  readonly keepsValue?: boolean;
  /** Only changes the value, and ignores `lease`. The key has to exist. */
  readonly keepsLease?: boolean;
}

/** Deletes every key of a range (`singleKey` for one). */
export interface DeleteOp {
  readonly type: 'delete';
  readonly range: KeyRange;
  readonly returnPrevious: boolean;
}

/** Reads the keys of a range in key order. */
export interface RangeOp {
  readonly type: 'range';
  readonly range: KeyRange;
  /** Maximum number of items; 0 for as many as fit into `kvReplyBytesMax`. */
  readonly limit: number;
  /** Reads the state as of this revision; 0 for the latest state. */
  readonly revision: number;
  readonly keysOnly: boolean;
  /** Only counts the keys: the reply has no items, and `limit` has no effect. */
  readonly countOnly: boolean;
  /** `count` in the reply is the number of all keys in the range, however many items there are. */
  readonly countsAll?: boolean;
  /**
   * Ends the reply with `next` after skipping this many deleted keys and old versions. For a director's own reads: it
   * is not encoded.
   */
  readonly skippedMax?: number;
}

/** Reads the keys of a range with their values. By default it reads the latest state, without a limit. */
export function rangeOp(range: KeyRange, { limit = 0, revision = 0 } = {}): RangeOp {
  return { type: 'range', range, limit, revision, keysOnly: false, countOnly: false };
}

export type TxnOp = PutOp | DeleteOp | RangeOp;

/**
 * For a missing key, all numeric fields are 0 and value comparisons fail. With `range` the comparison has to hold for
 * all existing keys of that range, and `key` is its first one.
 */
export type Comparison = { readonly range?: KeyRange } & (
  | {
      readonly target: 'version' | 'createRevision' | 'modRevision' | 'lease';
      readonly key: string;
      readonly operator: Operator;
      readonly operand: number;
    }
  | { readonly target: 'value'; readonly key: string; readonly operator: Operator; readonly operand: Uint8Array }
  | { readonly target: 'exists'; readonly key: string; readonly operand: boolean }
);

export type Operator = '=' | '!=' | '<' | '>';

/**
 * Executes `thenOps` if all comparisons hold, otherwise `elseOps`: atomically, under one revision. Each operation sees
 * the writes of the preceding ones, but comparisons, including nested ones, see the state before the transaction. No
 * key may be written twice.
 */
export interface TxnCommand {
  readonly type: 'txn';
  readonly compare: readonly Comparison[];
  readonly thenOps: readonly TxnStep[];
  readonly elseOps: readonly TxnStep[];
}

export type TxnStep = TxnOp | TxnCommand;

/** Whether no branch of a transaction writes anything. */
export function onlyReads({ thenOps, elseOps }: TxnCommand): boolean {
  return [...thenOps, ...elseOps].every((op) => (op.type === 'txn' ? onlyReads(op) : op.type === 'range'));
}

/**
 * A command for the replicated store. The store has no clock: the leader writes its cluster time (see `ClusterTime`)
 * into `nowMs`, in whole milliseconds, and the store uses the highest time that it has seen.
 */
export type KvCommand =
  | TxnOp
  | TxnCommand
  /** Creates a lease, with an id that was never used before. The session of a client is a lease, too. */
  | { readonly type: 'grantLease'; readonly ttlMs: number; readonly nowMs: number }
  /**
   * Creates a user's lease with a random id chosen by the director (`drawLeaseId`), or the next one if that is in use.
   * Clients send `grantLease`, which the director converts to this command. Requires command level 2; see
   * `COMMAND_LEVEL`.
   */
  | { readonly type: 'openLease'; readonly lease: number; readonly ttlMs: number; readonly nowMs: number }
  /**
   * Creates a lease with an id that the user has chosen, which must not be in use. Such a lease has no owner: any user
   * may renew and revoke it.
   */
  | { readonly type: 'createLease'; readonly lease: number; readonly ttlMs: number; readonly nowMs: number }
  /** Restarts the time to live of a lease. */
  | { readonly type: 'keepAlive'; readonly lease: number; readonly nowMs: number }
  /** Ends a lease, and deletes its keys and its session. */
  | { readonly type: 'revokeLease'; readonly lease: number }
  | { readonly type: 'timeToLive'; readonly lease: number; readonly withKeys: boolean }
  /**
   * Ends the leases that have expired at `nowMs`, in the order of expiry. Propose it again if the answer has `more`
   * set.
   */
  | { readonly type: 'expireLeases'; readonly nowMs: number }
  /** Discards the history before a revision, so that its memory can be reclaimed. */
  | { readonly type: 'compact'; readonly revision: number };

/** A read-only command, which a director can answer without a log entry. */
export type ReadCommand = RangeOp | TxnCommand | Extract<KvCommand, { readonly type: 'timeToLive' }>;

export function isRead(command: KvCommand): command is ReadCommand {
  return command.type === 'range' || command.type === 'timeToLive' || (command.type === 'txn' && onlyReads(command));
}

/** Lets the store execute a command once, however often it is proposed (Raft dissertation, section 6.3). */
export interface SessionStamp {
  /** Id of the client's session, which is a lease. */
  readonly id: number;
  /** Numbers the commands of the session: 1, 2, 3 and so on. They may arrive in any order. */
  readonly sequence: number;
  /** The client has the replies to all commands up to this number, so the store may drop them. */
  readonly acknowledged: number;
}

/** A command with its origin and session. A log entry carries its encoded form. */
export interface KvRequest {
  readonly command: KvCommand;
  /** `cluster` may touch reserved keys. The director that proposes the command decides, never a client. */
  readonly origin: 'user' | 'cluster';
  readonly session: SessionStamp | undefined;
}

/** The level that all directors need before this command may be proposed; see `COMMAND_LEVEL`. */
export function levelOf(command: KvCommand): 1 | 2 | 3 {
  switch (command.type) {
    case 'put':
    case 'delete':
    case 'range':
      return isNewStep(command) ? 3 : 1;
    case 'txn':
      return isNewTxn(command) ? 3 : 1;
    case 'createLease':
      return 3;
    case 'openLease':
      return 2;
    default:
      return 1;
  }
}

function isNewTxn({ compare, thenOps, elseOps }: TxnCommand): boolean {
  const isNew = (step: TxnStep): boolean => step.type === 'txn' || isNewStep(step);
  return compare.some(isNewComparison) || thenOps.some(isNew) || elseOps.some(isNew);
}

function isNewComparison({ key, range }: Comparison): boolean {
  return range !== undefined || !isText(key);
}

function isNewStep(step: Exclude<TxnStep, TxnCommand>): boolean {
  if (step.type === 'put') return step.keepsValue === true || step.keepsLease === true || !isText(step.key);
  return (step.type === 'range' && step.countsAll === true) || !isTextRange(step.range);
}

function isTextRange({ from, to }: KeyRange): boolean {
  return isText(from) && (to === undefined || isText(to));
}

/**
 * Increases with each new kind of command. All directors have to give the same answer to a command, so a new kind may
 * be proposed only when the feature level of the cluster is at least as high (`KvMachine.level`).
 *
 * - 1: everything up to `compact`
 * - 2: `openLease`
 * - 3: `createLease`, nested transactions, range comparisons, `keepsValue`, `keepsLease` and `countsAll`, and non-UTF-8
 *   keys; see `levelOf`
 * - 4: no new command, but expensive ones are rejected; see `VisitBudget`
 * - 5: no new command, but larger values and transactions, commands and leases with any number of keys, and a
 *   compaction keeps the events of its revision; see {@link LARGE_LEVEL}
 */
export const COMMAND_LEVEL = 5;

/** The feature level from which the limits are those that etcd clients expect. Entries before it are replayed with the earlier rules. */
export const LARGE_LEVEL = 5;
