import {
  assert,
  BYTE_LIST_HEAD_BYTES,
  isWithin,
  LIMITS,
  LIST_LENGTH_BYTES,
  listItemEnd,
  type NodeId,
  type NodeRole,
  OWN_PREFIX,
  QUEUE_PREFIXES,
  type Random,
  RpcError,
  touches,
} from '../../base/index.js';
import type { KvMachine } from '../machine/kv-machine.js';
import { splitRanges } from '../machine/split-ranges.js';
import {
  isRead,
  type KvCommand,
  type KvRequest,
  LARGE_LEVEL,
  levelOf,
  type RangeOp,
  type TxnCommand,
  type TxnStep,
} from '../protocol/command.js';
import { encodeRequest } from '../protocol/command-codec.js';
import { decodeRequest } from '../protocol/command-decoder.js';
import { ALL_KEYS, isSingleKey, singleKey } from '../protocol/key-value.js';
import { drawLeaseId, isOwnedLease, type LeaseOwner, mayUseLease } from '../protocol/lease-id.js';
import { CommandRejection } from '../protocol/rejection.js';
import { asBuffer, countPuts, sessionOfPut } from '../protocol/request-bytes.js';
import {
  exactPermission,
  exactPermissions,
  prefixPermission,
  requiredPermissions,
} from '../protocol/required-permissions.js';
import { lookedUpKeys, MANY_KEYS, replySizeOf } from './command-cost.js';
import type { KeyLimits } from './key-limits.js';
import type { LeaseOwners } from './lease-owners.js';
import type { AdmittedRequest } from './metadata-store.js';

export interface RequestGuardDependencies {
  readonly machine: Pick<
    KvMachine,
    | 'hasOwnedLeases'
    | 'level'
    | 'countKeys'
    | 'leaseKeyCount'
    | 'leaseHasOwnKeys'
    | 'isBelowLeaseQuota'
    | 'range'
    | 'read'
  >;
  /** A user without a number owns no lease, and must get one before it is granted any. */
  readonly owners: Pick<LeaseOwners, 'find'>;
  /** Generates lease ids, so it must be unpredictable. */
  readonly random: Random;
  /**
   * Whether all directors support the commands of a feature level to which the cluster has not been raised yet. A new
   * cluster starts at level 1, and its first sessions need owners too. Default: they do not.
   */
  readonly allSupport?: ((level: number) => boolean) | undefined;
  /** Quotas for key prefixes. Default: none. */
  readonly limits?: Pick<KeyLimits, 'isEmpty' | 'check'> | undefined;
}

/** The sender of a request, identified by the certificate of its connection. */
export interface MetadataUser {
  readonly role: NodeRole;
  readonly id: NodeId;
  may(permission: string): boolean;
  /** @throws RpcError `FORBIDDEN` */
  demand(permission: string): void;
}

/**
 * Authorises users' encoded requests before a director executes them. The user needs permission to read and write the
 * keys (`requiredPermissions`), and only the identity that opened a session or lease may use it. Otherwise an attacker could
 * run commands with the sequence numbers of another client's session, whose next writes would then be treated as
 * duplicates: acknowledged, but never executed. Leases of etcd clients have no owner, so access depends on their keys
 * (`leaseKeysCheck`).
 *
 * Malformed requests pass, because the state machine rejects them.
 */
export class RequestGuard {
  private readonly deps: RequestGuardDependencies;

  constructor(deps: RequestGuardDependencies) {
    this.deps = deps;
  }

