import { expect } from 'chai';
import { type Standing, standingOf, type WorkerFacts } from '../../../../src/client/balancing/standing.js';

const CONNECTED: WorkerFacts = {
  isExcluded: false,
  isDraining: false,
  isLastResort: false,
  hasLapsed: false,
  liveness: 'alive',
  evidence: undefined,
  connection: 'ready',
  isDialing: false,
  isSuspected: false,
};
const FAILED = { liveness: 'failed', evidence: 'none' } as const;
const LAPSED = { hasLapsed: true, evidence: 'none' } as const;
const CONFIRMED = { hasLapsed: true, evidence: 'responds' } as const;

/** The worker, how its facts differ from `CONNECTED`, and its tier, presence and the flags that are set. */
const TABLE: [string, Partial<WorkerFacts>, string][] = [
  ['is connected', {}, 'healthy running responds'],
  ['has not been called', { connection: 'idle' }, 'healthy running responds'],
  ['is dialled for a call', { connection: 'connecting', isDialing: true }, 'healthy running responds'],
  ['is reconnecting', { connection: 'connecting' }, 'suspected running responds'],
  ['is unreachable', { connection: 'unavailable' }, 'suspected running responds'],
  ['gossip suspects', { liveness: 'suspected' }, 'suspected running responds'],
  ['has missed a ping', { isSuspected: true }, 'suspected running'],
  ['has a closed channel', { connection: 'closed' }, 'unusable running responds'],
  ['is retired, unready or ejected', { isExcluded: true }, 'unusable running responds'],
  ['is draining', { isDraining: true }, 'unusable running responds isDraining'],
  ['is draining and owns the client', { isLastResort: true }, 'suspected running responds'],
  ['gossip has declared failed', FAILED, 'unusable running isAwaited isDemoted'],
  ['has failed and responds', { ...FAILED, evidence: 'responds' }, 'confirmed running responds isDemoted'],
  ['has failed and stays silent', { ...FAILED, evidence: 'silent' }, 'unusable running isDemoted'],
  ['has lapsed', LAPSED, 'unusable missing isAwaited isDemoted'],
  ['has lapsed and is unreachable', { ...LAPSED, connection: 'unavailable' }, 'unusable missing isDemoted'],
  ['has lapsed and is draining', { ...LAPSED, isDraining: true }, 'unusable missing isDemoted isDraining'],
  ['has lapsed and stays silent', { ...LAPSED, evidence: 'silent' }, 'unusable dropped isDemoted'],
  ['has lapsed and responds', CONFIRMED, 'confirmed running responds isDemoted'],
  ['was confirmed and has missed a ping', { ...CONFIRMED, isSuspected: true }, 'suspected running isDemoted'],
  ['was confirmed and is unready', { ...CONFIRMED, isExcluded: true }, 'unusable running responds isDemoted'],
  ['was confirmed and is idle', { ...CONFIRMED, connection: 'idle' }, 'unusable running responds isAwaited isDemoted'],
];

function summaryOf({ tier, presence, ...flags }: Standing): string {
  const set = Object.entries(flags).filter(([, isSet]) => isSet);
  return [tier, presence, ...set.map(([name]) => name)].join(' ');
}

describe('the standing of a worker', () => {
  for (const [worker, facts, expected] of TABLE) {
    it(`that ${worker} is: ${expected}`, () => {
      expect(summaryOf(standingOf({ ...CONNECTED, ...facts }))).to.equal(expected);
    });
  }
});
