/**
 * `npm run attack -- [--json] [--only NAME]`: hostile peers against a cluster of real processes on this machine. Exits with
 * 1 when a row is not as expected. `--only` takes a part of an attack's name, and may be repeated.
 */
import { cpus } from 'node:os';
import { parseArgs } from 'node:util';
import { formatTable, type TableColumn } from '../../../src/cli/output/format.js';
import { pause } from './attack.js';
import { ATTACKS, type AttackRow, runAttacks } from './run-attacks.js';

const { values } = parseArgs({
  options: { json: { type: 'boolean', default: false }, only: { type: 'string', multiple: true, default: [] } },
});
const attacks = ATTACKS.filter(
  ({ name }) => values.only.length === 0 || values.only.some((part) => name.includes(part)),
);
if (attacks.length === 0) {
  process.stderr.write(
    `attack: no attack has this name; there are:\n${ATTACKS.map(({ name }) => `  ${name}\n`).join('')}`,
  );
  process.exit(2);
}
const ms = (value: number | undefined): string => (value === undefined ? '-' : `${value.toFixed(1)} ms`);
const columns: TableColumn<AttackRow>[] = [
  { title: 'ATTACK', value: ({ attack }) => attack },
  { title: 'EXPECTED', value: ({ expected }) => expected },
  { title: 'SEEN', value: ({ seen, expected }) => (seen === expected ? 'the same' : seen) },
  { title: 'HONEST P99', value: ({ p99Ms }) => ms(p99Ms), align: 'right' },
  { title: 'ELSEWHERE', value: ({ elsewhereMs }) => ms(elsewhereMs), align: 'right' },
  { title: 'AFTERWARDS', value: ({ afterMs }) => ms(afterMs), align: 'right' },
  { title: 'FAILURES', value: ({ failures, calls }) => `${failures} of ${calls}`, align: 'right' },
  { title: 'MEMORY', value: ({ memoryMiB }) => `+${memoryMiB} MiB`, align: 'right' },
  { title: '', value: ({ faults }) => (faults.length === 0 ? 'ok' : `NOT AS EXPECTED: ${faults.join(', ')}`) },
];
const progress = ({ attack, error }: AttackRow): void => {
  process.stderr.write(`attack: done: ${attack}${error === undefined ? '' : ` (last honest failure: ${error})`}\n`);
};
const isIdle = (await idleShare()) > 0.8;
if (!isIdle) process.stderr.write('attack: this machine does other work, so latencies are shown but do not count\n');
const rows = await runAttacks({ attacks, checksLatency: isIdle, onRow: progress });
process.stdout.write(values.json ? `${JSON.stringify(rows, null, 2)}\n` : `${formatTable(columns, rows)}\n`);
process.exit(rows.every(({ faults }) => faults.length === 0) ? 0 : 1);

/** The fraction of one second in which the CPUs were idle. */
async function idleShare(): Promise<number> {
  const times = () => {
    const all = cpus().map((cpu) => cpu.times);
    return [all.reduce((sum, { idle }) => sum + idle, 0), all.flatMap(Object.values).reduce((sum, ms) => sum + ms, 0)];
  };
  const [idleBefore = 0, allBefore = 0] = times();
  await pause(1_000);
  const [idle = 0, all = 0] = times();
  return (idle - idleBefore) / (all - allBefore);
}
