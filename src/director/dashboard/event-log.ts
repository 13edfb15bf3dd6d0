import * as v from 'valibot';
import { type Clock, type Logger, waitAtMost } from '../../base/index.js';
import type { EventView } from '../../dashboard/index.js';
import type { MembershipEvent } from '../../gossip/index.js';
import {
  jsonPut,
  type KeyValue,
  type MetadataStore,
  RESERVED_PREFIX,
  readJson,
  type TxnOp,
  WatchedRecords,
} from '../../metadata/index.js';
import type { RegistryStore } from '../../registry/index.js';
import type { DirectorGossip } from '../gossip.js';
import type { DirectorGroups } from '../groups/director-groups.js';
import type { GossipKeys } from '../keys/gossip-keys.js';
import type { TicketKeys } from '../keys/ticket-keys.js';
import { RecurringTask } from '../recurring-task.js';

export interface EventLogDependencies {
  readonly cluster: EventSources & {
    readonly metadata: Pick<MetadataStore, 'execute' | 'machine' | 'watch' | 'group'>;
  };
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The latest cluster events, which are the same on all directors and survive restarts. The leader writes what it observes
 * to a ring buffer in the metadata. A follower may see a change long after it has happened, so its own events count only
 * when the leader is lost.
 */
export class EventLog {
  private readonly deps: EventLogDependencies;
  private readonly task: RecurringTask;
  private readonly stored: WatchedRecords<StoredEvent>;
  /** What this director has seen and the cluster has not stored, oldest first. */
  private seen: EventView[] = [];
  private seenCount = 0;
  private known = new Set<StoredEvent>();
  /** What the cluster has just stored and this director has not seen yet, because gossip may be slower than the log. */
  private unseen: StoredEvent[] = [];
  /** What this director saw during a long time without a leader. The next leader may have been paused or down then. */
  private unshared: EventView[] = [];
  private readonly stops: readonly (() => void)[];
  /** Whether another director is the leader. */
  private isFollowing = false;

  constructor(deps: EventLogDependencies) {
    const { cluster, clock, logger } = deps;
    const { metadata } = cluster;
    this.deps = deps;
    this.stored = new WatchedRecords(metadata, EVENTS_PREFIX, decodeEvent, () => this.onStored());
    this.task = new RecurringTask({
      shouldRun: () => metadata.group.leadership.isLeading,
      work: () => this.write(),
      whenFailed: 'events could not be saved yet',
      clock,
      logger,
    });
    this.onStored();
    const follow = (): void => this.onLeadership();
    follow();
    this.stops = [metadata.group.onLeadership(follow), followCluster(cluster, (type, text) => this.add(type, text))];
  }

