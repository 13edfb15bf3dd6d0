import * as v from 'valibot';
import type { ClusterEvent } from '../../admin/index.js';
import { type Clock, FairTable, formatDuration, type Logger, type NodeId, waitAtMost } from '../../base/index.js';
import {
  type Comparison,
  jsonPut,
  type KeyValue,
  type MetadataStore,
  RESERVED_PREFIX,
  readJson,
  WatchedRecords,
} from '../../metadata/index.js';
import { RecurringTask } from '../recurring-task.js';
import { addReturns, type EventDetails, type EventSink, type EventSources, followCluster } from './event-sources.js';

export interface EventLogDependencies {
  readonly cluster: EventSources & {
    readonly metadata: Pick<MetadataStore, 'execute' | 'machine' | 'watch' | 'group' | 'leases'>;
  };
  readonly node: NodeId;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The latest cluster events, which are stored in the metadata, so that they are the same on all directors and survive
 * restarts. Each director keeps what it observes until that is stored. A follower may see a change long after it has
 * happened, so it writes only what the leader cannot know; see {@link due}.
 */
export class EventLog {
  private readonly deps: EventLogDependencies;
  private readonly task: RecurringTask;
  private readonly stored: WatchedRecords<StoredEvent>;
  /** What this director has seen and the cluster has not stored, by id. The most frequent type makes way for others. */
  private readonly seen = new FairTable<number, SeenEvent>(EVENTS_MAX);
  private seenCount = 0;
  private readonly stops: readonly (() => void)[];
  private readonly sink: EventSink = {
    add: (type, text, details) => this.add({ atMs: this.deps.clock.wallMs(), type, text, ...details }),
    latest: () => this.latest(),
  };
  private isWriteScheduled = false;
  /** Since when another director is the leader. */
  private followingSinceMs: number | undefined;
  /** When this director last lost its leader; 0 if it has had none since its start. Missing while it has one. */
  private leaderlessSinceMs: number | undefined = 0;

  constructor(deps: EventLogDependencies) {
    const { cluster, clock, logger } = deps;
    const { metadata } = cluster;
    this.deps = deps;
    this.stored = new WatchedRecords(metadata, EVENTS_PREFIX, decodeEvent, () => this.onStored());
    this.task = new RecurringTask({
      shouldRun: () => true,
      work: () => this.write(),
      whenFailed: 'events could not be saved yet',
      clock,
      logger,
    });
    const stopSources = followCluster(cluster, clock, this.sink);
    this.onLeadership();
    this.stops = [stopSources, metadata.group.onLeadership(() => this.onLeadership())];
  }

  /** The stored cluster events and those that are still to be stored, newest first. */
  latest(): readonly ClusterEvent[] {
    const stored = this.records().map((event) => publicEvent(`c${event.number}`, event));
    const own = this.due().map(([id, event]) => publicEvent(String(id), event));
    return [...stored, ...own].reverse().sort((a, b) => b.atMs - a.atMs);
  }

  /** Stores the current batch, whose times a restart could not restore. Without a quorum, it gives up quickly. */
  async flush(): Promise<void> {
    await waitAtMost(
      this.deps.clock,
      FLUSH_MS,
      this.write().catch(() => undefined),
    );
  }

  close(): void {
    for (const stop of this.stops) stop();
    this.task.close();
    this.stored.close();
  }

  /** The oldest first, apart from ejections. */
  private records(): StoredEvent[] {
    return [...this.stored.records.values()].sort((a, b) => a.number - b.number);
  }

  private add(event: SeenEvent): void {
    if (this.isStored(event)) return;
    this.seenCount += 1;
    this.seen.set(event.type, this.seenCount, event);
    this.scheduleWrite();
  }

  private isStored(event: SeenEvent): boolean {
    return this.stored.records.values().some((stored) => isSame(stored, event));
  }

  private onStored(): void {
    const { cluster, clock } = this.deps;
    for (const [id, event] of this.seen.entries()) if (this.isStored(event)) this.seen.delete(id);
    // Each new leader stores its election, and followers may add earlier absences after that.
    if (cluster.metadata.group.leadership.isLeading) addReturns(cluster, clock, this.sink);
    this.scheduleWrite();
  }

  private onLeadership(): void {
    const { cluster, clock } = this.deps;
    const { leader, isLeading } = cluster.metadata.group.leadership;
    const wallMs = clock.wallMs();
    const isFollowing = leader !== undefined && !isLeading && leader !== this.deps.node;
    if (!isFollowing && this.followingSinceMs !== undefined) {
      // The last leader may have failed before it could write its last events. It had time for the older ones.
      const due = new Map(this.due());
      for (const [id, { atMs }] of this.seen.entries()) {
        if (atMs < wallMs - OVERLAP_MS && !due.has(id)) this.seen.delete(id);
      }
    }
    this.followingSinceMs = isFollowing ? (this.followingSinceMs ?? wallMs) : undefined;
    if (isLeading && this.leaderlessSinceMs !== undefined) this.addOutage(this.leaderlessSinceMs);
    this.leaderlessSinceMs = isFollowing || isLeading ? undefined : (this.leaderlessSinceMs ?? wallMs);
    this.scheduleWrite();
  }

