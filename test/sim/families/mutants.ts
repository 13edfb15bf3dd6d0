import { JobBroker } from '../../../src/jobs/broker/broker.js';
import { ChildIndex } from '../../../src/jobs/broker/child-index.js';
import { Duplicates } from '../../../src/jobs/broker/duplicates.js';
import { Families } from '../../../src/jobs/broker/families.js';
import { FamilyStore } from '../../../src/jobs/broker/family-store.js';
import { JobAccess } from '../../../src/jobs/broker/job-access.js';
import { type JobEntry, JobQueue } from '../../../src/jobs/broker/job-queue.js';
import { JobTable } from '../../../src/jobs/broker/job-table.js';
import { type Mutant, replace } from '../mutation.js';
import type { INVARIANTS } from './invariants.js';

type Bugs = Readonly<Record<string, Mutant['install']>>;

/** By the invariant that they break. The type makes sure that none is left out. */
const BUGS: Readonly<Record<keyof typeof INVARIANTS, Bugs>> = {
  "a result is a function of the job's input": {
    'gives a parent any job with the id of its child': () => replace(Duplicates.prototype, 'decide', () => 'use'),
  },
  'a duplicate has the input of a stored job': {
    'accepts any input from a client': () => replace(Duplicates.prototype, 'decide', decideOnlyForParents),
  },
  'a child that is not idempotent starts once': {
    'lets the children of a running parent expire': () => replace(ChildIndex.prototype, 'link', linkWithoutKeeping),
  },
  'a child is kept while its parent can run': {
    'forgets who shares a child': () => replace(FamilyStore.prototype, 'loadShare', () => undefined),
  },
  "a child belongs to its root's submitter": {
    'lets anyone use a child': () => replace(JobAccess.prototype, 'mayUse', () => true),
  },
  'only a client with the permission shortens retention': {
    'lets any caller configure a method': () => replace(JobBroker.prototype, 'configure', configureAsAdministrator),
  },
  'the program explains every failure': {
    'cancels a shared child with its first parent': () => replace(Families.prototype, 'endsWith', () => true),
    'never restarts a cancelled child': () => replace(Duplicates.prototype, 'restart', () => undefined),
  },
  'every family ends': {
    'never ends the backoff of a parent': () => replace(JobQueue.prototype, 'due', () => undefined),
  },
  'nothing remains of deleted jobs': {
    'keeps the key of a deleted parent': () => replace(FamilyStore.prototype, 'dropIfUnused', () => undefined),
    'never releases a kept child': () => replace(JobTable.prototype, 'release', () => undefined),
  },
};

export const MUTANTS: readonly Mutant[] = Object.entries(BUGS).flatMap(([invariant, bugs]) =>
  Object.entries(bugs).map(([name, install]) => ({ name, breaks: new RegExp(`${invariant}: `), install })),
);

const { link } = ChildIndex.prototype;
const { decide } = Duplicates.prototype;
const configure = Reflect.get(JobBroker.prototype, 'configure');

function decideOnlyForParents(this: Duplicates, ...values: Parameters<typeof decide>): ReturnType<typeof decide> {
  const [, attempt] = values;
  return attempt === undefined ? 'use' : decide.apply(this, values);
}

function configureAsAdministrator(this: JobBroker, request: object, peer: object): unknown {
  return configure.call(this, request, { ...peer, may: () => true });
}

function linkWithoutKeeping(this: ChildIndex, ...values: Parameters<typeof link>): JobEntry['asChild'] {
  return Object.assign(link.apply(this, values), { openParents: 0 });
}
