import { pause } from '../../../src/base/index.js';
import type { Figure } from '../../harness/row.js';
import { type Pod, podOf } from './application.js';
import type { DirectorCounts } from './director-counts.js';
import type { Fleet, FleetWorker } from './fleet.js';
import type { ClientCounts } from './sequential-calls.js';
import { staggered } from './staggered.js';
import { maxOf, meanOf, sumOf } from './totals.js';

export interface DeploySetup {
  readonly workers: number;
  readonly clients: number;
  /** The time over which the first workers start. */
  readonly startMs: number;
  readonly steadyMs: number;
  /** The time over which their replacements start. */
  readonly deployMs: number;
  /** How long the calls continue after the leader is killed. */
  readonly failoverMs: number;
}

/** Takes a cluster through a steady phase, a rolling deploy of all workers and the loss of the leader. */
export async function measureDeploy(fleet: Fleet, setup: DeploySetup, show: (step: string) => void): Promise<Figure[]> {
  const { clock } = fleet;
  show(`starting ${setup.workers} workers`);
  const original = await staggered(clock, setup.workers, setup.startMs, (index) => fleet.startWorker(podAt(index, 1)));
  show(`starting ${setup.clients} clients`);
  const clients = await staggered(clock, setup.clients, SETTLE_MS, () => fleet.startClient());
  await pause(clock, SETTLE_MS);
  const count = async (directors = fleet.directors): Promise<Counts> => ({
    atMs: clock.nowMs(),
    clients: await Promise.all(clients.map((client) => client.counts())),
    directors: await Promise.all(directors.map((director) => director.counts())),
  });
  const started = await count();

  show('steady phase');
  await pause(clock, setup.steadyMs);
  const steady = await count();

  const registrations: number[] = [];
  const replacements = await staggered(clock, setup.workers, setup.deployMs, async (index) => {
    if (index % Math.ceil(setup.workers / 5) === 0) show(`replacing worker ${index + 1} of ${setup.workers}`);
    const replacement = await fleet.startWorker(podAt(index, 2));
    await pause(clock, setup.deployMs * SURGE);
    const replaced = original[index] as FleetWorker;
    registrations.push(await replaced.registrations());
    await replaced.drain();
    return replacement;
  });
  await pause(clock, SETTLE_MS);
  const deployed = await count();

  show('loss of the leader');
  const leader = fleet.directors.find((_, index) => deployed.directors[index]?.isLeader);
  if (leader === undefined) throw new Error('the directors have no leader after the deploy');
  const survivors = fleet.directors.filter((director) => director !== leader);
  const beforeLoss = await count(survivors);
  leader.kill();
  await pause(clock, setup.failoverMs);
  await Promise.all(clients.map((client) => client.stopCalls()));
  const ended = await count(survivors);
  if (!ended.directors.some(({ isLeader }) => isLeader)) throw new Error('the directors have elected no new leader');
  registrations.push(...(await Promise.all(replacements.map((worker) => worker.registrations()))));
  const failure = ended.clients.find(({ firstError }) => firstError !== undefined);
  if (failure !== undefined) process.stderr.write(`\na call failed: ${failure.firstError}\n`);

  const miscounted = maxOf(ended.clients, ({ knownWorkers }) => Math.abs(knownWorkers - setup.workers));
  const peakOf = ({ connectionsPeak }: ClientCounts | DirectorCounts): number => connectionsPeak;
  const perReplaced = (name: ClientCounter): number =>
    (perClient(deployed, name) - perClient(steady, name)) / setup.workers;
  return [
    { metric: 'workers', value: setup.workers, unit: '' },
    { metric: 'clients', value: setup.clients, unit: '' },
    { metric: 'calls', value: sumOf(ended.clients, ({ calls }) => calls), unit: '' },
    { metric: 'failedCalls', value: sumOf(ended.clients, ({ failedCalls }) => failedCalls), unit: '' },
    { metric: 'lostLeases', value: sumOf(registrations, (times) => times - 1), unit: '' },
    { metric: 'miscountedWorkers', value: miscounted, unit: '' },
    { metric: 'clientConnectionsPeak', value: maxOf(ended.clients, peakOf), unit: '' },
    { metric: 'directorConnectionsPeak', value: maxOf([...deployed.directors, ...ended.directors], peakOf), unit: '' },
    { metric: 'handshakes.start', value: perClient(started, 'handshakes'), unit: '1/client' },
    { metric: 'registryBytes.start', value: perClient(started, 'registryBytes'), unit: 'B/client' },
    ...phaseFigures('steady', started, steady),
    ...phaseFigures('deploy', steady, deployed),
    { metric: 'handshakesPerReplacedWorker', value: perReplaced('handshakes'), unit: '1/client' },
    { metric: 'registryBytesPerReplacedWorker', value: perReplaced('registryBytes'), unit: 'B/client' },
    ...phaseFigures('failover', beforeLoss, ended),
  ];
}

interface Counts {
  readonly atMs: number;
  readonly clients: readonly ClientCounts[];
  readonly directors: readonly DirectorCounts[];
}

type ClientCounter = 'handshakes' | 'registryBytes';

/** What a phase has cost the average client in total, and all directors together per second. */
function phaseFigures(phase: string, before: Counts, after: Counts): Figure[] {
  const seconds = (after.atMs - before.atMs) / 1_000;
  const ofClient = (name: ClientCounter): number => perClient(after, name) - perClient(before, name);
  const rate = (name: 'logEntries' | 'calls' | 'bytes' | 'packets' | 'cpuUs', combine = sumOf): number => {
    const total = ({ directors }: Counts): number => combine(directors, (director) => director[name]);
    return (total(after) - total(before)) / seconds;
  };
  return [
    { metric: `handshakes.${phase}`, value: ofClient('handshakes'), unit: '1/client' },
    { metric: `registryBytes.${phase}`, value: ofClient('registryBytes'), unit: 'B/client' },
    { metric: `logEntries.${phase}`, value: rate('logEntries', maxOf), unit: '1/s' },
    { metric: `directorCalls.${phase}`, value: rate('calls'), unit: '1/s' },
    { metric: `directorPackets.${phase}`, value: rate('packets'), unit: '1/s' },
    { metric: `directorBytes.${phase}`, value: rate('bytes'), unit: 'B/s' },
    { metric: `directorCpu.${phase}`, value: rate('cpuUs') / 10_000, unit: '%' },
  ];
}

function perClient({ clients }: Counts, name: ClientCounter): number {
  return meanOf(clients, (client) => client[name]);
}

/** Every fifth worker has the service that no client calls. */
export function podAt(index: number, version: number): Pod {
  return podOf(index % 5 === 4 ? 'videos' : 'thumbnails', index, version);
}

/** The fraction of workers that run alongside their replacements: the default `maxSurge` of Kubernetes. */
const SURGE = 0.25;
const SETTLE_MS = 1_000;
