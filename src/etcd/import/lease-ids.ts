import { type KvMachine, RESERVED_PREFIX } from '../../metadata/index.js';
import { type Int64, int64Of } from '../protobuf/schema.js';

/**
 * Translates between the lease IDs that etcd clients see and those of the metadata. etcd generates 63-bit IDs, and the metadata
 * has 52 for them, so an import gives each such lease an alias. All other IDs stand for themselves.
 */
export class LeaseIds {
  private readonly ids: Int64[] = [];
  private readonly aliases = new Map<Int64, number>();
  /** Where the table is still to be read from. */
  private machine: Pick<KvMachine, 'get' | 'revision'> | undefined;

  /** @param machine has the table of an import, if there was one. Default: an empty table */
  constructor(machine?: Pick<KvMachine, 'get' | 'revision'>) {
    this.machine = machine;
  }

  /** The metadata's number for a client's ID. It is not a safe integer if no lease can have that ID. */
  toInternal(id: Int64): number {
    if (needsNoAlias(id)) return Number(id);
    this.load();
    const alias = this.aliases.get(id);
    if (alias !== undefined) return alias;
    return typeof id === 'bigint' || this.ids[id - FIRST_ALIAS] !== undefined ? NO_LEASE : id;
  }

  /** The ID under which clients know a lease of the metadata. */
  toExternal(lease: number): Int64 {
    if (lease < FIRST_ALIAS) return lease;
    this.load();
    return this.ids[lease - FIRST_ALIAS] ?? lease;
  }

  /** Like {@link toInternal}, during an import: it gives the ID an alias if it needs one. */
  importId(id: Int64): number {
    if (needsNoAlias(id)) return Number(id);
    return this.aliases.getOrInsertComputed(id, () => FIRST_ALIAS + this.ids.push(id) - 1);
  }

  /** The table as records of the cluster. Each has a list of IDs, sorted by alias. */
  *records(): Generator<{ readonly key: string; readonly value: Buffer }> {
    for (let part = 0; part * IDS_PER_RECORD < this.ids.length; part += 1) {
      const ids = this.ids.slice(part * IDS_PER_RECORD, (part + 1) * IDS_PER_RECORD);
      const value = Buffer.alloc(ids.length * 8);
      for (const [at, id] of ids.entries()) value.writeBigInt64BE(BigInt(id), at * 8);
      yield { key: RECORD_PREFIX + part, value };
    }
  }

  /** The table is part of a cluster's first state and never changes. A director that joins has no state at first. */
  private load(): void {
    const { machine } = this;
    if (machine === undefined || machine.revision === 0) return;
    this.machine = undefined;
    for (let part = 0; ; part += 1) {
      const item = machine.get(RECORD_PREFIX + part);
      if (item === undefined) return;
      const value = Buffer.from(item.value);
      for (let at = 0; at < value.length; at += 8) this.importId(int64Of(value.readBigInt64BE(at)));
    }
  }
}

function needsNoAlias(id: Int64): boolean {
  return typeof id === 'number' && id >= 0 && id < FIRST_ALIAS;
}

/** Aliases are the last IDs below those of Flotilla's own clients. */
const FIRST_ALIAS = 2 ** 52 - 2 ** 32;
const NO_LEASE = 2 ** 53;
/** Backups keep the records whose keys begin with `imported/`. */
const RECORD_PREFIX = `${RESERVED_PREFIX}imported/leases/`;
const IDS_PER_RECORD = 65_536;
