import * as v from 'valibot';
import type { Clock, Logger } from '../../base/index.js';
import { EventFeed, type EventView } from '../../dashboard/index.js';
import type { MembershipEvent } from '../../gossip/index.js';
import {
  type KeyValue,
  type MetadataStore,
  RESERVED_PREFIX,
  type TxnOp,
  WatchedRecords,
} from '../../metadata/index.js';
import type { RegistryStore } from '../../registry/index.js';
import type { DirectorGossip } from '../gossip.js';
import type { DirectorGroups } from '../groups/director-groups.js';
import { jsonPut, readJson } from '../json-records.js';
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
 * The latest cluster events, which are the same on all directors and survive restarts. Every director records what it
 * observes. The leader writes its events to a ring buffer in the metadata. A new leader adds what it recorded while
 * there was no leader.
 */
export class EventLog {
  private readonly deps: EventLogDependencies;
  private readonly feed: EventFeed;
  private readonly task: RecurringTask;
  private readonly stored: WatchedRecords<StoredEvent>;
  private readonly stops: readonly (() => void)[];
  /** This director must store the events from this time on; `Infinity` while another director is the leader. */
  private sinceMs = Number.POSITIVE_INFINITY;

  constructor(deps: EventLogDependencies) {
    const { cluster, clock, logger } = deps;
    const { metadata } = cluster;
    this.deps = deps;
    this.stored = new WatchedRecords(metadata, EVENTS_PREFIX, decodeEvent, () => undefined);
    this.task = new RecurringTask({
      shouldRun: () => metadata.group.leadership.isLeading,
      work: () => this.write(),
      whenFailed: 'events could not be saved yet',
      clock,
      logger,
    });
    this.feed = new EventFeed(
      () => clock.wallMs(),
      () => this.task.trigger(BATCH_MS),
    );
    const follow = (): void => this.onLeadership();
    follow();
    this.stops = [metadata.group.onLeadership(follow), followCluster(cluster, this.feed)];
  }

  /** The stored cluster events and those that only this director has seen, newest first. */
  latest(): readonly EventView[] {
    const stored = [...this.stored.records.values()];
    const own = this.feed.latest().filter((event) => !isStored(event, stored));
    const all = [...stored.map((event) => ({ ...event, id: `c${event.number}` })), ...own];
    return all.sort((a, b) => b.atMs - a.atMs).slice(0, EVENTS_MAX);
  }

  close(): void {
    for (const stop of this.stops) stop();
    this.task.close();
    this.stored.close();
  }

  private onLeadership(): void {
    const { cluster, clock } = this.deps;
    const { leader, isLeading } = cluster.metadata.group.leadership;
    if (leader !== undefined && !isLeading) this.sinceMs = Number.POSITIVE_INFINITY;
    // The last leader may have failed before it could write its last events.
    else if (this.sinceMs === Number.POSITIVE_INFINITY) this.sinceMs = clock.wallMs() - OVERLAP_MS;
    if (isLeading) this.task.trigger(BATCH_MS);
  }

  private async write(): Promise<undefined> {
    const stored = [...this.stored.records.values()];
    const notes = this.feed.latest().filter((event) => event.atMs >= this.sinceMs && !isStored(event, stored));
    if (notes.length === 0) return;
    const last = Math.max(-1, ...stored.map(({ number }) => number));
    const thenOps = notes.reverse().map(({ atMs, type, text }, at): TxnOp => {
      const number = last + 1 + at;
      return jsonPut(`${EVENTS_PREFIX}${number % EVENTS_MAX}`, { number, atMs, type, text });
    });
    await this.deps.cluster.metadata.execute({ type: 'txn', compare: [], thenOps, elseOps: [] });
  }
}

