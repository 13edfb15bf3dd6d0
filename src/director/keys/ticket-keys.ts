import { createHmac } from 'node:crypto';
import {
  type Clock,
  Listeners,
  type Logger,
  type NodeId,
  type NodeRole,
  type Random,
  RpcError,
  type Timer,
} from '../../base/index.js';
import {
  ClusterTime,
  type Comparison,
  jsonPut,
  type KeyValue,
  type MetadataStore,
  RESERVED_PREFIX,
  readJson,
  WatchedRecords,
} from '../../metadata/index.js';
import type { TicketKey, WorkerTicketKeys } from '../../registry/index.js';

export interface TicketKeysDependencies {
  /** This director. */
  readonly node: NodeId;
  readonly metadata: Pick<MetadataStore, 'execute' | 'group' | 'machine' | 'watch'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** How often the master key is replaced. 0 keeps the first one forever. */
  readonly rotationMs: number;
  /** The revision of the key that the director already uses. Older ones are skipped while the log is replayed. */
  readonly usedRevision?: number | undefined;
  /** Called with each new key of this director, including the first. It must not throw. */
  readonly onKey: (key: TicketKey, revision: number) => void;
}

/**
 * The keys that encrypt TLS session tickets. Each node has its own key, so a ticket is valid only at the node that
 * issued it, even after a restart of that node. This matters because a ticket contains the certificate of the client: a
 * node that could issue tickets for another one could impersonate any client there.
 *
 * All keys are derived from one master key, which is stored in the metadata under `\0ticketKeys/master` and never
 * leaves the directors. Workers receive their keys with their leases. The leader rotates the master key periodically,
 * so that a stolen key decrypts only recent 0-RTT data. The previous one is not stored, because an endpoint can use
 * only one key.
 */
export class TicketKeys implements WorkerTicketKeys {
  /** Called when this director learns of new keys. */
  readonly changes = new Listeners();
  private readonly deps: TicketKeysDependencies;
  private readonly watched: WatchedRecords<MasterKey>;
  private readonly stopListening: () => void;
  /** The cluster time while this director is the leader. */
  private time: ClusterTime | undefined;
  private timer: Timer | undefined;
  /** The last two master keys that this process has seen, the current one first. */
  private recent: readonly MasterKey[] = [];
  private revisionMin: number;
  private isCreating = false;
  private isClosed = false;

  constructor(deps: TicketKeysDependencies) {
    this.deps = deps;
    this.revisionMin = deps.usedRevision ?? 0;
    const { group } = deps.metadata;
    this.watched = new WatchedRecords(deps.metadata, TICKET_KEYS_PREFIX, decodeKey, () => this.changed());
    this.stopListening = group.onLeadership(() => this.follow());
    this.useOwn();
    this.follow();
  }

  /** Identifies the master key. `undefined` until a leader has created the first one. */
  get currentId(): string | undefined {
    return this.master?.id;
  }

  forWorker(id: NodeId, certificate: NodeId): TicketKey | undefined {
    return this.derive('worker', workerName(id, certificate));
  }

  /** The keys that a worker may have: the current one, or the previous one if it has not renewed its lease since. */
  heldByWorker(id: NodeId, certificate: NodeId): Uint8Array[] {
    return this.recent.flatMap((master) => this.derive('worker', workerName(id, certificate), master)?.key ?? []);
  }

  /**
   * Replaces all keys now. Existing sessions become invalid, and their clients make full handshakes. Workers get
   * their new keys when they renew their leases.
   *
   * @throws RpcError as `MetadataStore.execute`
   */
  async rotate(): Promise<void> {
    const { metadata, clock } = this.deps;
    const time = this.time ?? new ClusterTime(metadata.machine.clockMs, clock.nowMs());
    await this.put(time, []);
  }

  /** From now on the metadata decides, even if a repair has taken it back before `usedRevision`. */
  onReplayed(): void {
    this.revisionMin = 0;
    this.useOwn();
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    this.stopListening();
    this.watched.close();
  }

  private get master(): MasterKey | undefined {
    return this.watched.records.get(MASTER);
  }

