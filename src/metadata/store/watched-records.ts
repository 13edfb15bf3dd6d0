import type { KvWatch } from '../machine/watch.js';
import { jsonPut } from '../protocol/json-records.js';
import { type KeyValue, prefixRange, singleKey } from '../protocol/key-value.js';

import type { MetadataStore } from './metadata-store.js';

/** The decoded records under a prefix in this director's replica. Every change reloads all of them. */
export class WatchedRecords<T> {
  private readonly metadata: Pick<MetadataStore, 'machine' | 'watch'>;
  private readonly prefix: string;
  private readonly decode: (item: KeyValue) => T | undefined;
  private readonly onChange: () => void;
  private kvWatch: KvWatch;
  private byName: ReadonlyMap<string, T> = new Map();
  /** The revision of each decoded record, by name. */
  private revisions = new Map<string, number>();

  /**
   * @param decode returns `undefined` for a record that this version cannot read
   * @param onChange called after each change, while an entry is being applied: it must not throw
   */
  constructor(
    metadata: Pick<MetadataStore, 'machine' | 'watch'>,
    prefix: string,
    decode: (item: KeyValue) => T | undefined,
    onChange: () => void,
  ) {
    this.metadata = metadata;
    this.prefix = prefix;
    this.decode = decode;
    this.onChange = onChange;
    this.read();
    this.kvWatch = this.watch();
  }

  /** The records in key order, indexed by the key without the prefix. An unchanged record keeps its object identity. */
  get records(): ReadonlyMap<string, T> {
    return this.byName;
  }

  /** The revision at which a record was written; 0 when there is none. */
  revisionOf(name: string): number {
    return this.revisions.get(name) ?? 0;
  }

  close(): void {
    this.kvWatch.cancel();
  }

  private read(): void {
    const found = new Map<string, T>();
    const revisions = new Map<string, number>();
    for (const item of this.metadata.machine.items(prefixRange(this.prefix))) {
      const name = item.key.slice(this.prefix.length);
      const known = this.revisions.get(name) === item.modRevision ? this.byName.get(name) : undefined;
      const record = known ?? this.decode(item);
      if (record === undefined) continue;
      found.set(name, record);
      revisions.set(name, item.modRevision);
    }
    this.byName = found;
    this.revisions = revisions;
  }

  private watch(): KvWatch {
    const { machine } = this.metadata;
    const options = { range: prefixRange(this.prefix), fromRevision: machine.revision + 1 };
    const watch = this.metadata.watch(options, () => this.catchUp());
    watch.poll(1);
    return watch;
  }

  private catchUp(): void {
    let isChanged = false;
    for (;;) {
      const answer = this.kvWatch.poll(EVENTS_PER_POLL);
      if (answer.type === 'compacted') {
        this.kvWatch.cancel();
        this.kvWatch = this.watch();
        isChanged = true;
        break;
      }
      if (answer.events.length > 0) isChanged = true;
      if (!answer.more) break;
    }
    if (!isChanged) return;
    this.read();
    this.onChange();
  }
}

/** What {@link writeRecord} needs of the metadata. */
export interface RecordWriter extends Pick<MetadataStore, 'execute'> {
  readonly group: Pick<MetadataStore['group'], 'readBarrier'>;
}

/**
 * Writes a record as JSON, or deletes it without `content`. Resolves when this director's replica has the change, which
 * on a follower is later than the leader's reply.
 *
 * @throws RpcError as `MetadataStore.execute` and `ReplicatedGroup.readBarrier`
 */
export async function writeRecord(metadata: RecordWriter, key: string, content: unknown): Promise<void> {
  await metadata.execute(
    content === undefined ? { type: 'delete', range: singleKey(key), returnPrevious: false } : jsonPut(key, content),
  );
  await metadata.group.readBarrier('linearizable');
}

const EVENTS_PER_POLL = 100;
