import { ABSENCE_TYPES, type ClusterEvent, eventsAbout, type WorkerRestart } from '../../admin/index.js';
import { type Clock, formatAddress, type NodeId, type Timer } from '../../base/index.js';
import type { EventType } from '../../dashboard/index.js';
import type { GossipNode, MembershipEvent } from '../../gossip/index.js';
import type { ClientReports, RegistryChange, RegistryStore, WorkerRecord } from '../../registry/index.js';
import type { DirectorGossip } from '../gossip.js';
import type { DirectorGroups } from '../groups/director-groups.js';
import type { GossipKeys } from '../keys/gossip-keys.js';
import type { TicketKeys } from '../keys/ticket-keys.js';
import { WorkerRestarts } from './worker-restarts.js';

/** The sources of events. */
export interface EventSources {
  readonly groups: DirectorGroups;
  readonly registry: RegistryStore;
  readonly reports: ClientReports;
  readonly gossip: DirectorGossip;
  readonly gossipKeys: GossipKeys;
  readonly ticketKeys: TicketKeys;
}

/** What some kinds of events have besides their text. */
export interface EventDetails extends Pick<ClusterEvent, 'restart'> {
  /** The revision of a change in the registry. It tells apart events with the same text. */
  readonly revision?: number | undefined;
  /** The client that has reported an ejection. */
  readonly client?: string | undefined;
}

type AddEvent = (type: EventType, text: string, details?: EventDetails & { readonly atMs?: number }) => void;

/** Where the events go. */
export interface EventSink {
  readonly add: AddEvent;
  latest(): readonly ClusterEvent[];
}

/** Reports the cluster events that this director observes. Returns a function that stops it. */
export function followCluster(cluster: EventSources, clock: Clock, sink: EventSink): () => void {
  const { add, latest } = sink;
  const { metadata: group } = cluster.groups;
  // A restart replays the log, which does not record when its changes happened.
  const addChange: AddEvent = (...event) => {
    if (group.hasCaughtUp) add(...event);
  };
  const lastRestart = (id: NodeId) => latest().find(({ restart }) => restart?.worker === id)?.restart;
  const stops = [
    ...followLeaders(cluster, add),
    followWorkers(cluster, new WorkerRestarts(clock, lastRestart), addChange),
    followEjections(cluster, clock, add),
    ...followKeys(cluster, addChange),
  ];
  let hasEnded = false;
  void cluster.gossip.started().then((gossip) => {
    if (gossip !== undefined && !hasEnded) stops.push(followMembers(cluster, gossip, clock, sink));
  });
  return () => {
    hasEnded = true;
    for (const stop of stops) stop();
  };
}

/**
 * Reports the directors that are alive, although the events show them as absent. The leader may have been down itself
 * when they returned.
 */
export function addReturns({ gossip }: EventSources, clock: Clock, { add, latest }: EventSink): void {
  for (const { id, role, state } of gossip.node?.members() ?? []) {
    if (role !== 'director' || state !== 'alive') continue;
    const [last] = eventsAbout(latest(), `director ${id}`);
    if (last === undefined || !ABSENCE_TYPES.includes(last.type)) continue;
    // The clock of the director that recorded the absence may be ahead.
    add('recovered', `director ${id} answers again`, { atMs: Math.max(clock.wallMs(), last.atMs + 1) });
  }
}

/**
 * After a restart of all directors, workers still spread accusations against the previous processes, which the new ones
 * refute immediately. So a director that has just started reports only the accusations that last.
 */
