import { expect } from 'chai';
import { decodeByteList, encodeByteList, RpcError } from '../../../../src/base/index.js';
import type { LogIndex, StateMachine } from '../../../../src/raft/index.js';
import { GroupCluster } from '../../../support/group-cluster.js';

/** Counts commands. One that begins with the byte 1 takes {@link STEPS} steps. */
class SlowMachine implements StateMachine {
  count = 0;
  stepsLeft = 0;
  readonly stepsAtSnapshots: number[] = [];
  onStep: () => void = () => undefined;

  apply(): readonly Uint8Array[] {
    throw new Error('expected: applyInSteps');
  }

  applyInSteps(_index: LogIndex, list: Uint8Array): Uint8Array | Generator<void, Uint8Array, void> {
    expect(this.stepsLeft, 'steps left at the next entry').to.equal(0);
    const commands = decodeByteList(list)!;
    if (commands.some((command) => command[0] === 1)) return this.steps(commands);
    return encodeByteList(commands.map(() => Uint8Array.of(++this.count)));
  }

  snapshot(): AsyncIterable<Uint8Array> {
    this.stepsAtSnapshots.push(this.stepsLeft);
    return chunksOf(Uint8Array.of(this.count));
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.stepsLeft = 0;
    for await (const chunk of chunks) this.count = chunk[0]!;
  }

  private *steps(commands: readonly Uint8Array[]): Generator<void, Uint8Array, void> {
    for (this.stepsLeft = STEPS; this.stepsLeft > 0; this.stepsLeft -= 1) {
      this.onStep();
      yield;
    }
    return encodeByteList(commands.map(() => Uint8Array.of(++this.count)));
  }
}

async function* chunksOf(chunk: Uint8Array): AsyncGenerator<Uint8Array> {
  yield chunk;
}

const STEPS = 1_000;

describe('raft group: an entry that is applied in steps for ten seconds', () => {
  async function begin() {
    const options = { batch: { commandsMax: 1 }, snapshot: { logEntries: 1 } };
    const cluster = await GroupCluster.start({ machine: () => new SlowMachine(), options });
    const leader = await cluster.leader();
    leader.machine.onStep = () => cluster.clock.standStill(10);
    // A snapshot is due after this entry.
    void leader.group.propose(Uint8Array.of(0));
    const reply = leader.group.propose(Uint8Array.of(1), { timeoutMs: 60_000 });
    await cluster.until(() => leader.machine.stepsLeft > 0, 'the first step');
    return { cluster, leader, reply };
  }

  it('causes no election, and comes before later entries and snapshots', async () => {
    const { cluster, leader, reply } = await begin();
    const { term } = leader.group.leadership;
    const later = leader.group.propose(Uint8Array.of(0), { timeoutMs: 60_000 });
    const replies = await cluster.run(Promise.all([reply, later]));
    expect(replies.map(([count]) => count)).to.deep.equal([2, 3]);
    expect(new Set(leader.machine.stepsAtSnapshots)).to.deep.equal(new Set([0]));
    expect(cluster.nodes.map(({ group }) => group.leadership.term)).to.deep.equal([term, term, term]);
    expect(leader.failures).to.deep.equal([]);
  });

  it('leaves no caller waiting when the group is closed', async () => {
    const { cluster, leader, reply } = await begin();
    const outcome = reply.catch((error: unknown) => RpcError.from(error).reason);
    await cluster.run(leader.group.close());
    expect(await cluster.run(outcome)).to.equal('PROPOSAL_UNKNOWN');
  });
});
