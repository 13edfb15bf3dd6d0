import { Prng } from '../../../src/base/index.js';
import { requiredPermissions } from '../../../src/worker/index.js';
import { Violation } from '../whole/checks.js';
import { GOOD_WEATHER, type WorldOptions } from '../whole/options.js';
import { usePlainSignals } from '../whole/plain-signals.js';
import { World } from '../whole/world.js';
import { Application } from './application.js';
import { describeCall, describeProgram } from './describe.js';
import { ANNOUNCED_MS, demand, type Episode, Episodes } from './episodes.js';
import { useAsSystemClock } from './gateway.js';
import { generateProgram } from './generate.js';
import { WRITTEN_PREFIX } from './handlers.js';
import type { History } from './history.js';
import { INVARIANTS } from './invariants.js';
import { OperatorClient, ProgramWorker, Tenant } from './machines.js';
import { type CallerName, fullName, TENANTS } from './program.js';
import { VAULT_PERMISSION } from './secrets.js';

export interface RunOptions {
  /** The episodes to play. Default: all. */
  readonly kinds?: readonly Episode['kind'][] | undefined;
  readonly logger?: World['logger'];
}

/**
 * Generates a program from the seed, runs it in a simulated cluster, and checks all its calls.
 *
 * @throws Violation with the first violation of each invariant, the program, and the command that repeats the run
 */
export async function simulateProgram(seed: number, { kinds, logger }: RunOptions = {}): Promise<History> {
  const world = new World(seed, worldOptionsOf(seed), logger);
  const application = new Application(world, generateProgram(world.random.fork('program')));
  const episodes = new Episodes(application);
  const { history } = application;
  // The system clock can be that of only one machine, so only the first tenant has a gateway.
  const tenants = TENANTS.map((id, at) => new Tenant(application, id, at === 0));
  world.clients.push(new OperatorClient(world, 'client', 'c1'), ...tenants);
  const restores = [usePlainSignals(), useAsSystemClock((tenants[0] as Tenant).process)];
  const violations: string[] = [];
  try {
    await startCluster(application);
    await episodes.play(kinds);
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    violations.push(`the run has stopped ${error.message}`);
  } finally {
    for (const restore of restores) restore();
  }
  violations.push(...violationsOf(history));
  if (violations.length === 0) return history;
  const only = kinds === undefined ? '' : ` --episodes ${kinds.join(',')}`;
  const report = [
    ...violations,
    describeProgram(history.program),
    'episodes:',
    ...episodes.played.flatMap(({ kind, steps }) => [`  ${kind}`, ...steps.map((step) => `    ${step}`)]),
    `repeat seed ${seed} with: npm run sim -- programs --seeds 1 --first ${seed}${only} --log`,
  ];
  throw new Violation(report.join('\n'));
}

/** The words with which a report begins the violation of an invariant. */
export function headingOf(invariant: string): string {
  return `violated "${invariant}"`;
}

function violationsOf(history: History): string[] {
  return INVARIANTS.flatMap(({ name, covers, check }) => {
    const violating = history.calls.filter((call) => covers(call) && check(call, history) !== undefined);
    const [first] = violating;
    if (first === undefined) return [];
    const where = `${violating.length} calls, first by call ${first.id} in the episode "${first.episode.kind}"`;
    return `${headingOf(name)} by ${where}: ${check(first, history)}\n${describeCall(first)}`;
  });
}

async function startCluster(application: Application): Promise<void> {
  const { world, history } = application;
  for (const machine of world.machines) machine.start();
  await demand(world, 'the clients have joined', () => world.clients.every(({ hasJoined }) => hasJoined));
  const workers = history.program.workers.map((names, at) => new ProgramWorker(application, `w${at + 1}`, names));
  let isGranted = false;
  setAccess(application, workers).then(
    () => {
      isGranted = true;
    },
    (error: unknown) => world.checks.fail(`the access rules cannot be set: ${String(error)}`),
  );
  await demand(world, 'the access rules are set', () => isGranted);
  world.workers.push(...workers);
  for (const worker of workers) worker.start();
  await demand(world, 'the workers are registered', () => workers.every(({ isServing }) => isServing));
  await world.run(ANNOUNCED_MS);
}

async function setAccess({ world, history }: Application, workers: readonly ProgramWorker[]): Promise<void> {
  const { services, denied } = history.program;
  const methods = services.flatMap((service) => service.methods.map(fullName));
  const callsOf = (caller: CallerName): string[] =>
    methods.filter((method) => !denied[caller].includes(method)).map((method) => `call:${method}`);
  const admin = world.clients[0]?.client?.admin;
  const forActors = requiredPermissions(workers.flatMap((worker) => worker.services()));
  await admin?.setAccess('worker:*', [
    ...new Set([...callsOf('workers'), ...forActors, VAULT_PERMISSION, `write:${WRITTEN_PREFIX}*`]),
  ]);
  for (const tenant of TENANTS) await admin?.setAccess(`client:${tenant}`, callsOf(tenant));
}

function worldOptionsOf(seed: number): Partial<WorldOptions> {
  return {
    // Calls need no director, and the heartbeats of three would take most of the CPU time.
    directors: new Prng(`directors ${seed}`).chance(0.2) ? 3 : 1,
    // The program brings its own workers and clients.
    workers: 0,
    clients: 0,
    hasList: false,
    oldLevel: undefined,
    isMemoryFirst: false,
    settings: GOOD_WEATHER.settings,
  };
}
