import {
  Backoff,
  type Clock,
  formatAddress,
  Listeners,
  type Logger,
  type NodeId,
  type Random,
  RpcError,
  type SocketAddress,
} from '../../base/index.js';
import {
  type Comparison,
  type KeyValue,
  type KvCommand,
  type MetadataStore,
  RESERVED_PREFIX,
  readJson,
  singleKey,
  WatchedRecords,
} from '../../metadata/index.js';
import type { BackoffOptions } from '../../rpc/index.js';

/** Where a director can be reached. Stored as JSON under the key `\0directors/<id>`. */
export interface DirectorRecord {
  readonly id: NodeId;
  /** Never a wildcard address. */
  readonly address: SocketAddress;
  readonly bulkPort: number | undefined;
  readonly version: string;
  /** The highest metadata command level that it can apply. A stored record without it has level 1. */
  readonly commandLevel: number;
  /** The URL for etcd clients, if it serves them. */
  readonly etcd?: string | undefined;
}

export interface DirectorDirectoryDependencies {
  readonly metadata: Pick<MetadataStore, 'execute' | 'group' | 'machine' | 'watch'>;
  /** Backoff between attempts to publish the record of this director. */
  readonly reconnect: BackoffOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** The directors of the cluster. Each publishes its own record in the replicated metadata. */
export class DirectorDirectory {
  private readonly deps: DirectorDirectoryDependencies;
  private readonly watched: WatchedRecords<DirectorRecord>;
  private readonly listeners = new Listeners();
  private readonly ended = new AbortController();
  private formatted: readonly string[] = [];
  /** The record that this director publishes. */
  private own: DirectorRecord | undefined;

  constructor(deps: DirectorDirectoryDependencies) {
    this.deps = deps;
    this.watched = new WatchedRecords(deps.metadata, DIRECTORS_PREFIX, decodeDirector, () => this.changed());
    this.formatted = this.format();
  }

  /** All records, sorted by id. */
  list(): readonly DirectorRecord[] {
    return [...this.watched.records.values()];
  }

  /** `HOST:PORT` of each director. Returns the same array until something changes. */
  get addresses(): readonly string[] {
    return this.formatted;
  }

  addressOf(id: NodeId): SocketAddress | undefined {
    return this.watched.records.get(id)?.address;
  }

  /**
   * The highest command level that all of these directors can apply, and the conditions that hold as long as none of
   * their records changes.
   */
  commandLevelOf(directors: readonly NodeId[]): { readonly level: number; readonly unchanged: readonly Comparison[] } {
    const level = Math.min(...directors.map((id) => this.watched.records.get(id)?.commandLevel ?? 1));
    const unchanged = directors.map((id) => {
      const operand = this.watched.revisionOf(id);
      return { target: 'modRevision', key: DIRECTORS_PREFIX + id, operator: '=', operand } as const;
    });
    return { level, unchanged };
  }

  /** Whether all directors with a record know commands of this level; `undefined` while there is no record. */
  allSupport(level: number): boolean | undefined {
    const records = this.list();
    return records.length === 0 ? undefined : records.every(({ commandLevel }) => commandLevel >= level);
  }

  /** Calls `listener`, which must not throw, after each change. Returns a function that removes it. */
  onChange(listener: () => void): () => void {
    return this.listeners.add(listener);
  }

  /**
   * Publishes the record of this director, unless the directory has it already. Retries until that succeeds or the
   * directory is closed, because a director that starts may have to wait for the others. Of several records the last
   * one wins, however long the earlier ones take.
   *
   * @param mayReplace decides, by the address in the director's previous record, whether to publish
   */
  async publish(self: DirectorRecord, mayReplace: (at: SocketAddress) => Promise<boolean>): Promise<void> {
    const { metadata, reconnect, logger } = this.deps;
    const key = DIRECTORS_PREFIX + self.id;
    this.own = self;
    const backoff = new Backoff(this.deps, reconnect);
    while (!this.ended.signal.aborted) {
      try {
        await metadata.group.readBarrier('linearizable');
        const known = this.watched.records.get(self.id);
        if (known !== undefined && !(await mayReplace(known.address))) return;
        const value = encodeDirector(this.own);
        if (known !== undefined && encodeDirector(known) === value) return;
        await metadata.execute({ type: 'put', key, value: Buffer.from(value), lease: 0, returnPrevious: false });
        return;
      } catch (thrown) {
        logger.debug(
          { error: RpcError.from(thrown).message },
          'the address of this director could not be published yet',
        );
        await backoff.wait(this.ended.signal);
      }
    }
  }

  /**
   * Deletes the record of a director that was removed from the cluster. For its own record it does not wait: a removed
   * director may never reach a leader again, and the next one cleans up.
   *
   * @throws RpcError as `MetadataStore.execute`
   */
  async remove(id: NodeId): Promise<void> {
    const removed = this.deps.metadata.execute(removalOf(id));
    if (id === this.own?.id) removed.catch(() => undefined);
    else await removed;
  }

  close(): void {
    this.ended.abort();
    this.watched.close();
    this.listeners.clear();
  }

  private changed(): void {
    this.formatted = this.format();
    this.listeners.emit();
  }

  private format(): readonly string[] {
    return this.list().map(({ address }) => formatAddress(address));
  }
}

/** The command that deletes the record of a director. */
export function removalOf(director: NodeId): KvCommand {
  return { type: 'delete', range: singleKey(DIRECTORS_PREFIX + director), returnPrevious: false };
}

function encodeDirector({ id, address, bulkPort, version, commandLevel, etcd }: DirectorRecord): string {
  const { host, port } = address;
  return JSON.stringify({ id, address: { host, port }, bulkPort, version, commandLevel, etcd });
}

function decodeDirector(item: KeyValue): DirectorRecord | undefined {
  return readJson(item.value, (json: unknown) => {
    const { id, address, bulkPort, version, commandLevel = 1, etcd } = json as DirectorRecord;
    const { host, port } = address;
    if (DIRECTORS_PREFIX + id !== item.key || typeof host !== 'string' || !Number.isInteger(port)) return undefined;
    const own = { id, address: { host, port }, bulkPort, version, commandLevel };
    return typeof etcd === 'string' ? { ...own, etcd } : own;
  });
}

const DIRECTORS_PREFIX = `${RESERVED_PREFIX}directors/`;