function followMembers(cluster: EventSources, gossip: GossipNode, clock: Clock, sink: EventSink): () => void {
  const startedMs = clock.nowMs();
  return gossip.onEvent((event) => {
    const { type } = event;
    // A director that has just started sees all others join.
    if (type === 'joined' && !cluster.groups.metadata.leadership.isLeading) return;
    const isDoubtful = 'member' in event && event.member.role === 'director' && clock.nowMs() - startedMs < STARTUP_MS;
    if (isDoubtful && (type === 'suspected' || type === 'failed')) {
      const { member, atMs } = event;
      const addIfUnrefuted = (): void => {
        if (gossip.member(member.id)?.incarnation !== member.incarnation) return;
        addMembership(event, (kind, text) => sink.add(kind, text, { atMs }));
      };
      clock.setTimer(REFUTATION_MS, addIfUnrefuted, { unref: true });
    } else if (isDoubtful && type === 'recovered') addReturns(cluster, clock, sink);
    else addMembership(event, sink.add);
  });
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

function followWorkers({ registry, groups }: EventSources, restarts: WorkerRestarts, add: AddEvent): () => void {
  const { metadata: group } = groups;
  const known = new Map(registry.snapshot().workers.map((worker) => [worker.id, worker]));
  for (const worker of known.values()) restarts.put(worker, undefined, false);
  const watch = registry.watch(registry.revision, (change) => {
    const id = change.type === 'put' ? change.worker.id : change.id;
    const before = known.get(id);
    // The differences to a snapshot do not show whether a worker has drained.
    const isExact = !group.isInstallingSnapshot;
    let restart: WorkerRestart | undefined;
    if (change.type === 'put') {
      known.set(id, change.worker);
      restart = restarts.put(change.worker, before, isExact && group.hasCaughtUp);
    } else if (before !== undefined) {
      known.delete(id);
      restart = restarts.remove(before, isExact && change.cause !== 'deregistered' && before.state === 'active');
    }
    const { revision } = change;
    addWorkerChange(change, before, (type, text) => add(type, text, { revision }));
    if (restart === undefined) return;
    const { worker, previous } = restart;
    const how = worker === previous ? 'restarted' : `has taken the place of ${previous}, which was lost`;
    add('restarted', `worker ${worker} ${how} without a drain`, { revision, restart });
  });
  return watch.type === 'watching' ? watch.stop : () => undefined;
}

function addWorkerChange(change: RegistryChange, last: WorkerRecord | undefined, add: AddEvent): void {
  if (change.type === 'removed') {
    if (change.cause === 'expired') add('failed', `worker ${change.id} was removed: it has not renewed its lease`);
    else if (change.cause === 'deregistered') add('left', `worker ${change.id} left`);
    return;
  }
  const { id, instance, address, state, unready } = change.worker;
  const before = last?.instance === instance ? last : undefined;
  if (before === undefined) add('joined', `worker ${id} joined at ${formatAddress(address)}`);
  else if (state === 'draining') add('left', `worker ${id} is draining: it accepts no new calls`);
  if (unready !== undefined && before?.unready === undefined) add('unready', `worker ${id} is not ready: ${unready}`);
  if (unready === undefined && before?.unready !== undefined) add('recovered', `worker ${id} is ready again`);
}

/** Takes a few ejections at a time, so that clients cannot cause a write with each report. */
function followEjections({ reports }: EventSources, clock: Clock, add: AddEvent): () => void {
  let timer: Timer | undefined;
  const take = (): void => {
    const ejections = reports.takeEjections().slice(0, EJECTIONS_PER_BATCH);
    timer = ejections.length === 0 ? undefined : clock.setTimer(EJECTION_BATCH_MS, take, { unref: true });
    for (const { client, worker } of ejections) {
      const text = `client ${client} has temporarily ejected worker ${worker} after consecutive failed calls`;
      add('ejected', text, { client });
    }
  };
  const stop = reports.onEjections(() => {
    if (timer === undefined) take();
  });
  return () => {
    stop();
    timer?.cancel();
  };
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

/** Workers find restarted directors within this time. */
const STARTUP_MS = 60_000;
const REFUTATION_MS = 2_000;
const EJECTIONS_PER_BATCH = 5;
const EJECTION_BATCH_MS = 30_000;
