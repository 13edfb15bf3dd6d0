import { type Clock, type NodeId, type NodeRole, RpcError } from '../../base/index.js';
import type { CommandSettle } from '../../raft/index.js';
import type { KvMachine } from '../machine/kv-machine.js';
import { type KvCommand, rangeOp } from '../protocol/command.js';
import { jsonPut } from '../protocol/json-records.js';
import { prefixRange, RESERVED_PREFIX, singleKey } from '../protocol/key-value.js';
import { type LeaseOwner, nextOwner, preferredOwner } from '../protocol/lease-id.js';
import type { KvReply, RangeReply, TxnReply } from '../protocol/reply.js';
import type { WriteOptions } from './write-windows.js';

export interface LeaseOwnersDependencies {
  readonly machine: Pick<KvMachine, 'get'>;
  readonly clock: Clock;
  execute(command: KvCommand, options: { readonly timeoutMs: number }): Promise<KvReply>;
}

type Identity = { readonly role: NodeRole; readonly id: NodeId };

/** One record for each owner number in use. It holds the JSON string `ROLE:ID`. */
export const OWNER_KEYS = prefixRange(`${RESERVED_PREFIX}lease-owners/`) as { from: string; to: string };

/**
 * Gives each identity the owner number of its leases and sessions: the first free one from {@link preferredOwner} on. A record is
 * never changed or deleted, so whichever one a director finds is right, however far it lags.
 */
export class LeaseOwners {
  private readonly deps: LeaseOwnersDependencies;
  private readonly known = new WeakMap<Identity, LeaseOwner>();

  constructor(deps: LeaseOwnersDependencies) {
    this.deps = deps;
  }

  /** `undefined` while this director knows no number of the user. */
  find(user: Identity): LeaseOwner | undefined {
    const known = this.known.get(user);
    if (known !== undefined) return known;
    for (let owner = preferredOwner(user); ; owner = nextOwner(owner)) {
      const record = this.deps.machine.get(keyOf(owner));
      if (record === undefined) return undefined;
      if (Buffer.compare(record.value, recordOf(owner, user).value) !== 0) continue;
      this.known.set(user, owner);
      return owner;
    }
  }

  /** Calls `submit` with the remaining timeout once the user has a number, usually synchronously. Any error goes to `settle`. */
  identify(
    user: Identity,
    options: WriteOptions,
    settle: CommandSettle,
    submit: (options: WriteOptions) => void,
  ): void {
    const fail = (error: unknown): void => settle.reject(RpcError.from(error));
    try {
      if (this.find(user) !== undefined) submit(options);
      else this.register(user, options).then(submit).catch(fail);
    } catch (error) {
      fail(error);
    }
  }

  private async register(user: Identity, options: WriteOptions): Promise<WriteOptions> {
    const { clock } = this.deps;
    const endMs = clock.nowMs() + options.timeoutMs;
    const leftMs = (): number => Math.max(1, endMs - clock.nowMs());
    let owner = preferredOwner(user);
    while (!(await this.claim(owner, user, leftMs()))) owner = nextOwner(owner);
    this.known.set(user, owner);
    return { ...options, timeoutMs: leftMs() };
  }

  /** Takes a number if it is free. Returns whether the user has it. */
  private async claim(owner: LeaseOwner, user: Identity, timeoutMs: number): Promise<boolean> {
    const put = recordOf(owner, user);
    const compare = [{ target: 'exists', key: put.key, operand: false }] as const;
    const command = { type: 'txn', compare, thenOps: [put], elseOps: [rangeOp(singleKey(put.key))] } as const;
    const { answer } = await this.deps.execute(command, { timeoutMs }).catch((cause: unknown) => {
      // The user's own command has not been proposed.
      throw RpcError.from(cause).copy({ maybeExecuted: false, cause });
    });
    const { succeeded, replies } = answer as TxnReply;
    return succeeded || (replies[0] as RangeReply).items.some(({ value }) => Buffer.compare(value, put.value) === 0);
  }
}

function keyOf(owner: LeaseOwner): string {
  return `${OWNER_KEYS.from}${owner}`;
}

function recordOf(owner: LeaseOwner, { role, id }: Identity) {
  return jsonPut(keyOf(owner), `${role}:${id}`);
}
