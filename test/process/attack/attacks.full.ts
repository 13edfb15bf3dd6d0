import { expect } from 'chai';
import { ATTACKS, AttackRunner } from './run-attacks.js';

describe('a cluster of real processes serves an honest client, and resists', () => {
  let runner: AttackRunner | undefined;

  async function close(): Promise<void> {
    const closing = runner?.close();
    runner = undefined;
    await closing;
  }

  afterEach(async function () {
    // A damaged cluster would fail the remaining tests too.
    if (this.currentTest?.state !== 'passed') await close();
  });
  after(close);

  for (const attack of ATTACKS) {
    // `--grep @engine` selects the attacks that are worth repeating on the other QUIC engine.
    it(attack.dependsOnEngine === true ? `${attack.name} @engine` : attack.name, async () => {
      runner ??= await AttackRunner.start({ isPatient: true });
      const result = await runner.run(attack);
      expect(result.faults, JSON.stringify(result)).to.deep.equal([]);
    });
  }
});
