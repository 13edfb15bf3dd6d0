import * as v from 'valibot';
import { FlotillaError, type NodeId, unsupportedFormat } from '../base/index.js';
import type { DurableRecord } from '../storage/index.js';

const clusterSchema = v.object({
  id: v.string(),
  /** The data ids of the founders, by node. Empty on a director that joined later. */
  founders: v.record(v.string(), v.string()),
  /** The member id of this director in each group, by group id. */
  members: v.record(v.string(), v.pipe(v.number(), v.safeInteger(), v.minValue(1))),
});

const recordSchema = v.object({
  version: v.literal(1),
  node: v.string(),
  dataId: v.string(),
  /**
   * The whole data id, while `dataId` lacks its time: until the director belongs to a cluster. A version that does not
   * derive the first revision from that time must not present it to the other founders.
   */
  timedDataId: v.optional(v.string()),
  cluster: v.optional(clusterSchema),
  /** The last known addresses of the directors, by node. */
  addresses: v.record(v.string(), v.string()),
  /** The version of Flotilla that last ran with the directory. */
  release: v.optional(v.string()),
  /** The address at which this director bootstrapped its cluster, if that began without data. */
  bootstrapAddress: v.optional(v.string()),
  /** The other directors of a cluster in which this one turned out to be a member that has lost its data. */
  formerPeers: v.optional(v.array(v.string())),
});

/** What a director stores about itself: its identity, its cluster, and the addresses of all its directors. */
export type NodeRecord = v.InferOutput<typeof recordSchema>;
export type ClusterRecord = v.InferOutput<typeof clusterSchema>;

/** The record of one data directory. It is kept in memory and written after every change. */
export class NodeRecordStore {
  private readonly file: DurableRecord;
  private current: NodeRecord;

  private constructor(file: DurableRecord, current: NodeRecord) {
    this.file = file;
    this.current = current;
  }

  /**
   * Reads the record, or creates it with a new data id.
   *
   * @throws FlotillaError `DATA_DIR_FOREIGN` when it belongs to another node or cannot be read
   */
  static async open(file: DurableRecord, node: NodeId, newDataId: () => string): Promise<NodeRecordStore> {
    const found = await file.read();
    if (found === undefined) {
      const memory = new NodeRecordStore(file, { version: 1, node, dataId: newDataId(), addresses: {} });
      await memory.write({});
      return memory;
    }
    const record = parseRecord(found);
    if (record.node !== node) {
      const message = `the data directory belongs to director ${record.node}, not to ${node}; check --data and --id`;
      throw new FlotillaError('DATA_DIR_FOREIGN', message);
    }
    return new NodeRecordStore(file, record);
  }

  /** Reads the record of any director. Returns `undefined` when there is none. @throws FlotillaError `DATA_DIR_FOREIGN` */
  static async read(file: DurableRecord): Promise<NodeRecordStore | undefined> {
    const found = await file.read();
    return found === undefined ? undefined : new NodeRecordStore(file, parseRecord(found));
  }

  get record(): NodeRecord {
    return this.current;
  }

  /** Records which version of Flotilla uses the directory, once it has been opened. Rejects as `opening` does. */
  async recordRelease<T>(release: string, opening: Promise<T>): Promise<T> {
    const opened = await opening.catch((error: unknown) => {
      throw withRelease(error, this.current);
    });
    if (this.current.release === release) return opened;
    // The version only improves an error message, so a full disk must not prevent the start.
    await this.write({ release }).catch((error: FlotillaError) => {
      if (error.code !== 'DISK_FULL') throw error;
    });
    return opened;
  }

  /** With a new cluster id, as after a recovery, the record forgets how the previous cluster began. */
  async write(change: Partial<Omit<NodeRecord, 'version' | 'node' | 'dataId'>>): Promise<void> {
    const { bootstrapAddress, formerPeers, ...lasting } = this.current;
    const isNewCluster = change.cluster !== undefined && change.cluster.id !== lasting.cluster?.id;
    this.current = { ...(isNewCluster ? lasting : this.current), ...change };
    const { dataId, cluster } = this.current;
    const untimed = { dataId: dataId.split('.')[0], timedDataId: dataId };
    await this.file.write(cluster === undefined ? { ...this.current, ...untimed } : this.current);
  }
}

/** Adds to a `FORMAT_UNSUPPORTED` error which version of Flotilla ran with the directory. */
function withRelease(error: unknown, { release }: NodeRecord): unknown {
  if (!(error instanceof FlotillaError) || error.code !== 'FORMAT_UNSUPPORTED' || release === undefined) return error;
  const message = `${error.message}; the data directory was last used by Flotilla ${release}`;
  return new FlotillaError('FORMAT_UNSUPPORTED', message, { cause: error });
}

function parseRecord(found: unknown): NodeRecord {
  const parsed = v.safeParse(recordSchema, found);
  if (parsed.success) {
    const { timedDataId, ...record } = parsed.output;
    return { ...record, dataId: timedDataId ?? record.dataId };
  }
  const { version, release } = (found ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof version === 'number' && version !== 1) {
    throw unsupportedFormat('node.json', version, 1, typeof release === 'string' ? release : undefined);
  }
  const message = 'node.json in the data directory is not a record of a director; restore it from a copy';
  throw new FlotillaError('DATA_DIR_FOREIGN', message);
}