  /**
   * Called by a new leader. Directors that were restarted have not seen the outage begin, so they use the last sign of life
   * in the store: the latest event, or the cluster time, which is logged every minute while there are leases.
   */
  private addOutage(leaderlessSinceMs: number): void {
    const { cluster, clock } = this.deps;
    const last = this.records().findLast(({ epochMs }) => epochMs !== undefined);
    const loggedMs = last?.epochMs === undefined ? 0 : last.epochMs + cluster.metadata.machine.clockMs;
    const atMs = Math.max(leaderlessSinceMs, loggedMs, ...this.records().map((event) => event.atMs));
    const durationMs = clock.wallMs() - atMs;
    if (atMs === 0 || durationMs < OVERLAP_MS) return;
    const text = `the cluster had no leader from about this time, for up to ${formatDuration(durationMs)}`;
    this.add({ atMs, type: 'outage', text });
  }

  /**
   * The events that this director has to write. For a follower, those are its clients' ejections, and what it saw during an
   * outage, when the next leader may have been down. If it has missed the election, it was only cut off from the others.
   */
  private due(): [number, SeenEvent][] {
    const sinceMs = this.followingSinceMs;
    if (sinceMs === undefined) return this.seen.entries();
    const hasSeenElection = this.stored.records
      .values()
      .some(({ type, atMs }) => type === 'elected' && Math.abs(atMs - sinceMs) < OVERLAP_MS);
    return this.seen
      .entries()
      .filter(([, { type, atMs }]) => type === 'ejected' || (hasSeenElection && atMs < sinceMs - OVERLAP_MS));
  }

  /** Each trigger postpones the write, so only the first event of a batch may schedule it. */
  private scheduleWrite(): void {
    if (this.isWriteScheduled || this.due().length === 0) return;
    this.isWriteScheduled = true;
    this.task.trigger(BATCH_MS);
  }

  private async write(): Promise<number | undefined> {
    const { cluster, clock } = this.deps;
    const { metadata } = cluster;
    const due = this.due();
    this.isWriteScheduled = due.length > 0 && this.leaderlessSinceMs === undefined;
    if (!this.isWriteScheduled) return undefined;
    const clusterMs = metadata.leases.nowMs;
    const epochMs = clusterMs === undefined ? undefined : clock.wallMs() - clusterMs;
    const all = new Map(this.records().map((event) => [event.number, event]));
    const writes = new Map<string, StoredEvent>();
    for (const [, event] of due) {
      const record = { ...event, number: numberFor(event, [...all.values()]), epochMs };
      all.set(record.number, record);
      writes.set(String(record.number % EVENTS_MAX), record);
    }
    // If another director has written first, the next run picks other keys.
    const compare = [...writes.keys()].map((name): Comparison => {
      return { target: 'modRevision', key: EVENTS_PREFIX + name, operator: '=', operand: this.stored.revisionOf(name) };
    });
    const thenOps = [...writes].map(([name, record]) => jsonPut(EVENTS_PREFIX + name, record));
    await metadata.execute({ type: 'txn', compare, thenOps, elseOps: [] });
    return BATCH_MS;
  }
}

interface SeenEvent extends Omit<ClusterEvent, 'id'>, EventDetails {}

interface StoredEvent extends SeenEvent {
  /** See {@link numberFor}. The key is this number modulo {@link EVENTS_MAX}. */
  readonly number: number;
  /** The wall-clock time at which the cluster time was 0, if the leader wrote the event. Each outage moves it. */
  readonly epochMs?: number | undefined;
}

/**
 * Events are numbered from 0, and their keys form a ring. Any client can report ejections, so those have the negative
 * numbers, and displace only each other: the client's own oldest one if it has used its share.
 */
function numberFor({ type, client }: SeenEvent, all: readonly StoredEvent[]): number {
  if (type !== 'ejected') return Math.max(-1, ...all.map(({ number }) => number)) + 1;
  const ejections = all.filter(({ number }) => number < 0).sort((a, b) => a.atMs - b.atMs);
  const own = ejections.filter((event) => event.client === client);
  const displaced = own.length >= EJECTIONS_PER_CLIENT ? own[0] : ejections.at(-EJECTIONS_MAX);
  return displaced?.number ?? -1 - ejections.length;
}

/** Whether two directors have observed the same event. A term has only one election, and its text names the term. */
function isSame(a: SeenEvent, b: SeenEvent): boolean {
  if (a.text !== b.text) return false;
  if (a.revision !== undefined && b.revision !== undefined) return a.revision === b.revision;
  return a.type === 'elected' || Math.abs(a.atMs - b.atMs) < OVERLAP_MS;
}

function publicEvent(id: string, { atMs, type, text, restart }: SeenEvent): ClusterEvent {
  return { id, atMs, type, text, ...(restart && { restart }) };
}

function decodeEvent({ value }: KeyValue): StoredEvent | undefined {
  return readJson(value, (json) => v.parse(eventSchema, json));
}

/** Readers ignore the fields that they do not know, so a new field must be optional. */
const eventSchema = v.object({
  number: v.number(),
  atMs: v.number(),
  type: v.string(),
  text: v.string(),
  epochMs: v.optional(v.number()),
  revision: v.optional(v.number()),
  client: v.optional(v.string()),
  restart: v.optional(
    v.object({ worker: v.string(), previous: v.string(), count: v.number(), sinceMs: v.number(), untilMs: v.number() }),
  ),
});
const EVENTS_PREFIX = `${RESERVED_PREFIX}events/`;
const EVENTS_MAX = 100;
const EJECTIONS_MAX = 20;
const EJECTIONS_PER_CLIENT = 5;
/** Events within this window are batched into one write. */
const BATCH_MS = 1_000;
const FLUSH_MS = 250;
/** How far apart two directors may see one event. A longer time without a leader is an outage, not just an election. */
const OVERLAP_MS = 5_000;
