import { MethodQueue } from '../../../src/client/calls/queue/method-queue.js';
import { CallGroup, CallGroups, type TimedCall } from '../../../src/rpc/index.js';
import { QueueDiscipline } from '../../../src/rpc/overload/queue-discipline.js';
import { StartPacer } from '../../../src/rpc/overload/start-pacer.js';
import { CallerClock } from '../../../src/rpc/server/caller-clock.js';
import { DeferredCall } from '../../../src/rpc/server/deferred-call.js';
import { MethodBacklog } from '../../../src/rpc/server/method-backlog.js';
import { type Mutant, replace, replaceGetter } from '../mutation.js';
import { around } from '../queue/mutants.js';
import type { TenantProgram } from '../tenants/simulate.js';
import type { Kind } from './loaded-cluster.js';

/** Each is exposed by 10 times the capacity of one kind of method. */
export const OVERLOAD_MUTANTS: readonly (Mutant & { readonly kind: Kind; readonly hasKeys?: boolean })[] = [
  {
    name: 'gives each slot to the oldest call',
    kind: 'limited',
    breaks: /goodput holds/,
    install: () => around(QueueDiscipline, 'sheds', () => false),
  },
  {
    name: 'starts a deadline when the request is read',
    kind: 'computing',
    breaks: /deadlines hold/,
    install: () => around(CallerClock, 'waitedMs', () => 0),
  },
  {
    name: 'sheds before any call has missed its deadline',
    kind: 'limited',
    breaks: /bursts succeed/,
    install: () =>
      around(CallGroup, 'sheds', (_self, _proceed, call: TimedCall, nowMs: number) => call.deadlineMs - nowMs < 350),
  },
  {
    name: 'does not count the time of a method',
    kind: 'computing',
    breaks: /others are served/,
    install: () => around(MethodBacklog, 'charge', () => undefined),
  },
  {
    name: 'starts all handlers that compute later',
    kind: 'computingAfterQuery',
    breaks: /goodput holds/,
    install: () => around(StartPacer, 'onStart', () => undefined),
  },
  {
    name: 'learns nothing from senders that make one call each',
    kind: 'limited',
    hasKeys: true,
    breaks: /goodput holds/,
    install: () => around(CallGroup, 'crowd', () => undefined),
  },
];

const FLOOD = { boundary: 'key', trouble: 'flood', heavyKeys: 1, load: 3, burst: 1 } as const;

export const TENANT_MUTANTS: readonly (Mutant & { readonly program: TenantProgram })[] = [
  {
    name: 'shares evidence among filters',
    program: { ...FLOOD, kind: 'limited', boundary: 'filter', trouble: 'slow', burst: 4 },
    breaks: /light tenants lose nothing/,
    install: () => regroup((path) => ['', path.at(-1)!]),
  },
  {
    name: 'shares evidence among senders',
    program: { ...FLOOD, kind: 'serial', trouble: 'slow', load: 6 },
    breaks: /light tenants lose nothing/,
    install: () => regroup(([work]) => [work]),
  },
  {
    name: 'gives the only slot to the newest call',
    program: { ...FLOOD, kind: 'serial' },
    breaks: /calls keep their order/,
    install: () => around(MethodQueue, 'runsOneAtATime', () => false),
  },
  {
    name: 'reorders the calls of an actor before its mailbox',
    program: { ...FLOOD, kind: 'actorComputing' },
    breaks: /calls keep their order/,
    install: () => replaceGetter(DeferredCall.prototype, 'keepsOrder', () => false),
  },
  {
    name: 'sheds the calls of a heavy tenant without need',
    program: { ...FLOOD, kind: 'limited' },
    breaks: /shedding pays/,
    install: () =>
      around(CallGroup, 'sheds', (group, _proceed, call: TimedCall) => group.name === 'key 0' && !call.isExempt),
  },
];

type GroupPath = Parameters<CallGroups['of']>;

function regroup(change: (path: GroupPath) => GroupPath): () => void {
  const { of } = CallGroups.prototype;
  return replace(CallGroups.prototype, 'of', function changed(this: CallGroups, ...path: unknown[]) {
    return of.apply(this, change(path as GroupPath));
  });
}
