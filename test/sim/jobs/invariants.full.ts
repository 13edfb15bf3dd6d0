import { JobBroker } from '../../../src/jobs/broker/broker.js';
import { Claims } from '../../../src/jobs/broker/claims.js';
import { Families } from '../../../src/jobs/broker/families.js';
import { JobAccess } from '../../../src/jobs/broker/job-access.js';
import { JobQuota } from '../../../src/jobs/broker/job-quota.js';
import { MethodHealth } from '../../../src/jobs/broker/method-health.js';
import { Placement } from '../../../src/jobs/broker/placement.js';
import { Queries } from '../../../src/jobs/broker/queries.js';
import { RequestCopies } from '../../../src/jobs/broker/request-copies.js';
import type { WorkerPool } from '../../../src/jobs/broker/worker-pool.js';
import { JobRunner } from '../../../src/jobs/runner/job-runner.js';
import { LocalCalls } from '../../../src/rpc/index.js';
import { expose, seedsUpTo } from '../mutant-seeds.js';
import { replace } from '../mutation.js';
import { simulateJobs } from './simulate.js';

type Method = (...values: never[]) => unknown;

/** Each replaces a method, and gets the original one first. */
const MUTANTS: readonly [name: string, breaks: RegExp, target: object, method: string, mutate: Method][] = [
  [
    'acknowledges a job before it is committed',
    /no job is lost/,
    JobBroker.prototype,
    'handle',
    (handle: JobBroker['handle'], ...[request, peer, signal]: Parameters<JobBroker['handle']>) => {
      const reply = handle(request, peer, signal);
      return request.operation === 'submit' && peer.id !== 'greedy'
        ? Promise.race([reply, { areNew: [true], stamps: [] }])
        : reply;
    },
  ],
  [
    'lets any claim end a job',
    /a job has one outcome/,
    Claims.prototype,
    'end',
    function (this: Claims, end: Claims['end'], ...[claim, report]: Parameters<Claims['end']>) {
      const { token, link, entry, record } = claim;
      if (entry.state === 'cancelled' && report.type === 'aborted') {
        record.claim = { token, link: link.name, worker: link.worker, isIdempotent: false };
        this.running.set(entry, claim);
      }
      end(claim, report);
    },
  ],
  ['keeps running without a claim', /an attempt is aborted before/, JobRunner.prototype, 'tick', () => undefined],
  [
    'takes every method for idempotent',
    /at most once/,
    JobRunner.prototype,
    'offers',
    (offers: () => object[]) => offers().map((offer) => ({ ...offer, idempotent: true })),
  ],
  [
    'runs jobs as a director',
    /needs the permission of its submitter/,
    LocalCalls.prototype,
    'start',
    (start: LocalCalls['start'], ...[request, onMessage]: Parameters<LocalCalls['start']>) =>
      start({ ...request, peer: { ...request.peer, role: 'director' } }, onMessage),
  ],
  [
    'lets anyone wait for a result',
    /only callers read jobs/,
    Queries.prototype,
    'wait',
    (wait: Queries['wait'], ...[jobs, peer]: Parameters<Queries['wait']>) => wait(jobs, { ...peer, may: () => true }),
  ],
  ['ignores where jobs fail', /a broken worker fails no job/, MethodHealth.prototype, 'onEnd', () => undefined],
  [
    'restarts lost jobs together',
    /a poison job fails no other/,
    Placement.prototype,
    'pickForSuspect',
    (_: Method, pool: WorkerPool) => [...pool.withSlot()][0],
  ],
  ['leaves children running', /children are cancelled/, Families.prototype, 'cancelChildren', () => undefined],
  ['shares every job', /a job belongs to its submitter/, JobAccess.prototype, 'isShared', () => true],
  ['admits every copy of a request', /a late copy changes nothing/, RequestCopies.prototype, 'admit', () => undefined],
  ['has no quota', /stays within its quota/, JobQuota.prototype, 'checkSubmit', () => undefined],
];

describe('the guarantees of jobs', () => {
  const seeds = Number(process.env.JOB_SEEDS ?? 2);
  const first = Number(process.env.FIRST ?? 1);
  for (let seed = first; seed < first + seeds; seed += 1) it(`hold for seed ${seed}`, () => simulateJobs(seed));

  for (const [name, breaks, target, method, mutate] of MUTANTS) {
    it(`fail for a cluster that ${name}`, async () => {
      const original = Reflect.get(target, method);
      const install = () =>
        replace(target, method, function (this: object, ...values: never[]) {
          return mutate.call(this, original.bind(this) as never, ...values);
        });
      await expose('jobs', { name, breaks, install }, seedsUpTo(20), simulateJobs);
    });
  }
});
