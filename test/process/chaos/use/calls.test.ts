import { expect } from 'chai';
import { Prng } from '../../../../src/base/index.js';
import { type ClusterClient, RpcError } from '../../../../src/index.js';
import { shedError } from '../../../../src/rpc/index.js';
import { isShedWithoutOverload } from '../early-failures.js';
import type { PatientClock } from '../patient-clock.js';
import { CallUse, type EndedCall } from './calls.js';
import { Failures } from './failures.js';

/** Makes 20 calls of random methods, each in a new run, with a fake client. */
async function callsTo(service: object): Promise<{ violations: string[]; failed: EndedCall[] }> {
  const violations: string[] = [];
  const failed: EndedCall[] = [];
  const failures = new Failures((message) => violations.push(message));
  const client = { service: () => service, workers: () => [] } as unknown as ClusterClient;
  const random = new Prng('calls');
  for (let count = 0; count < 20; count += 1) {
    await new CallUse({ nowMs: 0 } as PatientClock, failures, (call) => failed.push(call)).use(client, random);
  }
  return { violations, failed };
}

function failingWith(error: Error): object {
  const fail = (): never => {
    throw error;
  };
  return { read: fail, write: fail, count: fail };
}

describe('the chaos verdict on a failed call', () => {
  it('accepts a shed call of any method only in an overload', async () => {
    const { failed } = await callsTo(failingWith(shedError('the worker is', 'jobs')));
    expect(failed.filter(isShedWithoutOverload)).to.have.length(20);
    expect(failed.filter((call) => isShedWithoutOverload({ ...call, sawOverload: true }))).to.deep.equal([]);
  });

  it('leaves a lost connection to the other checks', async () => {
    const { violations, failed } = await callsTo(failingWith(RpcError.of('CONNECTION_LOST', 'cut')));
    expect([...violations, ...failed.filter(isShedWithoutOverload)]).to.deep.equal([]);
  });

  it('rejects a crash of the client or the handler', async () => {
    for (const error of [new TypeError('a bug'), RpcError.of('HANDLER_FAILED', 'a bug')]) {
      expect((await callsTo(failingWith(error))).violations).to.have.length(20);
    }
  });

  it('rejects a stream that loses messages and ends without an error', async () => {
    const { violations } = await callsTo({ read() {}, write() {}, count: () => [{ number: 1 }, { number: 3 }] });
    expect(violations[0]).to.include('brought 1,3 and ended');
  });
});