  /** Returns the request that is to be proposed. @throws RpcError `FORBIDDEN`, `KV_NOT_CAPABLE`, `KV_TOO_LARGE`, `KV_FULL` */
  admit(request: Uint8Array, user: MetadataUser): AdmittedRequest {
    const bytes = asBuffer(request);
    const decoded = this.check(bytes, 0, bytes.length, user);
    if (decoded === undefined) return { request, replyBytes: 0 };
    const { command } = decoded;
    const keys = this.checkCost(command);
    if (command.type !== 'grantLease' && command.type !== 'openLease') {
      const check = leaseKeysCheck(this.deps.machine, [command], user);
      // The read queue is not limited by request size, so large requests go through the log.
      if (request.length <= SMALL_BYTES && isRead(command)) return { request, replyBytes: 0, read: command, check };
      const replyBytes = this.replyBytesOf(command, keys);
      const split = splitRanges(command, this.deps.machine);
      if (split === undefined) return { request, replyBytes, check };
      return { request: encodeRequest({ ...decoded, command: split }), replyBytes, check, unsplit: command };
    }
    const owned = encodeRequest({ ...decoded, command: this.withOwner(command, user) });
    return { request: owned, replyBytes: 0 };
  }

  /**
   * Checks a command that has not been encoded yet, and runs without a session. A lease is created with `createLease` only. It comes
   * from an etcd client, so a transaction may read any number of keys. If the result has `split`, that is to be proposed.
   *
   * @throws RpcError `FORBIDDEN`, `KV_NOT_CAPABLE`, `KV_TOO_LARGE`, `KV_FULL`
   */
  admitCommand(
    command: Exclude<KvCommand, { readonly type: 'grantLease' | 'openLease' }>,
    user: MetadataUser,
  ): Pick<AdmittedRequest, 'replyBytes' | 'check' | 'unsplit'> & { readonly split?: KvCommand } {
    this.checkLevel(command);
    // Most commands are puts without a lease, by users who may write everything.
    const isPlain =
      command.type === 'put' &&
      command.lease === 0 &&
      !command.returnPrevious &&
      command.keepsValue !== true &&
      !command.key.startsWith(OWN_PREFIX) &&
      user.may('write:*');
    if (!isPlain) {
      const owner = this.deps.owners.find(user);
      for (const lease of leasesOf(command)) checkLease(lease, owner);
      demandPermissions(command, user);
      checkQueueWrites(command, user, owner);
    }
    this.deps.limits?.check(command);
    if (isPlain) return PLAIN;
    const check = leaseKeysCheck(this.deps.machine, [command], user);
    const keys = this.checkCost(command, this.deps.machine.level >= LARGE_LEVEL);
    const replyBytes = this.replyBytesOf(command, keys);
    const split = splitRanges(command, this.deps.machine);
    return split === undefined ? { replyBytes, check } : { replyBytes, check, split, unsplit: command };
  }

  /**
   * Checks a user's encoded transaction that becomes part of one of the cluster. The state machine does not keep that one away
   * from reserved keys and leases, so it may only name single keys of users.
   *
   * @throws RpcError `KV_INVALID`, and as {@link admit}
   */
  admitEmbedded(request: Uint8Array, user: MetadataUser): TxnCommand {
    const command = this.check(asBuffer(request), 0, request.length, user)?.command;
    const isOfUsers = (key: string): boolean => key >= ALL_KEYS.from;
    const isPlain = (op: TxnStep): boolean => {
      if (op.type === 'put') return isOfUsers(op.key) && op.lease === 0 && !op.returnPrevious && op.keepsValue !== true;
      return op.type === 'delete' && isOfUsers(op.range.from) && isSingleKey(op.range) && !op.returnPrevious;
    };
    const isValid = command?.type === 'txn' && command.elseOps.length === 0 && command.thenOps.every(isPlain);
    if (isValid && command.compare.every(({ key, range }) => range === undefined && isOfUsers(key))) return command;
    throw RpcError.of(
      'KV_INVALID',
      'this transaction can only compare, put and delete single keys, without leases or else',
    );
  }