/** Whether the event is already stored, possibly by another director with a slightly different time. */
function isStored({ type, text, atMs }: EventView, stored: readonly StoredEvent[]): boolean {
  return stored.some((event) => {
    // A term has one leader.
    return event.text === text && (type === 'elected' || Math.abs(event.atMs - atMs) < DUPLICATE_WINDOW_MS);
  });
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
const OVERLAP_MS = 5_000;
const DUPLICATE_WINDOW_MS = 60_000;

/** The sources of events. */
export interface EventSources {
  readonly groups: DirectorGroups;
  readonly registry: RegistryStore;
  readonly gossip: DirectorGossip;
  readonly gossipKeys: GossipKeys;
  readonly ticketKeys: TicketKeys;
}

/** Writes the cluster events that this director observes to a feed. Returns a function that stops it. */
function followCluster(cluster: EventSources, feed: EventFeed): () => void {
  const stops = [...followLeaders(cluster, feed), followWorkers(cluster, feed), ...followKeys(cluster, feed)];
  let hasEnded = false;
  void cluster.gossip.started().then((gossip) => {
    if (gossip !== undefined && !hasEnded) stops.push(gossip.onEvent((event) => addMembership(event, feed)));
  });
  return () => {
    hasEnded = true;
    for (const stop of stops) stop();
  };
}

function followLeaders({ groups }: EventSources, feed: EventFeed): (() => void)[] {
  return [...groups.all.values()].map(({ name, group }) => {
    let known: string | undefined;
    const follow = (): void => {
      const { leader, term } = group.leadership;
      if (leader === known) return;
      if (leader === undefined) feed.add('leaderless', `group ${name} has no leader`);
      else feed.add('elected', `${leader} leads group ${name} in term ${term}`);
      known = leader;
    };
    follow();
    return group.onLeadership(follow);
  });
}

function followWorkers({ registry }: EventSources, feed: EventFeed): () => void {
  const known = new Map(registry.snapshot().workers.map((worker) => [worker.id, worker]));
  const watch = registry.watch(registry.revision, (change) => {
    if (change.type === 'removed') {
      known.delete(change.id);
      if (change.cause === 'expired')
        feed.add('failed', `worker ${change.id} was removed: it has not renewed its lease`);
      else if (change.cause === 'deregistered') feed.add('left', `worker ${change.id} left`);
      return;
    }
    const { id, instance, address, state, unready } = change.worker;
    const before = known.get(id)?.instance === instance ? known.get(id) : undefined;
    if (before === undefined) feed.add('joined', `worker ${id} joined at ${address.host}:${address.port}`);
    else if (state === 'draining') feed.add('left', `worker ${id} is draining: it accepts no new calls`);
    if (unready !== undefined && before?.unready === undefined)
      feed.add('unready', `worker ${id} is not ready: ${unready}`);
    if (unready === undefined && before?.unready !== undefined) feed.add('recovered', `worker ${id} is ready again`);
    known.set(id, change.worker);
  });
  return watch.type === 'watching' ? watch.stop : () => undefined;
}

function followKeys({ gossipKeys, ticketKeys }: EventSources, feed: EventFeed): (() => void)[] {
  let { version } = gossipKeys.current ?? { version: undefined };
  let { currentId } = ticketKeys;
  return [
    gossipKeys.changes.add((next) => {
      // The initial keys are not a rotation.
      if (version !== undefined && next !== version) feed.add('rotated', `the gossip keys are at version ${next}`);
      version = next;
    }),
    ticketKeys.changes.add(() => {
      const next = ticketKeys.currentId;
      if (currentId !== undefined && next !== currentId)
        feed.add('rotated', 'the TLS session ticket keys were rotated');
      currentId = next;
    }),
  ];
}

function addMembership(event: MembershipEvent, feed: EventFeed): void {
  if (!('member' in event)) {
    if (event.type === 'partitionSuspected')
      feed.add(
        'partition',
        'many nodes became unreachable together: the network may be partitioned, or they are starved of CPU',
      );
    else if (event.type === 'partitionHealed') feed.add('recovered', 'the unreachable nodes are back');
    return;
  }
  const { id, role = 'node', isSelf } = event.member;
  if (isSelf) return;
  const name = `${role} ${id}`;
  if (event.type === 'suspected') feed.add('suspected', `${name} does not answer probes`);
  else if (event.type === 'recovered') feed.add('recovered', `${name} answers again`);
  // The registry reports when workers join and leave.
  else if (role === 'worker') return;
  else if (event.type === 'failed') feed.add('failed', `${name} was declared dead`);
  else if (event.type === 'joined') feed.add('joined', `${name} joined`);
  else if (event.type === 'left') feed.add('left', `${name} left`);
}