  /** The stored cluster events and those that are still to be stored, newest first. */
  latest(): readonly EventView[] {
    const stored = [...this.known].map((event) => ({ ...event, id: `c${event.number}` }));
    const isStored = ({ text, atMs }: EventView): boolean =>
      stored.some((event) => event.text === text && Math.abs(event.atMs - atMs) < OVERLAP_MS);
    const own = [...this.unshared.filter((event) => !isStored(event)), ...this.unstored()];
    return [...stored, ...own.reverse()].sort((a, b) => b.atMs - a.atMs).slice(0, EVENTS_MAX);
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

  private onLeadership(): void {
    const { cluster, clock } = this.deps;
    const { leader, isLeading } = cluster.metadata.group.leadership;
    const isFollowing = leader !== undefined && !isLeading;
    const isRecent = ({ atMs }: EventView): boolean => atMs >= clock.wallMs() - OVERLAP_MS;
    if (isFollowing)
      this.unshared = [...this.unshared, ...this.unstored().filter((event) => !isRecent(event))].slice(-EVENTS_MAX);
    // The last leader may have failed before it could write its last events.
    if (this.isFollowing || isFollowing) this.seen = this.seen.filter(isRecent);
    this.isFollowing = isFollowing;
    if (isLeading) this.task.trigger(BATCH_MS);
  }

  private add(type: EventView['type'], text: string): void {
    const atMs = this.deps.clock.wallMs();
    const at = this.unseen.findIndex((event) => event.text === text && event.atMs >= atMs - OVERLAP_MS);
    if (at >= 0) {
      this.unseen.splice(at, 1);
      return;
    }
    this.seenCount += 1;
    this.seen.push({ id: String(this.seenCount), atMs, type, text });
    if (this.seen.length > EVENTS_MAX) this.seen.shift();
    // Each trigger postpones the write, so only the first event of a batch may schedule it.
    if (this.unstored().length === 1) this.task.trigger(BATCH_MS);
  }

  /** A newly stored event replaces only the closest one with its text, because the same thing may have happened again. */
  private onStored(): void {
    const stored = new Set(this.stored.records.values());
    this.unseen = this.unseen.filter((event) => stored.has(event));
    for (const added of [...stored].filter((event) => !this.known.has(event))) {
      const { text, atMs } = added;
      const same = this.seen.filter((event) => event.text === text);
      const [closest] = same.sort((a, b) => Math.abs(a.atMs - atMs) - Math.abs(b.atMs - atMs));
      if (closest !== undefined) this.seen.splice(this.seen.indexOf(closest), 1);
      else if (this.isFollowing) this.unseen.push(added);
    }
    this.known = stored;
  }

  /** A director that starts sees the current leaders as new, but a term has only one election. */
  private unstored(): EventView[] {
    const elections = new Set([...this.known].flatMap(({ type, text }) => (type === 'elected' ? [text] : [])));
    return this.isFollowing ? [] : this.seen.filter(({ text }) => !elections.has(text));
  }

  private async write(): Promise<number | undefined> {
    const notes = this.unstored();
    if (notes.length === 0 || !this.deps.cluster.metadata.group.leadership.isLeading) return undefined;
    const last = Math.max(-1, ...[...this.known].map(({ number }) => number));
    const thenOps = notes.map(({ atMs, type, text }, at): TxnOp => {
      const number = last + 1 + at;
      return jsonPut(`${EVENTS_PREFIX}${number % EVENTS_MAX}`, { number, atMs, type, text });
    });
    await this.deps.cluster.metadata.execute({ type: 'txn', compare: [], thenOps, elseOps: [] });
    return BATCH_MS;
  }
}

interface StoredEvent extends Omit<EventView, 'id'> {
  /** Sequence number across all events of the cluster. */
  readonly number: number;
}

function decodeEvent({ value }: KeyValue): StoredEvent | undefined {
  return readJson(value, (json) => v.parse(eventSchema, json) as StoredEvent);
}

const eventSchema = v.object({ number: v.number(), atMs: v.number(), type: v.string(), text: v.string() });
const EVENTS_PREFIX = `${RESERVED_PREFIX}events/`;
const EVENTS_MAX = 100;
/** Events within this window are batched into one write. */
const BATCH_MS = 1_000;
const FLUSH_MS = 250;
const OVERLAP_MS = 5_000;

/** The sources of events. */
export interface EventSources {
  readonly groups: DirectorGroups;
  readonly registry: RegistryStore;
  readonly gossip: DirectorGossip;
  readonly gossipKeys: GossipKeys;
  readonly ticketKeys: TicketKeys;
}

type AddEvent = (type: EventView['type'], text: string) => void;

/** Reports the cluster events that this director observes. Returns a function that stops it. */
function followCluster(cluster: EventSources, add: AddEvent): () => void {
  const { metadata: group } = cluster.groups;
  // A restart replays the log, which does not record when its changes happened.
  const addChange: AddEvent = (type, text) => {
    if (group.hasCaughtUp) add(type, text);
  };
  const stops = [...followLeaders(cluster, add), followWorkers(cluster, addChange), ...followKeys(cluster, addChange)];
  const onMembership = (event: MembershipEvent): void => {
    // A director that has just started sees all others join.
    if (event.type !== 'joined' || group.leadership.isLeading) addMembership(event, add);
  };
  let hasEnded = false;
  void cluster.gossip.started().then((gossip) => {
    if (gossip !== undefined && !hasEnded) stops.push(gossip.onEvent(onMembership));
  });
  return () => {
    hasEnded = true;
    for (const stop of stops) stop();
  };
}

function followLeaders({ groups }: EventSources, add: AddEvent): (() => void)[] {
  return [...groups.all.values()].map(({ name, group }) => {
    let known: string | undefined;
    const follow = (): void => {
      const { leader, term } = group.leadership;
      if (leader === known) return;
      if (leader === undefined) add('leaderless', `group ${name} has no leader`);
      else add('elected', `${leader} leads group ${name} in term ${term}`);
      known = leader;
    };
    follow();
    return group.onLeadership(follow);
  });
}

function followWorkers({ registry }: EventSources, add: AddEvent): () => void {
  const known = new Map(registry.snapshot().workers.map((worker) => [worker.id, worker]));
  const watch = registry.watch(registry.revision, (change) => {
    if (change.type === 'removed') {
      known.delete(change.id);
      if (change.cause === 'expired') add('failed', `worker ${change.id} was removed: it has not renewed its lease`);
      else if (change.cause === 'deregistered') add('left', `worker ${change.id} left`);
      return;
    }
    const { id, instance, address, state, unready } = change.worker;
    const before = known.get(id)?.instance === instance ? known.get(id) : undefined;
    if (before === undefined) add('joined', `worker ${id} joined at ${address.host}:${address.port}`);
    else if (state === 'draining') add('left', `worker ${id} is draining: it accepts no new calls`);
    if (unready !== undefined && before?.unready === undefined) add('unready', `worker ${id} is not ready: ${unready}`);
    if (unready === undefined && before?.unready !== undefined) add('recovered', `worker ${id} is ready again`);
    known.set(id, change.worker);
  });
  return watch.type === 'watching' ? watch.stop : () => undefined;
}

function followKeys({ gossipKeys, ticketKeys }: EventSources, add: AddEvent): (() => void)[] {
  let { version } = gossipKeys.current ?? { version: undefined };
  let { currentId } = ticketKeys;
  return [
    gossipKeys.changes.add((next) => {
      // The initial keys are not a rotation.
      if (version !== undefined && next !== version) add('rotated', `the gossip keys are at version ${next}`);
      version = next;
    }),
    ticketKeys.changes.add(() => {
      const next = ticketKeys.currentId;
      if (currentId !== undefined && next !== currentId) add('rotated', 'the TLS session ticket keys were rotated');
      currentId = next;
    }),
  ];
}

function addMembership(event: MembershipEvent, add: AddEvent): void {
  if (!('member' in event)) {
    if (event.type === 'partitionSuspected')
      add(
        'partition',
        'many nodes became unreachable together: the network may be partitioned, or they are starved of CPU',
      );
    else if (event.type === 'partitionHealed') add('recovered', 'the unreachable nodes are back');
    return;
  }
  const { id, role = 'node', isSelf } = event.member;
  if (isSelf) return;
  const name = `${role} ${id}`;
  if (event.type === 'suspected') add('suspected', `${name} does not answer probes`);
  else if (event.type === 'recovered') add('recovered', `${name} answers again`);
  // The registry reports when workers join and leave.
  else if (role === 'worker') return;
  else if (event.type === 'failed') add('failed', `${name} was declared dead`);
  else if (event.type === 'joined') add('joined', `${name} joined`);
  else if (event.type === 'left') add('left', `${name} left`);
}
