/**
 * `npm run soak -- [--minutes 60] [--report soak.html] [--json]`: a cluster of real processes under a steady load. Exits with
 * 1 when something still grows after the first third of the time.
 */
import { parseArgs } from 'node:util';
import { formatBytes, formatTable, type TableColumn } from '../../../src/cli/output/format.js';
import { runSoak, type Series } from './run-soak.js';
import { writeReport } from './write-report.js';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '60' },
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
const report = await runSoak({ minutes, intervalMs: Math.min(10_000, minutes * 1_000), onProgress: say });
writeReport(values.report, report);
const { series, done, failed, lastError } = report;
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
say('it is flat up to 5 %, or one file, timer or segment of the log, beyond what noise explains');
say(`${done} done, ${failed} failed${lastError === undefined ? '' : `, the last with ${lastError}`}`);
const growing = series.filter(({ isFlat }) => !isFlat).length;
say(
  `${growing === 0 ? 'ok: everything is flat' : `FAILED: ${growing} of ${series.length} grow`}; see ${values.report}`,
);
process.exit(growing === 0 ? 0 : 1);
