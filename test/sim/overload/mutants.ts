import { LoadShedder, QueueDiscipline } from '../../../src/rpc/index.js';
import { StartPacer } from '../../../src/rpc/overload/start-pacer.js';
import { CallerClock } from '../../../src/rpc/server/caller-clock.js';
import { MethodBacklog } from '../../../src/rpc/server/method-backlog.js';
import type { Mutant } from '../mutation.js';
import { around } from '../queue/mutants.js';
import type { Kind } from './loaded-cluster.js';

/** Each is exposed by 10 times the capacity of one kind of method. */
export const OVERLOAD_MUTANTS: readonly (Mutant & { readonly kind: Kind })[] = [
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
    install: () => around(LoadShedder, 'affects', () => true),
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
];
