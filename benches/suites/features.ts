import { existsSync } from 'node:fs';
import { messageOf } from '../../src/base/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import type { Progress } from '../harness/progress.js';
import { rotated } from '../harness/rotation.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { align, formatCell, formatFigure } from '../harness/table.js';
import { CASES, type FeatureCase } from '../systems/features/cases.js';
import { type Metric, type Round, type Sample, UNITS } from '../systems/features/testbed.js';
import { ownEntries } from '../systems/flotilla/entries.js';
import { useTransport } from '../systems/flotilla/transport.js';

const DATAGRAM_BYTES = 1_350;

/**
 * Times each feature through each interface that users call, next to its peer, and lists the worst result first. A case has
 * one peer, so `--system` selects the cases with that peer.
 *
 * The row `METRIC/speed` is Flotilla's speed relative to the peer's: the median of the ratios within each round. It is inverted
 * for times, so above 1 is always better.
 *
 * Gateway cases count the CPU time of the front process, with authentication, and large pooled calls that of the
 * workers and their runners. The suite needs Linux. On a slow machine, raise `--settle`, so that V8 has optimised the
 * code before the first round.
 */
export const featuresSuite: Suite = {
  cases: CASES.map(({ name }) => name),
  systems: [...new Set(CASES.map(({ peer }) => peer))],
  collectAfterBytes: 0,
  defaults: { seconds: 0.25, warmupSeconds: 0.05, rounds: 10, settleSeconds: 2 },
  goals: CASES.flatMap(({ name, metrics, target }) =>
    target === undefined
      ? []
      : metrics.map((metric) => ({ case: name, metric: speedOf(metric), system: 'flotilla', atLeast: target })),
  ),
  describe: ({ settleSeconds, rounds, seconds, warmupSeconds }) =>
    `each case: ${settleSeconds} s of load for Flotilla and its peer, then ${rounds} interleaved rounds of ${seconds} s after ` +
    `${warmupSeconds} s of warm-up; speed: Flotilla's relative to the peer's, above 1 is better`,
  datagrams: ({ datagramBytes = DATAGRAM_BYTES }) =>
    `at most ${datagramBytes} bytes; TCP keeps the segments of loopback`,
  table: worstFirst,
  run: runFeatures,
};

function speedOf(metric: string): string {
  return `${metric}/speed`;
}

async function runFeatures(options: BenchOptions, progress: Progress): Promise<Row[]> {
  if (!existsSync('/proc/self/schedstat')) throw new Error('the features suite needs Linux to read CPU times');
  useTransport({ datagramBytesMax: options.datagramBytes ?? DATAGRAM_BYTES });
  // Loading these would add to the time of every Node.js command.
  delete process.env.NODE_EXTRA_CA_CERTS;
  const cases = await runnableCases(options);
  const { smoke, warmupSeconds, seconds } = options;
  const entries = await ownEntries(options, progress);
  const round: Round = { warmupMs: warmupSeconds * 1_000, measureMs: seconds * 1_000, entries, smoke };
  const testbedsOf = (some: FeatureCase[]) => new Set(some.flatMap(({ sides }) => sides.map(({ testbed }) => testbed)));
  const rows: Row[] = [];
  try {
    for (const [index, each] of cases.entries()) {
      rows.push(...(await runCase(each, round, options, progress)));
      for (const testbed of testbedsOf([each]).difference(testbedsOf(cases.slice(index + 1)))) await testbed.stop();
    }
  } finally {
    for (const testbed of testbedsOf(cases)) await testbed.stop();
  }
  return rows;
}

/** The selected cases. One that lacks a program is skipped with a message. */
async function runnableCases(options: BenchOptions): Promise<FeatureCase[]> {
  const names = selected(featuresSuite.cases, options.cases);
  const peers = selected(featuresSuite.systems, options.systems);
  const cases: FeatureCase[] = [];
  for (const each of CASES.filter(({ name, peer }) => names.includes(name) && peers.includes(peer))) {
    try {
      for (const { testbed } of each.sides) await testbed.checkPrograms();
      cases.push(each);
    } catch (error) {
      process.stdout.write(`skipped: ${each.name}, because ${messageOf(error)}\n\n`);
    }
  }
  return cases;
}

async function runCase(each: FeatureCase, round: Round, options: BenchOptions, progress: Progress): Promise<Row[]> {
  const { name, metrics, peer } = each;
  const ours = { side: each.sides[0], rounds: [] as Figure[][] };
  const theirs = { side: each.sides[1], rounds: [] as Figure[][] };
  progress.show(`${name}: warming up`);
  const settleMs = options.settleSeconds * 1_000 - round.measureMs;
  if (settleMs > 0) for (const side of each.sides) await side.measure({ ...round, warmupMs: settleMs });
  for (let number = 1; needsRound(number, options, [ours.rounds, theirs.rounds], metrics); number++) {
    progress.show(`${name}: round ${number} of ${options.rounds}`);
    for (const { side, rounds } of rotated([ours, theirs], number))
      rounds.push(figuresOf(await side.measure(round), metrics));
  }
  const speeds = ours.rounds.map((figures, at) =>
    figures.map((figure, i) => relativeSpeed(figure, theirs.rounds[at]?.[i] as Figure)),
  );
  const where = { suite: 'features', case: name, system: 'flotilla' };
  return [
    ...medianRows(where, ours.rounds),
    ...medianRows({ ...where, system: peer }, theirs.rounds),
    ...medianRows(where, speeds),
  ];
}

function figuresOf(sample: Sample, metrics: readonly Metric[]): Figure[] {
  return metrics.map((metric) => {
    const value = sample[metric];
    if (value === undefined) throw new Error(`expected: a sample with ${metric}`);
    return { metric, value, unit: UNITS[metric] };
  });
}

function relativeSpeed(ours: Figure, theirs: Figure): Figure {
  const value = ours.unit.endsWith('/s') ? ours.value / theirs.value : theirs.value / ours.value;
  return { metric: speedOf(ours.metric), value, unit: 'x' };
}

function worstFirst(rows: readonly Row[]): string {
  const results = rows
    .filter(({ system }) => system !== 'flotilla')
    .map((theirs) => {
      const ourRow = (metric: string) =>
        rows.find((row) => row.case === theirs.case && row.system === 'flotilla' && row.metric === metric) as Row;
      return { theirs, ours: ourRow(theirs.metric), speed: ourRow(speedOf(theirs.metric)) };
    });
  const lines = results
    .toSorted((a, b) => a.speed.value - b.speed.value)
    .map(({ ours, theirs, speed }) => {
      const target = CASES.find(({ name }) => name === ours.case)?.target;
      const figures = [ours, theirs, speed].map(formatCell);
      return [
        ours.case,
        theirs.system,
        ours.metric,
        ours.unit,
        ...figures,
        target === undefined ? '' : formatFigure(target),
      ];
    });
  return align([['case', 'peer', 'metric', 'unit', 'flotilla', 'peer', 'speed', 'target'], ...lines], 4);
}