  /** Checks all requests of a list (`encodeByteList`). @throws RpcError `FORBIDDEN`, `KV_FULL` */
  admitAll(requests: Uint8Array, user: MetadataUser): AdmittedRequest {
    const admitted = { request: requests, isList: true, replyBytes: 0 };
    const list = asBuffer(requests);
    const count = countPuts(list);
    if (count === undefined || count > LIMITS.kvSessionCommandsMax) return admitted; // The store rejects it.
    const commands: KvCommand[] = [];
    let at = BYTE_LIST_HEAD_BYTES;
    for (let left = count; left > 0; left -= 1) {
      const end = listItemEnd(list, at);
      const request = this.check(list, at + LIST_LENGTH_BYTES, end, user);
      if (request !== undefined) commands.push(request.command);
      at = end;
    }
    return { ...admitted, check: leaseKeysCheck(this.deps.machine, commands, user) };
  }

  /** Checks a range that is read without a log entry. @throws RpcError `FORBIDDEN` */
  admitRange(op: RangeOp, user: MetadataUser): void {
    if (!user.may('read:*') || op.range.from.startsWith(OWN_PREFIX)) demandPermissions(op, user);
  }

  /** Like {@link admitRange}, for an encoded request. @throws RpcError `FORBIDDEN` */
  admitRead(request: Uint8Array, user: MetadataUser): void {
    if (user.may('read:*') && !asBuffer(request).includes(OWN_PREFIX)) return;
    const decoded = decode(request);
    if (decoded !== undefined) demandPermissions(decoded.command, user);
  }

  /** Returns the decoded request, unless it is malformed or a put that can be checked without decoding it. */
  private check(bytes: Buffer, from: number, to: number, user: MetadataUser): KvRequest | undefined {
    const owner = this.deps.owners.find(user);
    const { limits } = this.deps;
    const session = limits?.isEmpty !== false && user.may('write:*') ? sessionOfPut(bytes, from, to) : -1;
    if (session >= 0) {
      checkLease(session, owner);
      return undefined;
    }
    const request = decode(bytes.subarray(from, to));
    if (request === undefined) return undefined;
    checkTxnOps(request.command);
    this.checkLevel(request.command);
    if (request.session !== undefined) checkLease(request.session.id, owner);
    for (const lease of leasesOf(request.command)) checkLease(lease, owner);
    demandPermissions(request.command, user);
    checkQueueWrites(request.command, user, owner);
    limits?.check(request.command);
    return request;
  }

  /** All directors have to give the same answer to a command, so it is rejected until all are upgraded. */
  private checkLevel(command: KvCommand): void {
    const level = levelOf(command);
    if (level < 3 || level <= this.deps.machine.level) return;
    throw RpcError.of('KV_NOT_CAPABLE', 'a director of the cluster is too old for this command: upgrade all of them');
  }

  /** Returns the result of {@link lookedUpKeys}. @throws RpcError `KV_TOO_LARGE`, `KV_FULL` */
  private checkCost(command: KvCommand, mayReadMany = false): number {
    if (command.type === 'createLease') this.checkLeases(undefined);
    return lookedUpKeys(command, this.deps.machine, mayReadMany);
  }

  /** @throws RpcError `KV_TOO_LARGE` when the reply would not fit into a message */
  private replyBytesOf(command: KvCommand, keys: number): number {
    const { read, previous } = replySizeOf(command, this.deps.machine, keys < MANY_KEYS);
    if (previous > LIMITS.messageBytesDefault) {
      throw RpcError.of(
        'KV_TOO_LARGE',
        `a transaction that returns or keeps ${previous} bytes of previous values; ${LIMITS.messageBytesDefault} are allowed, so split it up`,
      );
    }
    const bytes = read + previous + (keys < FEW_KEYS ? 0 : keys * KEY_BYTES);
    return bytes <= SMALL_BYTES ? 0 : bytes;
  }

  private withOwner(command: KvCommand & { readonly ttlMs: number }, user: MetadataUser): KvCommand {
    const { machine, owners, random, allSupport } = this.deps;
    const owner = owners.find(user);
    assert(owner !== undefined, 'an owner number for a grant');
    const { ttlMs } = command;
    this.checkLeases(owner);
    const isKnown = machine.hasOwnedLeases || machine.level >= OWNERS_LEVEL || allSupport?.(OWNERS_LEVEL) === true;
    if (!isKnown) return { type: 'grantLease', ttlMs, nowMs: 0 };
    return { type: 'openLease', lease: drawLeaseId(owner, random), ttlMs, nowMs: 0 };
  }