  private derive(role: NodeRole, id: string, master = this.master): TicketKey | undefined {
    if (master === undefined) return undefined;
    // HMAC-SHA-384 returns exactly the 48 bytes that a ticket key has.
    return { id: master.id, key: createHmac('sha384', master.key).update(`${role}/${id}`).digest() };
  }

  private useOwn(): void {
    const { master, recent } = this;
    if (master !== undefined && master.id !== recent[0]?.id) this.recent = [master, ...recent.slice(0, 1)];
    const own = this.derive('director', this.deps.node);
    const revision = master?.revision ?? 0;
    if (own !== undefined && revision >= this.revisionMin) this.deps.onKey(own, revision);
  }

  private follow(): void {
    const { metadata, clock } = this.deps;
    if (!metadata.group.leadership.isLeading) this.time = undefined;
    else this.time ??= new ClusterTime(metadata.machine.clockMs, clock.nowMs());
    this.plan();
  }

  private changed(): void {
    this.useOwn();
    this.changes.emit();
    this.plan();
  }

  /**
   * Schedules the next master key if this director is the leader. The age of the current key is measured in cluster
   * time, which continues across leader changes.
   */
  private plan(): void {
    const { clock, rotationMs } = this.deps;
    this.timer?.cancel();
    this.timer = undefined;
    const { master, time } = this;
    if (this.isClosed || time === undefined || (master !== undefined && rotationMs === 0)) return;
    // Cluster time advances with the commands that contain it, so the time of a new leader may precede the creation of
    // the key.
    const ageMs = master === undefined ? rotationMs : Math.max(0, time.at(clock.nowMs()) - master.madeAtMs);
    this.timer = clock.setTimer(Math.max(0, rotationMs - ageMs), () => void this.createMaster(time), { unref: true });
  }

  private async createMaster(time: ClusterTime): Promise<void> {
    if (this.isCreating) return;
    this.isCreating = true;
    const { clock, logger } = this.deps;
    try {
      // This fails when another leader has created a key in the meantime.
      const operand = this.master?.revision ?? 0;
      await this.put(time, [{ target: 'modRevision', key: MASTER_KEY, operator: '=', operand }]);
    } catch (thrown) {
      logger.debug({ error: RpcError.from(thrown).message }, 'no new session ticket keys yet');
      if (!this.isClosed) this.timer = clock.setTimer(RETRY_MS, () => this.plan(), { unref: true });
    } finally {
      this.isCreating = false;
    }
  }

  private async put(time: ClusterTime, compare: readonly Comparison[]): Promise<void> {
    const { metadata, clock, random } = this.deps;
    const id = Buffer.from(random.bytes(8)).toString('hex');
    const key = Buffer.from(random.bytes(TICKET_KEY_BYTES)).toString('base64');
    const put = jsonPut(MASTER_KEY, { id, key, madeAtMs: time.at(clock.nowMs()) });
    await metadata.execute({ type: 'txn', compare, thenOps: [put], elseOps: [] });
  }
}

interface MasterKey extends TicketKey {
  readonly revision: number;
  /** The cluster time at which the key was created. */
  readonly madeAtMs: number;
}

/** Unambiguous, because ids contain no slash. */
function workerName(id: NodeId, certificate: NodeId): string {
  return id === certificate ? id : `${certificate}/${id}`;
}

function decodeKey(item: KeyValue): MasterKey | undefined {
  return readJson(item.value, ({ id, key, madeAtMs }) => {
    const bytes = Buffer.from(String(key), 'base64');
    if (bytes.length !== TICKET_KEY_BYTES) return undefined;
    return { id: String(id), key: bytes, madeAtMs: Number(madeAtMs), revision: item.modRevision };
  });
}

const TICKET_KEYS_PREFIX = `${RESERVED_PREFIX}ticketKeys/`;
const MASTER = 'master';
const MASTER_KEY = TICKET_KEYS_PREFIX + MASTER;
const TICKET_KEY_BYTES = 48;
const RETRY_MS = 1_000;
