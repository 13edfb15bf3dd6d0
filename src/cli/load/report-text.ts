/** The summary and tables of a test with a constant load. The terminal and the page show the same ones. */
import { escapeText } from '../../base/index.js';
import type { ReportTable } from '../../dashboard/index.js';
import { formatBytes, formatCount, formatPairs, formatTable, orDash, type TableColumn } from '../output/format.js';
import { formatRate, milliseconds, seconds } from './figures.js';
import type { ErrorCount, Latencies } from './record.js';
import type { LoadReport, MethodFigures } from './report.js';
import { type JudgedReport, unitOf, type Verdict } from './verdict.js';
import type { WorkerEvent } from './worker-log.js';

export type Pair = readonly [name: string, value: string];

/** The report as readable text. */
export function formatReport(report: JudgedReport): string {
  return [formatPairs(summaryOf(report)), ...tablesOf(report).map(tableText), verdictText(report)].join('\n\n');
}

export function verdictText({ verdict, problems, notes }: Verdict): string {
  const lines = problems.length === 0 ? ['PASSED'] : problems.map((problem) => `${verdict.toUpperCase()}: ${problem}`);
  return [...notes.map((note) => `Note: ${note}`), ...lines].map(escapeText).join('\n');
}

export function summaryOf(report: LoadReport): Pair[] {
  const { kind, calls, failed, stopped, unsent, retries, rescues, latencyMs } = report;
  const counts = [
    `${formatCount(calls)} ${kind === 'script' ? 'completed' : 'answered'}`,
    `${formatCount(failed)} failed`,
    ...(stopped === 0 ? [] : [`${formatCount(stopped)} stopped at the end`]),
    ...(unsent === 0 ? [] : [`${formatCount(unsent)} due but not sent`]),
    `${formatCount(retries)} retries`,
    ...(rescues === 0 ? [] : [`${formatCount(rescues)} also sent to another worker`]),
  ];
  const figures: Pair[] = [
    ['throughput', `${formatRate(report.callsPerSecond)}/s over ${seconds(report.measuredMs)}`],
    // The maximum is 0 only if no call has ended.
    ...(latencyMs.max === 0 ? [] : PERCENTILES).map(([name, key]): Pair => [name, milliseconds(latencyMs[key])]),
  ];
  return [
    [kind === 'script' ? 'script' : 'method', loadText(report)],
    [unitOf(report), counts.join(', ')],
    // An endless stream has only the figures of its messages.
    ...(calls > 0 || kind === 'unary' ? figures : []),
  ];
}

function loadText(report: LoadReport): string {
  const { method, payloadBytes, concurrency, ratePerSecond, warmupMs } = report;
  const payload = payloadBytes === undefined ? '' : `, ${formatCount(payloadBytes)} bytes`;
  const load =
    ratePerSecond === undefined
      ? `${formatCount(concurrency)} callers`
      : `${formatCount(ratePerSecond)} ${unitOf(report)}/s due`;
  return `${method}${payload}, ${load}${warmupMs ? `, after a warm-up of ${seconds(warmupMs)}` : ''}`;
}

/** The tables that have rows. */
export function tablesOf(report: JudgedReport): ReportTable[] {
  const methods = report.methods ?? [report];
  const methodErrors = report.methods?.flatMap(({ method, errors }) => errors.map((error) => ({ method, ...error })));
  const tables = [
    methodsTable(report.methods ?? []),
    timingTable(methods),
    flowTable(methods),
    ...clusterTables(report),
    tableOf('Errors by method', [{ title: 'METHOD', value: ({ method }) => method }, ...ERRORS], methodErrors ?? []),
    tableOf(
      'Thresholds',
      [
        { title: 'THRESHOLD', value: ({ threshold }) => threshold },
        { title: 'MEASURED', value: ({ measured }) => measured, align: 'right' },
        { title: 'RESULT', value: ({ passed }) => (passed ? 'passed' : 'FAILED') },
      ],
      report.thresholds,
    ),
  ];
  return tables.filter(({ rows }) => rows.length > 0);
}