  /** A user that held all leases would keep others from writing and locking. @throws RpcError `KV_FULL` */
  private checkLeases(owner: LeaseOwner | undefined): void {
    if (this.deps.machine.isBelowLeaseQuota(owner)) return;
    throw RpcError.of(
      'KV_FULL',
      'this certificate has reached its share of the leases; the rest are reserved for others',
    );
  }
}

function checkLease(lease: number, owner: LeaseOwner | undefined): void {
  if (mayUseLease(lease, owner)) return;
  throw RpcError.of('FORBIDDEN', `lease or session ${lease} belongs to another certificate`);
}

function demandPermissions(command: KvCommand, user: MetadataUser): void {
  const missing = requiredPermissions(command).find((permission) => !user.may(permission));
  if (missing !== undefined && !exactPermissions(command).every((permission) => user.may(permission)))
    user.demand(missing);
}

/**
 * The permission to use a lock or an election does not allow changing the entries of others. An entry's key ends with the
 * id of its lease in hexadecimal digits, which identifies its owner.
 *
 * @throws RpcError `FORBIDDEN`
 */
function checkQueueWrites(command: KvCommand, user: MetadataUser, owner: LeaseOwner | undefined): void {
  if (command.type === 'txn') {
    for (const step of [...command.thenOps, ...command.elseOps]) checkQueueWrites(step, user, owner);
  }
  if (command.type !== 'put' && command.type !== 'delete') return;
  const range = command.type === 'put' ? singleKey(command.key) : command.range;
  if (!isWithin(OWN_PREFIX, range) || !QUEUE_PREFIXES.some((prefix) => touches(prefix, range))) return;
  // The ids of owned leases have 53 bits. Others, such as those of etcd clients, have no owner.
  const lease = Number.parseInt(/\/(1[0-9a-f]{13})$/.exec(range.from)?.[1] ?? '0', 16);
  if ((isSingleKey(range) && mayUseLease(lease, owner)) || user.may('administer')) return;
  const message = `${user.role} ${user.id} cannot change the keys with which other identities hold or await a lock or an election; only an administrator can`;
  throw RpcError.of('FORBIDDEN', message, { details: { right: 'administer' } });
}

/** The state machine accepts larger transactions, which the operator may allow for etcd clients. @throws RpcError `KV_TOO_LARGE` */
function checkTxnOps(command: KvCommand): void {
  if (command.type !== 'txn') return;
  const { compare, thenOps, elseOps } = command;
  const ops = Math.max(compare.length, thenOps.length, elseOps.length);
  if (ops > LIMITS.kvTxnOpsMax) {
    throw RpcError.of('KV_TOO_LARGE', `${ops} operations in a transaction; at most ${LIMITS.kvTxnOpsMax} are allowed`);
  }
  for (const op of [...thenOps, ...elseOps]) checkTxnOps(op);
}

/** Returns nothing for a malformed request. @throws RpcError `KV_TOO_LARGE`, because the state machine might execute it unchecked */
function decode(bytes: Uint8Array): KvRequest | undefined {
  try {
    return decodeRequest(bytes);
  } catch (error) {
    if (!(error instanceof CommandRejection)) throw error;
    if (error.reason === 'KV_TOO_LARGE') throw RpcError.of(error.reason, error.message);
    return undefined;
  }
}

/** The feature level that has `openLease`. */
const OWNERS_LEVEL = 2;
const PLAIN = { replyBytes: 0 } as const;
/** Looking up 10,000 keys takes as long as building a 2.4 MB reply. */
const KEY_BYTES = 240;
const FEW_KEYS = 500;
/** Replies up to this size cost no more than the request. */
const SMALL_BYTES = 8_192;

