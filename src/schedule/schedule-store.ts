import { type Clock, linkSignals } from '../base/index.js';
import type { Metadata, MetadataLease } from '../metadata/index.js';
import { decodeState, encodeState, keysOf, type ScheduleState } from './state.js';

/** The keys of a schedule at one revision. */
export interface ScheduleSnapshot {
  readonly state: ScheduleState | undefined;
  readonly modRevision: number;
  readonly isClaimed: boolean;
  /** The keys of its owners, in ascending order. */
  readonly owners: readonly string[];
  readonly revision: number;
}

type WatchedKey = 'state' | 'claim' | { readonly anyOwnerOf: readonly string[] };

/** Reads and changes the keys of one schedule. Every change is a compare-and-swap on its state. */
export class ScheduleStore {
  readonly keys: ReturnType<typeof keysOf>;
  private readonly metadata: Metadata;
  private readonly clock: Clock;

  constructor(metadata: Metadata, name: string) {
    this.metadata = metadata;
    this.clock = metadata.clock;
    this.keys = keysOf(name);
  }

  async read(signal?: AbortSignal): Promise<ScheduleSnapshot> {
    const { keys, metadata } = this;
    const { items, revision } = await metadata.range({ prefix: keys.prefix }, { consistency: 'linearizable', signal });
    const entry = items.find(({ key }) => key === keys.state);
    const isClaimed = items.some(({ key }) => key === keys.claim);
    const owners = items.map(({ key }) => key).filter((key) => key.startsWith(keys.owners));
    return { state: entry && decodeState(entry), modRevision: entry?.modRevision ?? 0, isClaimed, owners, revision };
  }

  /**
   * Replaces the state, or deletes it for `undefined`. With a `claim`, it also claims the schedule.
   *
   * @returns the revision of the change; `undefined` if the state has changed since `modRevision`
   */
  async replace(
    { modRevision }: Pick<ScheduleSnapshot, 'modRevision'>,
    state: ScheduleState | undefined,
    claim?: { readonly value: string; readonly lease: MetadataLease },
  ): Promise<number | undefined> {
    const key = this.keys.state;
    const write = state === undefined ? { delete: key } : { put: key, value: { json: encodeState(state) } };
    const writes = claim === undefined ? [write] : [write, { put: this.keys.claim, ...claim }];
    const { succeeded, revision } = await this.metadata.txn({ if: [{ key, modRevision }], do: writes });
    return succeeded ? revision : undefined;
  }

  /** Applies `change` to the latest snapshot until the result is stored. It returns `undefined` to store nothing. */
  async update(change: (snapshot: ScheduleSnapshot) => ScheduleState | undefined): Promise<number | undefined> {
    for (;;) {
      const snapshot = await this.read();
      const state = change(snapshot);
      if (state === undefined) return undefined;
      const revision = await this.replace(snapshot, state);
      if (revision !== undefined) return revision;
    }
  }

  /** Waits for a key to change after `revision`. Returns false if the wall clock reaches `untilMs` first. */
  async changed(key: WatchedKey, revision: number, untilMs: number, stop?: AbortSignal): Promise<boolean> {
    const { clock } = this;
    const due = new AbortController();
    // Timers do not follow the wall clock when it is set or the machine is suspended, so it is checked once a minute.
    const check = (): void => {
      const leftMs = Math.ceil(untilMs - clock.wallMs());
      if (leftMs <= 0) due.abort();
      else timer = clock.setTimer(Math.min(leftMs, 60_000), check, { unref: stop !== undefined });
    };
    let timer = clock.setTimer(0, check);
    const { signal, unlink } = linkSignals(stop, due.signal);
    try {
      const options = { fromRevision: revision + 1, signal, waitForRoom: true };
      const selection = typeof key === 'string' ? this.keys[key] : { prefix: this.keys.owners };
      for await (const event of this.metadata.watch(selection, options)) {
        if (typeof key === 'string' || key.anyOwnerOf.includes(event.key)) break;
      }
      return !due.signal.aborted;
    } finally {
      timer.cancel();
      unlink();
    }
  }
}
