import { crc32 } from 'node:zlib';
import { encodeRequest, KvMachine, singleKey } from '../../../src/metadata/index.js';
import { decodeRequest } from '../../../src/metadata/protocol/command-decoder.js';
import type { LogEntry } from '../../../src/raft/index.js';
import { type Answer, decodeBatch } from './sim-requests.js';

/** The callback for when an entry is applied. */
export interface Proposed {
  readonly term: number;
  readonly answers: readonly ((answer: Answer) => void)[];
}

/** The state machine of one member, and the requests that wait for its results. */
export class SimKv {
  readonly machine: KvMachine;
  /** The last applied index. */
  index = 0;
  private readonly proposed = new Map<number, Proposed>();
  private readonly readers: { readonly index: number; readonly run: () => void }[] = [];

  constructor(skipsDeduplication: boolean) {
    this.machine = skipsDeduplication ? new ForgetfulMachine(crc32) : new KvMachine(crc32);
  }

  /** Waits for the entry at `index`, if its term is `term`. */
  expect(index: number, proposed: Proposed): void {
    this.proposed.set(index, proposed);
  }

  apply(entry: LogEntry): void {
    const { index, term, type, data } = entry;
    const replies = type === 'commands' ? this.machine.apply(index, decodeBatch(data)) : [];
    this.index = index;
    const proposed = this.proposed.get(index);
    this.proposed.delete(index);
    for (const [at, answer] of (proposed?.answers ?? []).entries()) {
      const reply = replies[at];
      if (proposed?.term === term && reply !== undefined) answer({ type: 'written', reply });
      else answer({ type: 'refused' }); // another leader's entry has replaced this one
    }
    this.wakeReaders();
  }

  /** Everything up to `index` arrived in a snapshot, so the outcome of waiting commands is unknown. */
  restored(index: number): void {
    this.index = index;
    for (const at of this.proposed.keys()) if (at <= index) this.proposed.delete(at);
    this.wakeReaders();
  }

  /** Runs `run` when everything up to `index` is applied. */
  whenApplied(index: number, run: () => void): void {
    if (index <= this.index) run();
    else this.readers.push({ index, run });
  }

  get(key: string): string | undefined {
    return storedValue(this.machine, key);
  }

  private wakeReaders(): void {
    for (let at = this.readers.length - 1; at >= 0; at -= 1) {
      const reader = this.readers[at];
      if (reader === undefined || reader.index > this.index) continue;
      this.readers.splice(at, 1);
      reader.run();
    }
  }
}

/** The value of a key in a member's state. */
export function storedValue(machine: KvMachine, key: string): string | undefined {
  const range = singleKey(key);
  const op = { type: 'range', range, limit: 1, revision: 0, keysOnly: false, countOnly: false } as const;
  const [item] = machine.range(op).items;
  return item === undefined ? undefined : Buffer.from(item.value).toString();
}

/** A state machine without deduplication: a command that arrives twice is executed twice. */
class ForgetfulMachine extends KvMachine {
  override apply(index: LogEntry['index'], commands: readonly Uint8Array[]): readonly Uint8Array[] {
    const unstamped = commands.map((bytes) => encodeRequest({ ...decodeRequest(bytes), session: undefined }));
    return super.apply(index, unstamped);
  }
}