/**
 * Returns a function that checks the keys of the ownerless leases that the commands use, such as those of etcd clients.
 * The user needs write permission for all of these keys, because revoking the lease deletes them and renewing it keeps
 * them. Attaching another key could prevent the writers of the existing keys from doing either. Listing the keys needs
 * read permission for them.
 *
 * The function must run on the latest state. It throws an RpcError `FORBIDDEN` or `KV_TOO_LARGE`.
 *
 * @returns `undefined` when there is nothing to check
 */
function leaseKeysCheck(
  machine: Pick<KvMachine, 'read' | 'leaseHasOwnKeys'>,
  commands: readonly KvCommand[],
  user: MetadataUser,
): (() => void) | undefined {
  const kind = commands[0]?.type === 'timeToLive' ? 'read' : 'write';
  const leases = new Set<number>();
  for (const command of commands) {
    if (command.type === 'timeToLive' && !command.withKeys) continue;
    for (const lease of leasesOf(command)) if (lease !== 0 && !isOwnedLease(lease)) leases.add(lease);
  }
  if (leases.size === 0) return undefined;
  const mayUseOrdinary = user.may(`${kind}:*`);
  // Renewals and puts are frequent, and neither delete nor reveal the lease's own keys.
  if (mayUseOrdinary && kind === 'write' && commands[0]?.type !== 'revokeLease') return undefined;
  return () => {
    let left: number = LIMITS.kvDeletedKeysMax;
    for (const lease of leases) {
      if (mayUseOrdinary && !machine.leaseHasOwnKeys(lease)) continue;
      if (left < 0) throw RpcError.of('KV_TOO_LARGE', 'the leases of the command have too many keys; split it up');
      const keys = keysOf(machine, lease);
      left -= keys.length;
      // A permission for a range that spans the own keys does not cover them.
      const own = keys.filter((key) => key.startsWith(OWN_PREFIX));
      if (!mayUseKeys(kind, keys, user) || !mayUseKeys(kind, own, user)) throw forbidden(kind, lease, user);
    }
  };
}

/** The existing leases that a command names. */
export function leasesOf(command: KvCommand): readonly number[] {
  switch (command.type) {
    case 'put':
    case 'keepAlive':
    case 'timeToLive':
    case 'revokeLease':
      return [command.lease];
    case 'txn':
      return [...command.thenOps, ...command.elseOps].flatMap(leasesOfStep);
    default:
      return [];
  }
}

function leasesOfStep(step: TxnStep): readonly number[] {
  if (step.type === 'txn') return leasesOf(step);
  return step.type === 'put' ? [step.lease] : [];
}

/** The keys of a user's lease in key order. */
function keysOf(machine: Pick<KvMachine, 'read'>, lease: number): readonly string[] {
  try {
    const answer = machine.read({ type: 'timeToLive', lease, withKeys: true });
    return answer.type === 'lease' ? answer.keys : [];
  } catch (error) {
    if (error instanceof RpcError) return []; // There is no such lease, so the state machine rejects the command.
    throw error;
  }
}

function mayUseKeys(kind: 'read' | 'write', keys: readonly string[], user: MetadataUser): boolean {
  const [first, last] = [keys[0], keys.at(-1)];
  if (first === undefined || last === undefined) return true;
  // The keys of most leases share a prefix, which needs one permission check. A few prefixes need a few more.
  const range = { from: first, to: `${last}\0` };
  if (user.may(prefixPermission(kind, range)) || user.may(exactPermission(kind, range))) return true;
  const half = keys.length >>> 1;
  return half > 0 && mayUseKeys(kind, keys.slice(0, half), user) && mayUseKeys(kind, keys.slice(half), user);
}

/** The error names no key, because the user may not be allowed to know it. */
function forbidden(kind: 'read' | 'write', lease: number, { role, id }: MetadataUser): RpcError {
  const message = `lease ${lease} has keys that ${role} ${id} has no permission to ${kind}`;
  return RpcError.of('FORBIDDEN', message, { details: { right: `${kind}:*` } });
}
