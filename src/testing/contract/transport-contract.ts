import { connectionTests } from './connections.js';
import { datagramTests } from './datagrams.js';
import { enduranceTests } from './endurance.js';
import { flowTests } from './flow.js';
import { ContractHarness, type MakePair } from './harness.js';
import { sessionTests } from './sessions.js';
import { streamTests } from './streams.js';

/**
 * Defines a suite of tests that every implementation of `Endpoint` must pass. Call it at the top level of a test file.
 *
 * ```ts
 * transportContract('memory transport', async (timeouts) => ({ server, client, ..., close: async () => { ... } }));
 * ```
 *
 * The suite uses the global functions `describe`, `it`, `beforeEach` and `afterEach` of a test runner such as mocha.
 * Without a test runner it throws a ReferenceError. `makePair` is called before each test.
 */
export function transportContract(name: string, makePair: MakePair, lacks: TransportLacks = {}): void {
  describe(`${name}: transport contract`, () => {
    let harness: ContractHarness;

    beforeEach(async () => {
      harness = new ContractHarness(await makePair());
    });

    afterEach(() => harness.close());

    const current = (): ContractHarness => harness;
    describe('connections', () => connectionTests(current));
    describe('streams', () => streamTests(current));
    describe('flow control and classes', () => flowTests(current));
    describe('sessions', () => sessionTests(current, lacks.earlyData !== true));
    if (lacks.datagrams !== true) describe('datagrams of another protocol', () => datagramTests(current));
  });
  describe(`${name}: transport contract, a connection that is busy for longer than its timeouts`, () =>
    enduranceTests(makePair));
}

/** Features that a transport lacks, which the suite then does not test. */
export interface TransportLacks {
  /** 0-RTT data. */
  readonly earlyData?: boolean;
  /** `Endpoint.datagrams`. */
  readonly datagrams?: boolean;
}
