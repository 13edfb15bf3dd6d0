import { Readable } from 'node:stream';
import { expect } from 'chai';
import { Cluster, type StateMachine } from '../../../src/index.js';

describe('a custom state machine is rejected at startup', () => {
  const machine: StateMachine = {
    apply: (_index, commands) => commands,
    snapshot: () => Readable.from([]),
    restore: () => Promise.resolve(),
  };
  const failureOf = (directors: number, own: StateMachine): Promise<unknown> =>
    Cluster.local({ directors, services: [], groups: () => [{ id: 1, machine: own }] }).then(
      (cluster) => cluster.close(),
      String,
    );

  it('if local directors share it, because each would apply every command to it', async () => {
    expect(await failureOf(3, machine)).to.include('returns a state machine twice');
  });

  it('if its snapshot is a generator, which would include later commands', async () => {
    async function* snapshot(): AsyncGenerator<Uint8Array> {
      yield Buffer.of(0);
    }
    expect(await failureOf(1, { ...machine, snapshot })).to.include('snapshot() of group 1 is a generator');
  });
});
