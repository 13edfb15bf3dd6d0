import { expect } from 'chai';
import type {
  HardState,
  LeadershipView,
  LogBatch,
  LogEntry,
  LogStore,
  ReplicatedGroup,
} from '../../../src/raft/index.js';
import { MemoryLogStore } from '../../../src/storage/index.js';
import { LogWitness } from './log-witness.js';
import { RaftSafety } from './raft-safety.js';

/** One group at one director: its log, and the leader that the director reports. */
class Member {
  readonly wrong: string[] = [];
  private readonly log: LogWitness;
  private readonly store: Required<Pick<LogStore, 'write'>>;
  private readonly safety: RaftSafety;

  constructor(safety: RaftSafety) {
    this.safety = safety;
    this.log = new LogWitness(safety);
    const store = new MemoryLogStore() as LogStore;
    store.write = (_, done) => done(undefined);
    this.log.watch(store, (message) => this.wrong.push(message));
    this.store = store as Required<LogStore>;
  }

  write(texts: readonly (readonly [index: number, term: number, text: string])[], hardState?: HardState): void {
    const entries = texts.map(([index, term, text]) => ({ index, term, type: 'commands', data: Buffer.from(text) }));
    const batch = { snapshot: undefined, entries: entries as unknown as LogEntry[], hardState };
    this.store.write(batch satisfies LogBatch, () => undefined);
  }

  says(term: number, leader: string, isLeading: boolean, appliedIndex = 0): void {
    const leadership = { term, leader, isLeading } as LeadershipView;
    const group = { leadership, appliedIndex, onLeadership: () => () => undefined } as unknown as ReplicatedGroup;
    this.safety.watch(group, this.log, (message) => this.wrong.push(message));
  }
}

describe('the simulation of whole clusters detects', () => {
  let a: Member;
  let b: Member;
  beforeEach(() => {
    const safety = new RaftSafety();
    a = new Member(safety);
    b = new Member(safety);
  });

  it('two leaders in one term', () => {
    a.says(2, 'a', true);
    b.says(2, 'a', false);
    expect(b.wrong).to.deep.equal([]);
    b.says(2, 'b', true);
    expect(b.wrong.join()).to.match(/election safety/);
  });

  it('two different entries with the same index and term, or with different predecessors', () => {
    a.write([
      [1, 1, 'x'],
      [2, 2, 'y'],
    ]);
    b.write([
      [1, 1, 'x'],
      [2, 1, 'z'],
    ]);
    b.write([[2, 2, 'y']]);
    expect(b.wrong).to.deep.equal([]);
    b.write([[2, 2, 'z']]);
    expect(b.wrong.join()).to.match(/log matching/);
  });

  it('a leader that lacks a committed entry', () => {
    a.write([
      [1, 1, 'x'],
      [2, 1, 'y'],
    ]);
    b.write([[1, 1, 'x']]);
    a.says(1, 'a', true, 1);
    b.says(2, 'b', true);
    expect(b.wrong).to.deep.equal([]);
    a.says(2, 'b', false, 2);
    b.says(3, 'b', true);
    expect(b.wrong.join()).to.match(/leader completeness/);
  });

  it('a second vote in one term', () => {
    const state = (term: number, vote: number) => ({ term, vote, commit: 0 }) as HardState;
    a.write([], state(2, 1));
    a.write([], state(3, 2));
    expect(a.wrong).to.deep.equal([]);
    a.write([], state(3, 1));
    expect(a.wrong.join()).to.match(/vote in term 3 changes/);
  });
});
