/**
 * `npm run chaos -- [--seed S] [--minutes M] [--faults KIND,...] [--transport NAME] [--json]`: a cluster of real
 * processes under faults. Each selected kind is applied at least once, even if that takes longer than M minutes.
 * The kind `storm` stands for all faults that are no incidents.
 * Exits with 1 when a guarantee was violated, and prints how to reproduce the run.
 */
import { parseArgs } from 'node:util';
import { FAULT_KINDS, type FaultKind } from './faults.js';
import { directorsNeededFor, INCIDENT_KINDS, type IncidentKind } from './incidents.js';
import { runChaos } from './run-chaos.js';
import { TRANSPORTS } from './transports.js';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: String(Date.now()) },
    minutes: { type: 'string', default: '2' },
    directors: { type: 'string', default: '3' },
    workers: { type: 'string', default: '2' },
    faults: { type: 'string' },
    transport: { type: 'string', default: 'auto' },
    json: { type: 'boolean', default: false },
  },
});
const LOST_MS = 5_000;
const { seed, json } = values;
const [minutes, directors, workers] = [values.minutes, values.directors, values.workers].map(Number) as number[];
if (!(Number(minutes) > 0) || !(Number(directors) >= 1) || !(Number(workers) >= 1)) {
  process.stderr.write('chaos: --minutes, --directors and --workers are numbers above 0\n');
  process.exit(2);
}
const possible = [...FAULT_KINDS, ...INCIDENT_KINDS].filter((kind) => directorsNeededFor(kind) <= Number(directors));
const named = values.faults?.split(',') ?? possible;
const kinds = named.flatMap((kind) => (kind === 'storm' ? FAULT_KINDS : kind)) as (FaultKind | IncidentKind)[];
const unknown = kinds.find((kind) => !possible.includes(kind));
if (unknown !== undefined) {
  const known = `there are storm, ${possible.join(', ')}`;
  process.stderr.write(`chaos: there is no fault ${unknown} for ${directors} directors; ${known}\n`);
  process.exit(2);
}
const transport = TRANSPORTS.find((name) => name === values.transport);
if (transport === undefined) {
  process.stderr.write(`chaos: there is no transport ${values.transport}; there are ${TRANSPORTS.join(', ')}\n`);
  process.exit(2);
}
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1));
const print = (line: string): void => void (json ? process.stderr : process.stdout).write(`chaos: ${line}\n`);
print(`${minutes} minutes, ${directors} directors, ${workers} workers, transport ${transport}, seed ${seed}`);
const report = await runChaos({
  seed,
  minutes: Number(minutes),
  directors: Number(directors),
  workers: Number(workers),
  clients: 3,
  etcdClients: 2,
  kinds,
  transport,
  onProgress: print,
});
const { rounds, faults, operations, calls, locks, failures, undecided, writeAfterMs, backAfterMs, lostMs } = report;
const { actorCalls, jobs, shedInSuspension, tcpChunks, violation, dir } = report;
const listed = (counts: Readonly<Record<string, number>>): string =>
  Object.entries(counts)
    .sort(([, a], [, b]) => b - a)
    .map(([what, count]) => `${what} ${count}`)
    .join(', ') || 'none';
print(`faults: ${listed(faults)}`);
print(`failures: ${listed(failures)}`);
if (shedInSuspension > 0) print(`${shedInSuspension} calls were shed early because a worker was suspended`);
if (tcpChunks.all > 0) print(`TCP: ${tcpChunks.all} chunks, of which faults delayed ${tcpChunks.delayed}`);
print(`after them, a write succeeded within ${writeAfterMs} ms, and everything was back within ${backAfterMs} ms`);
if (lostMs > LOST_MS) print(`the machine was too busy for ${Math.round(lostMs / 1_000)} s, which do not count`);
if (json) process.stdout.write(`${JSON.stringify(report, undefined, 2)}\n`);
if (violation !== undefined) {
  print(violation);
  print(`logs and data are in ${dir}`);
  const rest = `--directors ${directors} --workers ${workers} --faults ${named.join()} --transport ${transport}`;
  print(`repeat it with: npm run chaos -- --seed '${seed}' --minutes ${minutes} ${rest}`);
}
const sumOf = (counts: Readonly<Record<string, number>>): number => Object.values(counts).reduce((a, b) => a + b, 0);
const used = `${operations} operations, ${calls} calls, ${actorCalls} actor calls, ${jobs} jobs and ${locks} locks, ${sumOf(failures)} failed, ${undecided} keys undecided`;
print(`${violation === undefined ? 'ok' : 'FAILED'}: ${rounds} rounds, ${sumOf(faults)} faults, ${used}`);
process.exit(violation === undefined ? 0 : 1);
