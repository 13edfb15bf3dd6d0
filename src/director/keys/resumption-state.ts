import * as v from 'valibot';
import { isRecord, messageOf, type Timer } from '../../base/index.js';
import type { NodeRuntime } from '../../node/index.js';
import type { DurableRecord } from '../../storage/index.js';
import {
  createMemorySessionStore,
  isSessionWith,
  SESSION_AGE_MS_MAX,
  type SessionStore,
} from '../../transport/index.js';
import type { DirectorStorage } from '../storage.js';

/**
 * What a restarted director needs to resume TLS sessions before it has loaded its metadata: its own ticket key, and its
 * sessions with other directors. The file is a cache, whose loss costs only full handshakes. It gives a reader of the disk
 * nothing that the master key in the metadata does not.
 */
export class ResumptionState implements SessionStore {
  private readonly withDirectors = new Map<string, Uint8Array>();
  /** Separate and in memory, so that many workers neither evict the directors nor cause writes. */
  private readonly withWorkers = createMemorySessionStore();
  private own: OwnTicketKey | undefined;
  private disk: Disk | undefined;
  private timer: Timer | undefined;
  private hasFailed = false;

  /** The last key that the director has used. */
  get ticketKey(): OwnTicketKey | undefined {
    return this.own;
  }

  /** Reads the file, and keeps it up to date from now on. One that is unreadable, old or of another cluster is ignored. */
  async open(storage: Pick<DirectorStorage, 'record' | 'resumption'>, { clock, logger }: System): Promise<void> {
    const file = storage.resumption;
    if (file === undefined) return;
    this.disk = { file, clock, logger };
    const parsed = v.safeParse(fileSchema, await file.read().catch(() => undefined));
    if (!parsed.success) return;
    const { clusterId, savedAtMs, ticketKey, revision, sessions } = parsed.output;
    const node = await storage.record.read();
    const isOwn = isRecord(node) && isRecord(node.cluster) && node.cluster.id === clusterId;
    if (!isOwn || Math.abs(clock.wallMs() - savedAtMs) > SESSION_AGE_MS_MAX) return;
    this.own = { clusterId, revision, key: Buffer.from(ticketKey, 'base64') };
    for (const [peer, session] of Object.entries(sessions))
      this.withDirectors.set(peer, Buffer.from(session, 'base64'));
  }

  /** Writes without delay, because the previous key may have been replaced after a leak. */
  saveTicketKey(own: OwnTicketKey): void {
    if (this.own !== undefined && Buffer.compare(own.key, this.own.key) === 0) return;
    this.own = own;
    void this.write();
  }

  get(peer: string): Uint8Array | undefined {
    return this.withDirectors.get(peer) ?? this.withWorkers.get(peer);
  }

  set(peer: string, session: Uint8Array): void {
    if (!isSessionWith('director', peer)) {
      this.withWorkers.set(peer, session);
      return;
    }
    this.withDirectors.delete(peer);
    this.withDirectors.set(peer, Uint8Array.from(session));
    for (const oldest of [...this.withDirectors.keys()].slice(0, -SESSIONS_MAX)) this.withDirectors.delete(oldest);
    this.writeLater();
  }

  delete(peer: string): void {
    this.withWorkers.delete(peer);
    if (this.withDirectors.delete(peer)) this.writeLater();
  }

  /** Starts the last write. Closing the storage waits for it. */
  close(): void {
    if (this.timer !== undefined) void this.write();
    this.disk = undefined;
  }

  private writeLater(): void {
    this.timer ??= this.disk?.clock.setTimer(WRITE_DELAY_MS, () => void this.write(), { unref: true });
  }

  private async write(): Promise<void> {
    const { disk, own } = this;
    this.timer?.cancel();
    this.timer = undefined;
    if (disk === undefined || own === undefined) return;
    try {
      await disk.file.write({
        version: VERSION,
        clusterId: own.clusterId,
        savedAtMs: disk.clock.wallMs(),
        ticketKey: base64(own.key),
        revision: own.revision,
        sessions: Object.fromEntries([...this.withDirectors].map(([peer, session]) => [peer, base64(session)])),
      } satisfies v.InferOutput<typeof fileSchema>);
      this.hasFailed = false;
    } catch (error) {
      if (!this.hasFailed) disk.logger.warn({ error: messageOf(error) }, 'the TLS sessions could not be saved');
      this.hasFailed = true;
    }
  }
}

interface OwnTicketKey {
  readonly clusterId: string;
  /** The revision of the master key from which it is derived. */
  readonly revision: number;
  readonly key: Uint8Array;
}

type System = Pick<NodeRuntime, 'clock' | 'logger'>;
type Disk = System & { readonly file: DurableRecord };

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}

const VERSION = 1;
const fileSchema = v.object({
  version: v.literal(VERSION),
  clusterId: v.string(),
  savedAtMs: v.number(),
  /** 48 bytes. */
  ticketKey: v.pipe(v.string(), v.regex(/^[A-Za-z0-9+/]{64}$/)),
  revision: v.number(),
  sessions: v.record(v.string(), v.string()),
});
/** Each address of a director has up to three: main, bulk and TCP. */
const SESSIONS_MAX = 64;
/** Connections that open together share one write. */
const WRITE_DELAY_MS = 500;
