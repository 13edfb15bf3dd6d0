import type { OwnerRecord, Owners } from '../shards/index.js';

/** What partitions add to the keys under `owners/`. */
export interface PartitionFields {
  /** In a member key or a claim: the worker's number of partitions. */
  readonly count?: number;
  /**
   * In the note `states/PARTITION/LEASE`. A claim without a note is being opened. A `busy` partition is open, but its calls have
   * postponed a move. `failed` lasts for as long as the worker backs off.
   */
  readonly state?: 'open' | 'busy' | 'failed';
  /** Why `open` has failed. */
  readonly error?: string;
}

/** What the keys say about one partition. */
export interface PartitionState {
  readonly number: number;
  readonly claim: OwnerRecord | undefined;
  phase: 'unowned' | 'opening' | 'open' | 'busy';
  /** The notes of the members that could not open it. */
  readonly failures: (OwnerRecord & PartitionFields)[];
}

/** The states of all partitions, by number. */
export function statesOf({ shardCount, members, claims, notes }: Owners<PartitionFields>): PartitionState[] {
  const states = Array.from({ length: shardCount }, (_, number): PartitionState => {
    const claim = claims.get(number);
    return { number, claim, phase: claim === undefined ? 'unowned' : 'opening', failures: [] };
  });
  for (const note of notes.values()) {
    const partition = states[note.shard] as PartitionState;
    if (note.state === 'failed') {
      if (members.has(note.lease)) partition.failures.push(note);
    } else if (note.state !== undefined && note.lease === partition.claim?.lease) partition.phase = note.state;
  }
  return states;
}

export function isOpen({ phase }: PartitionState): boolean {
  return phase === 'open' || phase === 'busy';
}

export function stateName(partition: number, lease: number): string {
  return `states/${partition}/${lease}`;
}
