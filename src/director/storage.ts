import { types } from 'node:util';
import { FlotillaError, LIMITS } from '../base/index.js';
import type { GroupId, LogStore, SnapshotStore, StateMachine } from '../raft/index.js';
import type { DurableRecord } from '../storage/index.js';

/** The storage for everything that must survive the director's process. */
export interface DirectorStorage {
  readonly record: DurableRecord;
  /** The file of `ResumptionState`. In-memory storage has none. */
  readonly resumption?: DurableRecord;
  /** Returns the stores of one group without opening them. Every call returns the same location. */
  group(id: GroupId): Promise<GroupStores>;
  /** Returns the backup from which a new cluster is bootstrapped, or `undefined`. */
  initialState(): Promise<InitialState | undefined>;
  /** Returns the free and total disk space. Not implemented by in-memory storage. */
  diskSpace?(): DiskSpace | undefined;
  /** Releases the storage for other processes. Idempotent. */
  close(): Promise<void>;
}

export interface DiskSpace {
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

export interface GroupStores {
  readonly store: LogStore;
  readonly snapshots: SnapshotStore;
}

export interface InitialState {
  readonly checksum: string;
  /** The chunks of a snapshot of the metadata machine. */
  chunks(): AsyncIterable<Uint8Array>;
  /** The snapshots of the user's groups, by group id. */
  readonly groups: ReadonlyMap<number, Pick<StateMachine, 'snapshot'>>;
}

/** Creates storage in memory, for a director whose cluster ends with its process. */
export function volatileStorage(newStores: () => GroupStores): DirectorStorage {
  let record: unknown;
  const groups = new Map<GroupId, GroupStores>();
  return {
    record: {
      read: async () => record,
      write: async (value) => {
        record = value;
      },
    },
    group: async (id) => groups.getOrInsertComputed(id, newStores),
    initialState: async () => undefined,
    close: async () => undefined,
  };
}

/** A user's own Raft group. Every director of the cluster runs it, with its own instance of the state machine. */
export interface UserGroup {
  /** An id from 1 to 65,535, which must be the same on all directors and must never change. */
  readonly id: number;
  /** The name in status and logs. Default: `group-ID`. */
  readonly name?: string | undefined;
  readonly machine: StateMachine;
}

/** @throws FlotillaError `OPTION_INVALID` */
export function checkUserGroups(groups: readonly UserGroup[]): void {
  const seen = new Set<number>();
  for (const { id, machine } of groups) {
    if (!Number.isInteger(id) || id < 1 || id > LIMITS.groupIdMax) {
      throw new FlotillaError('OPTION_INVALID', `option groups has id ${id}; allowed: 1..${LIMITS.groupIdMax}`);
    }
    if (seen.has(id)) throw new FlotillaError('OPTION_INVALID', `option groups has id ${id} twice`);
    if (typeof machine?.apply !== 'function') {
      throw new FlotillaError('OPTION_INVALID', `option groups: group ${id} has no state machine`);
    }
    if (types.isGeneratorFunction(machine.snapshot)) {
      const cause =
        'is a generator, which would read the state too late; copy the state, and return Readable.from(chunks)';
      throw new FlotillaError('OPTION_INVALID', `option groups: snapshot() of group ${id} ${cause}`);
    }
    seen.add(id);
  }
}
