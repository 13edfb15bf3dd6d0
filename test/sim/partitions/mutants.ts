import { SuspendAwareClock } from '../../../src/base/time/suspend-aware-clock.js';
import { MetadataLease } from '../../../src/metadata/index.js';
import { OpenFailures } from '../../../src/partitions/open-failures.js';
import { Partition } from '../../../src/partitions/partition.js';
import { RunningCalls } from '../../../src/partitions/running-calls.js';
import { type Mutant, replace, replaceGetter } from '../mutation.js';

/** The private members of a `Partition` that mutants use. */
interface Internals extends Pick<Partition, 'opened' | 'isHeld'> {
  readonly view: { fencingToken: number };
  readonly holder: { readonly lease: { readonly id: number } };
  open(): Promise<unknown>;
  runClose(state: unknown): Promise<void>;
}

const { open, runClose } = Partition.prototype as unknown as Internals;

export const MUTANTS: readonly Mutant[] = [
  {
    name: 'stay open after their lease has ended',
    breaks: /the signal of a former owner is not aborted/,
    install: () => replace(MetadataLease.prototype, 'lose', () => undefined),
  },
  {
    name: 'accept calls without looking at their lease',
    breaks: /a former owner has accepted a call/,
    install: () => replaceGetter(Partition.prototype, 'isHeld', () => true),
  },
  {
    name: 'do not count a suspend against their lease',
    breaks: /a former owner has replied/,
    install: () => replace(SuspendAwareClock.prototype, 'suspendedMs', () => 0),
  },
  {
    name: 'reply without looking at their lease again',
    breaks: /open has missed an acknowledged write/,
    install: () => replace(Partition.prototype, 'confirm', () => undefined),
  },
  {
    name: 'accept calls while they are opened',
    breaks: /a call has run before open ended/,
    install: () =>
      replace(Partition.prototype, 'open', function (this: Internals) {
        this.opened = { state: undefined };
        return open.call(this);
      }),
  },
  {
    name: 'close without waiting for their handlers',
    breaks: /a call has run after close began/,
    install() {
      const { end } = RunningCalls.prototype;
      return replace(
        RunningCalls.prototype,
        'end',
        async function (this: RunningCalls, ...values: Parameters<typeof end>) {
          void end.apply(this, values);
        },
      );
    },
  },
  {
    name: 'are released while they close',
    breaks: /open has begun before the last close ended/,
    install: () =>
      replace(Partition.prototype, 'runClose', async function (this: Internals, state: unknown) {
        void runClose.call(this, state);
      }),
  },
  {
    name: 'use their lease as the fencing token',
    breaks: /the fencing token has not risen/,
    install: () =>
      replace(Partition.prototype, 'open', function (this: Internals) {
        this.view.fencingToken = this.holder.lease.id;
        return open.call(this);
      }),
  },
  {
    name: 'close only while they are held',
    breaks: /close has not run/,
    install: () =>
      replace(Partition.prototype, 'runClose', async function (this: Internals, state: unknown) {
        if (this.isHeld) await runClose.call(this, state);
      }),
  },
  {
    name: 'repeat a close during which they were lost',
    breaks: /close has run twice/,
    install: () =>
      replace(Partition.prototype, 'runClose', async function (this: Internals, state: unknown) {
        await runClose.call(this, state);
        if (!this.isHeld) await runClose.call(this, state);
      }),
  },
  {
    name: 'move without waiting for their calls',
    breaks: /a call has failed in a deploy/,
    install: () =>
      replace(Partition.prototype, 'leave', function (this: Partition) {
        this.close();
      }),
  },
  {
    name: 'never return to a worker that could not open them',
    breaks: /partitions have not settled/,
    install() {
      const { record } = OpenFailures.prototype;
      return replace(
        OpenFailures.prototype,
        'record',
        function (this: OpenFailures, partition: number, error: unknown) {
          record.call(this, partition, error, DAY_MS);
        },
      );
    },
  },
];

const DAY_MS = 86_400_000;
