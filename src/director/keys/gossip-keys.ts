import { type Clock, Listeners, type Logger, type Random, RpcError, type Timer } from '../../base/index.js';
import {
  jsonPut,
  type KeyValue,
  type MetadataStore,
  RESERVED_PREFIX,
  readJson,
  WatchedRecords,
} from '../../metadata/index.js';

export interface GossipKeysDependencies {
  readonly metadata: Pick<MetadataStore, 'execute' | 'group' | 'machine' | 'watch'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Time for all nodes to learn of one rotation step before the next. It must be longer than two lease periods. */
  readonly stepMs: number;
  /** Aborted when the director stops serving. Workers then learn of no further step from it. */
  readonly ending: AbortSignal;
  /** Called with each new set of keys, including the first. It must not throw. */
  readonly onKeys: (keys: GossipKeySet) => void;
}

/** The keys that encrypt gossip datagrams. The first one is used for sending. */
export interface GossipKeySet {
  /** Increases with every rotation step. */
  readonly version: number;
  readonly keys: readonly Uint8Array[];
}

/**
 * The gossip keys of the cluster, stored in the metadata under `\0gossip/keys`. Directors read them there, and workers
 * receive them with their leases. Rotation needs no downtime, because every node accepts all keys that it has. The
 * leader drives the steps: all nodes get the new key, then all use it for sending, then the old one is removed.
 */
export class GossipKeys {
  /** Called when this director learns of new keys. */
  readonly changes = new Listeners<[version: number]>();
  private readonly deps: GossipKeysDependencies;
  private readonly watched: WatchedRecords<StoredKeys>;
  private readonly stopListening: () => void;
  private timer: Timer | undefined;
  private isClosed = false;

  constructor(deps: GossipKeysDependencies) {
    this.deps = deps;
    this.watched = new WatchedRecords(deps.metadata, GOSSIP_PREFIX, decodeKeys, () => this.changed());
    this.stopListening = deps.metadata.group.onLeadership(() => this.plan());
    this.changed();
  }

  /** The current keys, or `undefined` until a leader has created the first ones. */
  get current(): GossipKeySet | undefined {
    return this.stored;
  }

  /**
   * Starts to replace the key. This takes two steps of `stepMs`.
   *
   * @throws RpcError `MEMBERSHIP_BUSY` while a rotation is in progress, and any error from `MetadataStore.execute`
   */
  async rotate(): Promise<{ readonly version: number }> {
    const { stored } = this;
    if (stored === undefined) throw RpcError.of('MEMBERSHIP_BUSY', 'the cluster has no gossip key yet');
    if (stored.step !== 'stable') throw RpcError.of('MEMBERSHIP_BUSY', 'a rotation of the gossip key is in progress');
    const [sealing] = stored.keys as [Uint8Array];
    await this.write({ step: 'installed', keys: [sealing, this.newKey()] }, stored);
    return { version: stored.version + 1 };
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    this.stopListening();
    this.watched.close();
  }

  private get stored(): StoredKeys | undefined {
    return this.watched.records.get(KEYS);
  }

  private changed(): void {
    const { stored } = this;
    if (stored !== undefined) {
      this.deps.onKeys(stored);
      this.changes.emit(stored.version);
    }
    this.plan();
  }

  /** The leader takes the next step once all nodes have had time to learn of the previous one. */
  private plan(): void {
    const { metadata, clock, stepMs } = this.deps;
    this.timer?.cancel();
    this.timer = undefined;
    if (this.isClosed || !metadata.group.leadership.isLeading) return;
    const { stored } = this;
    if (stored?.step === 'stable') return;
    // A new leader does not know when the last step was taken, so it waits the full interval again.
    const waitMs = stored === undefined ? 0 : stepMs;
    this.timer = clock.setTimer(waitMs, () => void this.advance(), { unref: true });
  }

  private async advance(): Promise<void> {
    if (this.deps.ending.aborted) return;
    const { stored } = this;
    try {
      if (stored === undefined) await this.write({ step: 'stable', keys: [this.newKey()] }, undefined);
      else if (stored.step === 'installed')
        await this.write({ step: 'used', keys: [...stored.keys].reverse() }, stored);
      else if (stored.step === 'used') await this.write({ step: 'stable', keys: stored.keys.slice(0, 1) }, stored);
    } catch (thrown) {
      this.deps.logger.debug({ error: RpcError.from(thrown).message }, 'the gossip keys could not be updated yet');
      if (!this.isClosed) this.timer = this.deps.clock.setTimer(RETRY_MS, () => this.plan(), { unref: true });
    }
  }

  private async write(
    { step, keys }: Pick<StoredKeys, 'step' | 'keys'>,
    before: StoredKeys | undefined,
  ): Promise<void> {
    const version = (before?.version ?? 0) + 1;
    const encoded = keys.map((key) => Buffer.from(key).toString('base64'));
    const key = GOSSIP_PREFIX + KEYS;
    const compare = [{ target: 'modRevision', key, operator: '=', operand: before?.revision ?? 0 }] as const;
    const put = jsonPut(key, { version, step, keys: encoded });
    await this.deps.metadata.execute({ type: 'txn', compare, thenOps: [put], elseOps: [] });
  }

  private newKey(): Uint8Array {
    return this.deps.random.bytes(KEY_BYTES);
  }
}

interface StoredKeys extends GossipKeySet {
  readonly step: 'stable' | 'installed' | 'used';
  readonly revision: number;
}

function decodeKeys(item: KeyValue): StoredKeys | undefined {
  return readJson(item.value, ({ version, step, keys }) => {
    if (!Array.isArray(keys) || keys.length === 0 || !STEPS.has(String(step))) return undefined;
    const decoded = keys.map((key) => Buffer.from(String(key), 'base64'));
    if (decoded.some((key) => key.length !== KEY_BYTES)) return undefined;
    return { version: Number(version), step: step as StoredKeys['step'], keys: decoded, revision: item.modRevision };
  });
}

const STEPS: ReadonlySet<string> = new Set(['stable', 'installed', 'used']);
const GOSSIP_PREFIX = `${RESERVED_PREFIX}gossip/`;
const KEYS = 'keys';
const KEY_BYTES = 32;
const RETRY_MS = 1_000;