function methodsTable(methods: readonly MethodFigures[]): ReportTable {
  return tableOf(
    'Methods',
    [
      { title: 'METHOD', value: ({ method }) => method },
      { title: 'CALLS', value: ({ calls }) => formatCount(calls), align: 'right' },
      { title: 'FAILED', value: ({ failed }) => formatCount(failed), align: 'right' },
      { title: 'CALLS/S', value: ({ callsPerSecond }) => formatRate(callsPerSecond), align: 'right' },
      ...latencyColumns<MethodFigures>(({ calls, latencyMs }) => (calls === 0 ? undefined : latencyMs)),
    ],
    methods,
  );
}

function timingTable(methods: readonly MethodFigures[]): ReportTable {
  const rows = methods.flatMap(({ method, stream }) => [
    { method, what: 'first message', latencies: stream?.firstMessageMs },
    { method, what: 'gap between messages', latencies: stream?.gapMs },
  ]);
  return tableOf(
    'Timing of streams',
    [
      { title: 'STREAM', value: ({ method }) => method },
      { title: 'TIME', value: ({ what }) => what },
      ...latencyColumns<(typeof rows)[number]>(({ latencies }) => latencies),
    ],
    rows.filter(({ latencies }) => latencies !== undefined),
  );
}

function flowTable(methods: readonly MethodFigures[]): ReportTable {
  const rows = methods.flatMap(({ method, stream }) =>
    stream === undefined ? [] : (['sent', 'received'] as const).map((name) => ({ method, name, ...stream[name] })),
  );
  return tableOf(
    'Messages of streams',
    [
      { title: 'STREAM', value: ({ method }) => method },
      { title: 'DIRECTION', value: ({ name }) => name },
      { title: 'MESSAGES', value: ({ messages }) => formatCount(messages), align: 'right' },
      { title: 'MESSAGES/S', value: ({ messagesPerSecond }) => formatRate(messagesPerSecond), align: 'right' },
      { title: 'BYTES/S', value: ({ bytesPerSecond }) => formatBytes(bytesPerSecond), align: 'right' },
    ],
    rows.filter(({ messages }) => messages > 0),
  );
}

function latencyColumns<Row>(latenciesOf: (row: Row) => Latencies | undefined): TableColumn<Row>[] {
  return (['p50', 'p95', 'p99', 'max'] as const).map((key) => ({
    title: key.toUpperCase(),
    value: (row) => orDash(latenciesOf(row)?.[key], milliseconds),
    align: 'right',
  }));
}

/** The tables that a sweep has too. */
export function clusterTables(report: Pick<LoadReport, 'workers' | 'workerEvents' | 'errors'>): ReportTable[] {
  const total = Object.values(report.workers).reduce((sum, calls) => sum + calls, 0);
  const workers = tableOf(
    'Workers',
    [
      { title: 'WORKER', value: ([id]) => id },
      { title: 'CALLS', value: ([, calls]) => formatCount(calls), align: 'right' },
      { title: 'SHARE', value: ([, calls]) => `${((100 * calls) / total).toFixed(1)} %`, align: 'right' },
    ],
    // Jobs and the key-value store send no calls to workers.
    total === 0 ? [] : Object.entries(report.workers),
  );
  const events = tableOf('Changes of workers', EVENTS, report.workerEvents);
  return [workers, events, tableOf('Errors', ERRORS, report.errors)].filter(({ rows }) => rows.length > 0);
}

export function tableOf<Row>(title: string, columns: readonly TableColumn<Row>[], rows: readonly Row[]): ReportTable {
  return { title, columns, rows: rows.map((row) => columns.map(({ value }) => value(row))) };
}

export function tableText({ columns, rows }: ReportTable): string {
  return formatTable(
    columns.map((column, at) => ({ ...column, value: (row: readonly string[]) => row[at] ?? '' })),
    rows,
  );
}

const EVENTS: readonly TableColumn<WorkerEvent>[] = [
  { title: 'TIME', value: ({ atMs }) => seconds(atMs) },
  { title: 'CHANGE', value: ({ worker, event }) => `${worker} ${event}` },
];
const ERRORS: readonly TableColumn<ErrorCount>[] = [
  { title: 'ERROR', value: ({ code, reason }) => `${code} (${reason})` },
  { title: 'COUNT', value: ({ count }) => formatCount(count), align: 'right' },
  { title: 'FIRST MESSAGE', value: ({ message }) => message },
];
const PERCENTILES = [
  ['mean', 'mean'],
  ['p50', 'p50'],
  ['p90', 'p90'],
  ['p95', 'p95'],
  ['p99', 'p99'],
  ['p99.9', 'p999'],
  ['max', 'max'],
] as const;
