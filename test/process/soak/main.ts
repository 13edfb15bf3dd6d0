/**
 * `npm run soak -- [--minutes 75] [--light] [--defaults] [--options JSON] [--report soak.html] [--json]`: a cluster of real
 * processes under a steady load. Exits with 1 when the verdict fails. Runs of less than 4 minutes, or 10 with `--light`, may fail
 * because the processes are still warming up.
 */
import { parseArgs } from 'node:util';
import { formatBytes, formatTable, type TableColumn } from '../../../src/cli/output/format.js';
import { runSoak } from './run-soak.js';
import type { Series } from './verdict.js';
import { writeReport } from './write-report.js';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '75' },
    light: { type: 'boolean', default: false },
    defaults: { type: 'boolean', default: false },
    options: { type: 'string', default: '{}' },
    report: { type: 'string', default: 'soak.html' },
    json: { type: 'boolean', default: false },
  },
});
const minutes = Number(values.minutes);
if (!(minutes > 0)) {
  process.stderr.write('soak: --minutes is a number above 0\n');
  process.exit(2);
}
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1));
const say = (line: string): void => void process.stderr.write(`soak: ${line}\n`);
const report = await runSoak({
  minutes,
  isLight: values.light,
  hasDefaultDirectors: values.defaults,
  options: JSON.parse(values.options),
  onProgress: say,
});
writeReport(values.report, report);
const { series, done, faults } = report;
const amount = ({ measure }: Series, value: number): string =>
  measure.endsWith('Bytes') ? formatBytes(Math.max(0, Math.round(value))) : value.toFixed(1);
const columns: TableColumn<Series>[] = [
  { title: 'PROCESS', value: ({ process }) => process },
  { title: 'MEASURE', value: ({ measure }) => measure },
  { title: 'MEAN', value: (one) => amount(one, one.trend.mean), align: 'right' },
  { title: 'TREND', value: ({ trend }) => `${((trend.rise / trend.mean) * 100).toFixed(1)} %`, align: 'right' },
  { title: '', value: ({ isFlat }) => (isFlat ? 'flat' : 'GROWS') },
];
process.stdout.write(values.json ? `${JSON.stringify(report)}\n` : `${formatTable(columns, series)}\n`);
say('the trend is the rise of the line that fits the last two thirds best, in percent of the mean');
for (const fault of faults) say(fault);
say(`${faults.length === 0 ? 'ok' : 'FAILED'} after ${done} operations; see ${values.report}`);
process.exit(faults.length === 0 ? 0 : 1);
