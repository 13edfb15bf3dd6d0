import type { KvMachine, WatchEvent } from '../../../src/metadata/index.js';
import type { GroupId } from '../../../src/raft/index.js';
import { RaftSafety } from '../whole/raft-safety.js';
import { HeldLocks } from '../whole/use/locks.js';

/** The keys of users, which follow the reserved ones. */
export const USER_KEYS = { from: '\u0001', to: undefined };

/** What one cluster has stored, read from the state machines of its directors. A restore, for example, begins another. */
export class History {
  /** How it began, for messages. */
  readonly name: string;
  /** The histories whose revisions must all be lower than those of this one. */
  readonly predecessors: readonly History[];
  /** When it became the cluster that nodes should use. A history that is abandoned may be resumed later. */
  readonly beganMs: number[] = [];
  /** When its directors were last stopped to make way for another. */
  stoppedMs = Number.NEGATIVE_INFINITY;
  readonly locks = new HeldLocks();
  /** The revision at which its first director began to serve. */
  firstRevision = 0;
  /** The values at `firstRevision`. */
  readonly initial = new Map<string, Uint8Array>();
  /** The changes after `firstRevision`, up to `revision`. */
  readonly changes: WatchEvent[] = [];
  revision = 0;
  private readonly safety = new Map<GroupId, RaftSafety>();

  constructor(name: string, predecessors: readonly History[]) {
    this.name = name;
    this.predecessors = predecessors;
  }

  /** Records the state that the first director begins to serve. Returns the violation, if any. */
  open(machine: KvMachine): string | undefined {
    this.firstRevision = machine.revision;
    this.revision = machine.revision;
    for (const { key, value } of machine.items(USER_KEYS)) this.initial.set(key, Buffer.from(value));
    const higher = this.predecessors.find(({ revision }) => revision >= this.firstRevision);
    if (higher === undefined) return undefined;
    return `revisions go back: ${this.name} begins at ${this.firstRevision}, and ${higher.name} has reached ${higher.revision}`;
  }

  /** Records the changes that a director has applied and the others have not reported yet. */
  follow(machine: KvMachine): void {
    if (this.beganMs.length === 0 || machine.revision <= this.revision) return;
    const watch = machine.watch({ range: USER_KEYS, fromRevision: this.revision + 1 }, () => undefined, 'cluster');
    while (this.revision < machine.revision) {
      const answer = watch.poll(Number.MAX_SAFE_INTEGER);
      if (answer.type === 'compacted') throw new Error(`${this.name} has compacted revision ${this.revision + 1}`);
      for (const event of answer.events) this.changes.push(withOwnValue(event));
      this.revision = answer.revision;
    }
    watch.cancel();
  }

  /** The values of the keys with a prefix at a revision, by default the latest. */
  valuesOf(prefix: string, revision = this.revision): Map<string, Uint8Array> {
    const values = new Map([...this.initial].filter(([key]) => key.startsWith(prefix)));
    for (const { key, item, revision: changedAt } of this.changes) {
      if (changedAt > revision || !key.startsWith(prefix)) continue;
      if (item === undefined) values.delete(key);
      else values.set(key, item.value);
    }
    return values;
  }

  safetyOf(group: GroupId): RaftSafety {
    const safety = this.safety.get(group) ?? new RaftSafety();
    this.safety.set(group, safety);
    return safety;
  }
}

export function textOf(value: Uint8Array): string {
  return Buffer.from(value).toString();
}

/** The state machine may reuse the memory of a value. */
function withOwnValue(event: WatchEvent): WatchEvent {
  const { item } = event;
  return item === undefined ? event : { ...event, item: { ...item, value: Buffer.from(item.value) } };
}
