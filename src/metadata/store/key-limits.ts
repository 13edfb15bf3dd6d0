import { type Clock, isRecord, LIMITS, RpcError } from '../../base/index.js';
import type { KvCommand, PutOp, TxnStep } from '../protocol/command.js';
import { readJson } from '../protocol/json-records.js';
import { keyOfText, textOfKey } from '../protocol/key-text.js';
import {
  ALL_KEYS,
  contains,
  type KeyRange,
  type KeyValue,
  prefixRange,
  RESERVED_PREFIX,
} from '../protocol/key-value.js';
import { KeyUsage } from './key-usage.js';
import type { MetadataStore } from './metadata-store.js';
import { type RecordWriter, WatchedRecords, writeRecord } from './watched-records.js';

/** A quota for all keys with a prefix. */
export interface KeyLimit {
  /** Maximum total size of these keys and their values, without the history. Default: no limit. */
  readonly bytesMax?: number | undefined;
  /** Default: no limit. */
  readonly keysMax?: number | undefined;
}

/** A quota and its current usage. */
export interface LimitedKeys extends KeyLimit {
  readonly prefix: string;
  readonly bytes: number;
  readonly keys: number;
}

/**
 * Enforces quotas on key prefixes. The quotas are stored as metadata records. Each director checks its clients' writes
 * before proposing them, so the state machine is unaware of quotas. Writes that other directors accept
 * concurrently may exceed a quota.
 */
export class KeyLimits {
  private readonly metadata: Pick<MetadataStore, 'machine' | 'watch'> & RecordWriter;
  private readonly clock: Clock;
  private readonly records: WatchedRecords<LimitedRange>;
  private inForce: readonly LimitedRange[] = [];

  constructor(metadata: Pick<MetadataStore, 'machine' | 'watch'> & RecordWriter, clock: Clock) {
    this.metadata = metadata;
    this.clock = clock;
    this.records = new WatchedRecords(
      metadata,
      LIMIT_KEYS.from,
      (item) => this.decode(item),
      () => this.replace(),
    );
    this.replace();
  }

  get isEmpty(): boolean {
    return this.inForce.length === 0;
  }

  /** All limits, sorted by prefix. */
  get all(): readonly LimitedKeys[] {
    return this.inForce.map(({ prefix, limit, usage: { bytes, keys } }) => ({ prefix, ...limit, bytes, keys }));
  }

  /** Checks what a command writes. @throws RpcError `KV_FULL` */
  check(command: KvCommand): void {
    if (command.type !== 'put' && command.type !== 'txn') return;
    const branches = command.type === 'put' ? [[command]] : [command.thenOps, command.elseOps].map(putsIn);
    for (const limited of this.inForce) {
      for (const branch of branches) {
        const puts = branch.filter(({ key }) => contains(limited.range, key));
        if (puts.length === 0) continue;
        checkPuts(limited, puts);
        limited.usage.expect(puts);
      }
    }
  }

  /**
   * Sets the limit for the keys with a prefix, or removes it without `limit`.
   *
   * @throws RpcError `INPUT_INVALID`; as `MetadataStore.execute`
   */
  async set(prefix: string, limit: KeyLimit | undefined): Promise<void> {
    const key = LIMIT_KEYS.from + keyOfText(prefix);
    if (prefix.startsWith(RESERVED_PREFIX) || key.length > LIMITS.kvKeyBytesMax) {
      throw RpcError.of('INPUT_INVALID', 'no user key can begin with this prefix');
    }
    if (limit !== undefined && prefix.endsWith('*')) {
      throw RpcError.of('INPUT_INVALID', 'a limit covers all keys that begin with its prefix; omit the trailing *');
    }
    const { records } = this.records;
    if (limit !== undefined && records.size >= LIMITS.kvKeyLimitsMax && !records.has(keyOfText(prefix))) {
      throw RpcError.of('INPUT_INVALID', `there are ${LIMITS.kvKeyLimitsMax} limits, and no more are allowed`);
    }
    await writeRecord(this.metadata, key, limit);
  }

  close(): void {
    this.records.close();
    for (const { usage } of this.inForce) usage.close();
  }

  private decode({ key, value }: KeyValue): LimitedRange | undefined {
    const limit = parseLimit(value);
    if (limit === undefined) return undefined;
    const prefix = key.slice(LIMIT_KEYS.from.length);
    const range = prefix === '' ? ALL_KEYS : prefixRange(prefix);
    const known = this.inForce.find((other) => other.range.from === range.from);
    return {
      prefix: textOfKey(prefix),
      range,
      limit,
      usage: known?.usage ?? new KeyUsage(this.metadata, this.clock, range),
    };
  }

  private replace(): void {
    const before = this.inForce;
    this.inForce = [...this.records.records.values()];
    const used = new Set(this.inForce.map(({ usage }) => usage));
    for (const { usage } of before) if (!used.has(usage)) usage.close();
  }
}

interface LimitedRange {
  readonly prefix: string;
  readonly range: KeyRange;
  readonly limit: KeyLimit;
  readonly usage: KeyUsage;
}

/** Writes that add nothing are always accepted, even above a limit that was lowered. */
function checkPuts({ prefix, limit, usage }: LimitedRange, puts: readonly PutOp[]): void {
  const { expected } = usage;
  const { bytesMax = Number.POSITIVE_INFINITY, keysMax = Number.POSITIVE_INFINITY } = limit;
  const { bytes, keys } = usage.growthBy(puts);
  const what = `the keys that begin with ${JSON.stringify(prefix)}`;
  if (bytes > 0 && expected.bytes + bytes > bytesMax) {
    throw RpcError.of('KV_FULL', `${what} use ${expected.bytes} of ${bytesMax} allowed bytes`);
  }
  if (keys > 0 && expected.keys + keys > keysMax) {
    throw RpcError.of(
      'KV_FULL',
      `there are ${expected.keys} of ${keysMax} allowed keys that begin with ${JSON.stringify(prefix)}`,
    );
  }
}

function putsIn(steps: readonly TxnStep[]): readonly PutOp[] {
  return steps.flatMap((step) => {
    if (step.type === 'txn') return putsIn([...step.thenOps, ...step.elseOps]);
    return step.type === 'put' ? [step] : [];
  });
}

/** A record that this version cannot read is ignored. */
function parseLimit(value: Uint8Array): KeyLimit | undefined {
  return readJson(value, (limit) => {
    if (!isRecord(limit)) return undefined;
    const { bytesMax, keysMax } = limit;
    return {
      ...(typeof bytesMax === 'number' ? { bytesMax } : {}),
      ...(typeof keysMax === 'number' ? { keysMax } : {}),
    };
  });
}

/** The key range of the records. Backups contain them. */
export const LIMIT_KEYS = { from: `${RESERVED_PREFIX}limits/`, to: `${RESERVED_PREFIX}limits0` } as const;
